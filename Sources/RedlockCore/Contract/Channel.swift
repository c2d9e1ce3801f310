/// What comes over a subscription connection: messages, and answers to subscriptions in their order.
package enum Push: Hashable, Sendable {
    case subscribed
    case unsubscribed
    case message(Channel.Message, key: [UInt8])
    /// The node refused a subscription, and why. Usually the user has no permission to it.
    case refused(String)
}

/// The channels on which clients are notified about a name, one for each key. A message only makes something happen earlier.
package enum Channel {
    package static let prefix = "redlock:"

    package enum Message: Hashable, Sendable {
        /// The head of this node's ``WaitQueue`` can have the lock now. Other processes need not receive it.
        case turn(WaitQueue.Order)
        /// All waiters are to ask again: a node without a queue has deleted the key, or the work is done.
        case free

        /// Reads the ``payload``; nil for anything else.
        package init?(_ payload: [UInt8]) {
            if payload == Message.free.payload {
                self = .free
            } else if let order = WaitQueue.Order(String(decoding: payload, as: UTF8.self)) {
                self = .turn(order)
            } else {
                return nil
            }
        }

        package var payload: [UInt8] {
            switch self {
            case .turn(let order): [UInt8](order.description.utf8)
            case .free: [UInt8]("free".utf8)
            }
        }
    }

    package static func name(of key: [UInt8]) -> [UInt8] { [UInt8](prefix.utf8) + key }

    package static func key(of channel: [UInt8]) -> [UInt8]? {
        let prefix = [UInt8](prefix.utf8)
        return channel.starts(with: prefix) ? [UInt8](channel[prefix.count...]) : nil
    }
}
