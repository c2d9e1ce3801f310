/// What comes over a subscription connection: messages, and answers to subscriptions in their order.
package enum Push: Hashable, Sendable {
    case subscribed
    case unsubscribed
    case message(Channel.Message, key: [UInt8])
    /// The node refused a subscription, and why. Usually the user has no right to it.
    case refused(String)
}

/// The channels on which clients announce what becomes of a resource, one for each key.
///
/// A message is a decimal number or the word `released`. The number says for how many milliseconds the sender has set
/// the key of this node; 0 says that it has deleted the key. `released` says that the sender has released the resource
/// on all nodes.
package enum Channel {
    package static let prefix = "redlock:"
    package static let released = "released"

    /// A message about a resource.
    package enum Message: Hashable, Sendable {
        /// It was released on all nodes.
        case released
        /// The key of this node is gone.
        case free
        /// The key of this node is set for this long.
        case taken(Nanoseconds)

        /// Nil if the payload is none of these messages, or if its number is out of bounds.
        package init?(_ payload: [UInt8]) {
            if payload.elementsEqual(Channel.released.utf8) {
                self = .released
            } else if let milliseconds = Channel.milliseconds(of: payload) {
                self = milliseconds == 0 ? .free : .taken(.milliseconds(milliseconds))
            } else {
                return nil
            }
        }

        package var payload: [UInt8] {
            switch self {
            case .released: [UInt8](Channel.released.utf8)
            case .free: [UInt8]("0".utf8)
            case .taken(let time): [UInt8](String(time.millisecondsRoundedUp).utf8)
            }
        }
    }

    package static func name(of key: [UInt8]) -> [UInt8] { [UInt8](prefix.utf8) + key }

    package static func key(of channel: [UInt8]) -> [UInt8]? {
        let prefix = [UInt8](prefix.utf8)
        return channel.starts(with: prefix) ? [UInt8](channel[prefix.count...]) : nil
    }

    private static func milliseconds(of payload: [UInt8]) -> Int64? {
        guard (1...15).contains(payload.count) else { return nil }
        var number: Int64 = 0
        for byte in payload {
            guard (0x30...0x39).contains(byte) else { return nil }
            number = number * 10 + Int64(byte - 0x30)
        }
        return number <= Nanoseconds.forever.count / 1_000_000 ? number : nil
    }
}
