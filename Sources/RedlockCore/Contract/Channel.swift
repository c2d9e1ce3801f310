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
/// on all nodes. A rank and a number of milliseconds after `0` or `released` call the first request of the line. `wanted` and
/// a rank say that a request with a priority waits.
package enum Channel {
    package static let prefix = "redlock:"
    package static let released = "released"
    package static let wanted = "wanted"

    /// A message about a resource.
    package enum Message: Hashable, Sendable {
        /// It was released on all nodes.
        case released
        /// The key of this node is gone.
        case free
        /// The key of this node is set for this long.
        case taken(Nanoseconds)
        /// It was released, on all nodes or on this one, and this node keeps it for the request with this rank for this long.
        indirect case turn(Rank, Nanoseconds, isEverywhere: Bool)
        /// A request with a priority stands in the line.
        case wanted(Rank)

        /// Nil if the payload is none of these messages, or if its number is out of bounds.
        package init?(_ payload: [UInt8]) {
            let words = payload.split(separator: 0x20, maxSplits: 2, omittingEmptySubsequences: false)
            let isEverywhere = words[0].elementsEqual(Channel.released.utf8)
            let first = Channel.milliseconds(of: words[0])
            let rank = words.count > 1 ? Rank(String(decoding: words[1], as: UTF8.self)) : nil
            if words.count == 1, isEverywhere {
                self = .released
            } else if words.count == 1, let first {
                self = first == 0 ? .free : .taken(.milliseconds(first))
            } else if words.count == 2, let rank, words[0].elementsEqual(Channel.wanted.utf8) {
                self = .wanted(rank)
            } else if words.count == 3, let rank, isEverywhere || first == 0,
                let time = Channel.milliseconds(of: words[2])
            {
                self = .turn(rank, .milliseconds(time), isEverywhere: isEverywhere)
            } else {
                return nil
            }
        }

        package var payload: [UInt8] {
            let text =
                switch self {
                case .released: Channel.released
                case .free: "0"
                case .taken(let time): String(time.millisecondsRoundedUp)
                case .turn(let rank, let time, let isEverywhere):
                    "\(isEverywhere ? Channel.released : "0") \(rank) \(time.millisecondsRoundedUp)"
                case .wanted(let rank): "\(Channel.wanted) \(rank)"
                }
            return [UInt8](text.utf8)
        }

        /// Whether it says that the resource, or the key of this node, was released.
        package var isRelease: Bool {
            switch self {
            case .released, .free, .turn: true
            case .taken, .wanted: false
            }
        }
    }

    package static func name(of key: [UInt8]) -> [UInt8] { [UInt8](prefix.utf8) + key }

    package static func key(of channel: [UInt8]) -> [UInt8]? {
        let prefix = [UInt8](prefix.utf8)
        return channel.starts(with: prefix) ? [UInt8](channel[prefix.count...]) : nil
    }

    private static func milliseconds(of payload: ArraySlice<UInt8>) -> Int64? {
        guard (1...15).contains(payload.count) else { return nil }
        var number: Int64 = 0
        for byte in payload {
            guard (0x30...0x39).contains(byte) else { return nil }
            number = number * 10 + Int64(byte - 0x30)
        }
        return number <= Nanoseconds.forever.count / 1_000_000 ? number : nil
    }
}
