/// An event on a subscription connection: a published message, or the reply to a subscribe or unsubscribe command.
/// Replies arrive in the order of the commands.
package enum Push: Hashable, Sendable {
    case subscribed
    case unsubscribed
    case message(Channel.Message, key: [UInt8])
    /// The node refused a subscription with this error, usually because the user lacks the permission.
    case refused(String)
}

/// The pub/sub channels that notify waiters and followers about a key. A notification only changes when a waiter
/// retries, or a follower reads.
package enum Channel {
    package static let prefix = "redlock:"

    /// What a subscriber wants to hear. A store may send it the messages of the other topic too.
    package enum Topic: Hashable, Sendable {
        /// The turns of this client's waiters.
        case turns
        /// The changes of the leader.
        case leader
    }

    package enum Message: Hashable, Sendable {
        /// The first waiter in this node's ``WaitQueue`` can acquire the lock now. The associated value is that
        /// waiter's sort key. Only that waiter's process needs this message.
        case turn(WaitQueue.Order)
        /// PostgreSQL has deleted the key and seen no waiter. A waiter whose entry was not committed yet should retry.
        case free
        /// An ``Announcement`` was written or released.
        case leaderChanged

        package var topic: Topic { self == .leaderChanged ? .leader : .turns }

        /// Parses a ``payload``; returns nil for any other bytes.
        package init?(_ payload: [UInt8]) {
            if payload == Message.free.payload {
                self = .free
            } else if payload == Message.leaderChanged.payload {
                self = .leaderChanged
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
            case .leaderChanged: [UInt8]("leader".utf8)
            }
        }
    }

    package static func name(of key: [UInt8]) -> [UInt8] { [UInt8](prefix.utf8) + key }

    package static func key(of channel: [UInt8]) -> [UInt8]? {
        let prefix = [UInt8](prefix.utf8)
        return channel.starts(with: prefix) ? [UInt8](channel[prefix.count...]) : nil
    }
}
