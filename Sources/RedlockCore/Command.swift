/// What a node is asked to do. The shell writes it in the wire format, and the simulated node executes it.
package struct Command: Hashable, Sendable {
    package enum Operation: Hashable, Sendable {
        /// `SET key token NX PX ttl`.
        case acquire(milliseconds: Int64)
        /// The same SET. If it succeeds, accept the fencing number too, if that is higher than every number that the
        /// node accepted.
        case acquireFenced(milliseconds: Int64, number: Int64)
        /// If the key holds our token, accept the fencing number, if it is higher.
        case raise(to: Int64)
        /// `SET key token NX PX ttl`. If the key is not set, report how long the other client's key still lives on the
        /// node.
        case contend(milliseconds: Int64)
        /// If the key holds our token, raise its expiry to the ttl. Never lower it, and never set the key.
        case extend(milliseconds: Int64)
        /// If the key is missing, set it. If it holds our token, raise its expiry to the ttl.
        case repair(milliseconds: Int64)
        /// If the key holds our token, delete it. If it announces the release or counts the subscribers, report their
        /// number.
        case release
        /// Release, and leave something in the key that expires after this time. If the key holds another token, change
        /// nothing. A marker is set also if the key is missing. A time of zero deletes the marker with our token.
        case leave(Remains, milliseconds: Int64)
        /// `PUBLISH`: announce the release of the key to waiters.
        case announce
        /// `TIME`: read the node's wall clock. It has no key.
        case readClock
        /// Ask again what the greeting asks: run ID, persistence, role. It has no key, and several replies.
        case look
        /// Read something about the key, with a plain command that changes nothing.
        case read(Facet)

        /// Whether it sets a key and announces that.
        package var announcesKey: Bool {
            switch self {
            case .contend, .acquireFenced: true
            case .acquire, .raise, .extend, .repair, .release, .leave, .announce, .readClock, .look, .read: false
            }
        }

        package var isRead: Bool {
            if case .read = self { true } else { false }
        }
    }

    /// What people want to know about a lock's key. Each is one command with one reply.
    package enum Facet: Hashable, Sendable, CaseIterable {
        /// `GET`: whose it is.
        case value
        /// `PTTL`: how long it lasts.
        case expiry
        /// `GET` of the key with the fencing number.
        case number
        /// `PUBSUB NUMSUB`: how many connections wait for its release. etcd does not know it, and says the revision of the key.
        case subscribers
    }

    /// What the command announces to waiters on the key's channel.
    package enum Notice: Hashable, Sendable {
        case nothing
        /// Nothing, but the answer has the number of subscribers. For releases only.
        case count
        /// What becomes of the key of this node.
        case node
        /// That the resource was released on all nodes. One node announces it for all, and a client that hears it asks
        /// that node first. Only for a release, or for an announcement in its place.
        case everywhere
    }

    /// How a script is sent: as its digest, or as its source to a node that does not know it.
    package enum Spelling: Hashable, Sendable {
        case digest
        case source
    }

    package var operation: Operation
    package var key: [UInt8]
    package var token: Token
    package var spelling: Spelling
    package var notice: Notice
    package var mode: Mode

    package init(
        _ operation: Operation, key: [UInt8], token: Token, notice: Notice = .node, mode: Mode = .exclusive
    ) {
        self.mode = mode
        self.operation = operation
        self.key = key
        self.token = token
        self.notice = notice
        // A script that a node does not know is sent again as source, after what went out meanwhile. A repair must not
        // come after the release of its key, and a release that leaves something must not come after the end of its key.
        // So both are sent as source from the start. They are rare.
        switch operation {
        case .repair, .leave, .look: spelling = .source
        default: spelling = .digest
        }
    }

    package static let readClock = Command(.readClock, key: [], token: Token(number: 0))
    package static let look = Command(.look, key: [], token: Token(number: 0))

    package var isRelease: Bool {
        switch operation {
        case .release, .leave: true
        case .acquire, .acquireFenced, .raise, .contend, .extend, .repair, .announce, .readClock, .look, .read: false
        }
    }

    /// Whether a node's answer is a vote. A node whose clock or role has changed must not vote, so both are asked for
    /// before.
    var isVote: Bool { !isRelease && !isRepair }

    var isRepair: Bool {
        if case .repair = operation { true } else { false }
    }

    package var isExtension: Bool {
        if case .extend = operation { true } else { false }
    }

    /// Whether a replica refuses it.
    package var changesKeys: Bool {
        switch operation {
        case .acquire, .acquireFenced, .raise, .contend, .extend, .repair, .release, .leave: true
        case .announce, .readClock, .look, .read: false
        }
    }

    /// Whether it leaves a key behind that must be released.
    package var setsKey: Bool {
        switch operation {
        case .acquire, .contend, .acquireFenced, .repair: true
        case .extend, .raise, .release, .leave, .announce, .readClock, .look, .read: false
        }
    }
}

/// A node's answer, in the types of the protocol.
package enum Reply: Hashable, Sendable {
    case ok
    /// Any other status, such as `PONG`.
    case status(String)
    case null
    case integer(Int64)
    /// An array of two integers, as the scripts with fencing numbers answer.
    case pair(Int64, Int64)
    /// A message or an answer on a subscription connection.
    case push(Push)
    /// A string that is not a status.
    case text(String)
    case list([Reply])
    /// An error reply, which begins with its code: `OOM command not allowed …`.
    case error(String)
    /// Anything else. No command of ours has such an answer. The text describes it.
    case unexpected(String)
}

extension Reply {
    /// The vote that this answer is, for a command with this operation.
    package func vote(on operation: Command.Operation) -> Vote {
        switch (operation, self) {
        case (.acquire, .ok), (.contend, .ok): .granted
        case (.acquire, .null), (.contend, .integer): .heldByAnother
        case (.contend, .list(let parts)) where Self.freePermits(in: parts) != nil: .heldByAnother
        case (.extend, .integer(1)): .granted
        case (.extend, .integer(0)): .missing
        case (.extend, .integer(-1)): .heldByAnother
        case (.repair, .integer(1)): .granted
        case (.repair, .integer(-1)): .heldByAnother
        case (.release, .integer(0)): .missing
        // The number of subscribers plus 1, or -1 if the node does not report it.
        case (.release, .integer((-1)...)): .granted
        case (.announce, .integer(0...)): .granted
        case (.leave, .integer(1)): .granted
        case (.leave, .integer(0)): .missing
        case (.leave, .integer(-1)): .heldByAnother
        case (.contend, .pair(Self.done, _)), (.contend, .pair(..<0, _)): .heldByAnother
        case (.acquireFenced(_, let proposed), .pair(1, let accepted)) where accepted == proposed: .granted
        case (.acquireFenced, .pair(...0, _)): .heldByAnother
        case (.raise(let proposed), .pair(1, let accepted)) where accepted == proposed: .granted
        case (.raise, .pair(0, -2)): .missing
        case (.raise, .pair(0, _)): .heldByAnother
        case (.acquireFenced, .pair(2, let highest)), (.raise, .pair(2, let highest)):
            highest < Limits.fencingNumber ? .numberTooLow(highest) : .failed(.implausibleNumber(highest))
        case (_, .error(let text)): .failed(.errorReply(text))
        case (_, .unexpected(let text)): .failed(.protocolViolation(text))
        case (_, .ok): .failed(.protocolViolation("a status"))
        case (_, .status(let text)): .failed(.protocolViolation("the status \(text)"))
        case (_, .push): .failed(.protocolViolation("a message of a channel"))
        case (_, .null): .failed(.protocolViolation("a null"))
        case (_, .text): .failed(.protocolViolation("a string"))
        case (_, .list): .failed(.protocolViolation("an array"))
        case (_, .integer(let number)): .failed(.protocolViolation("the number \(number)"))
        case (_, .pair(let one, let other)): .failed(.protocolViolation("the numbers \(one) and \(other)"))
        }
    }

    /// How long another client's key still lives, if the answer says so; `forever` if that key has no expiry.
    func remaining(on operation: Command.Operation) -> Nanoseconds? {
        switch (operation, self) {
        case (.contend, .list(let parts)):
            if case .integer(let milliseconds)? = parts.first {
                .milliseconds(min(max(milliseconds, 0), Self.longestMilliseconds))
            } else {
                nil
            }
        case (.contend, .integer(-1)), (.contend, .pair(..<0, -1)), (.acquireFenced, .pair(...0, -1)): .forever
        case (.contend, .integer(let milliseconds)), (.contend, .pair(..<0, let milliseconds)),
            (.acquireFenced, .pair(...0, let milliseconds)):
            .milliseconds(min(max(milliseconds, 0), Self.longestMilliseconds))
        default: nil
        }
    }

    /// For how long the node still remembers that the work is done; nil if the answer does not say that it is.
    var doneFor: Nanoseconds? {
        guard case .pair(Self.done, let milliseconds) = self else { return nil }
        return .milliseconds(min(max(milliseconds, 1), Self.longestMilliseconds))
    }

    /// The number of permits that the resource has on the node, if that is not the number of the request; otherwise nil.
    var otherPermits: Int? {
        guard case .error(let text) = self, text.utf8.starts(with: "PERMITS ".utf8) else { return nil }
        return text.split(separator: " ").lazy.compactMap { Int($0) }.first
    }

    /// The slots that are free on the node, as `1`, and those that are not, as `0`; nil if the answer does not say so.
    var freePermits: String? {
        guard case .list(let parts) = self else { return nil }
        return Self.freePermits(in: parts)
    }

    private static func freePermits(in parts: [Reply]) -> String? {
        guard parts.count == 2, case .integer = parts[0], case .text(let free) = parts[1],
            free.utf8.allSatisfy({ $0 == UInt8(ascii: "0") || $0 == UInt8(ascii: "1") })
        else { return nil }
        return free
    }

    /// What stands for a string that is too long to be read.
    package static let tooLong = Reply.unexpected("a string that is too long")

    /// The first number of an answer that says that the work is done.
    package static let done: Int64 = 3

    /// The number of subscribers to the channel of a deleted key; nil if the node does not report it.
    func subscribers(on operation: Command.Operation) -> Int? {
        if operation == .release, case .integer(let number) = self, number >= 1 { Int(number - 1) } else { nil }
    }

    private static var longestMilliseconds: Int64 { Nanoseconds.forever.count / 1_000_000 }

    /// The meaning of this reply on a subscription connection.
    package var push: Push? {
        switch self {
        case .push(let push): push
        case .error(let text): .refused(text)
        case .ok, .status, .null, .integer, .pair, .text, .list, .unexpected: nil
        }
    }

    /// The user has no right to do what was asked.
    var isDenied: Bool {
        if case .error(let text) = self { text.utf8.starts(with: "NOPERM".utf8) } else { false }
    }

    /// The server takes no writes, because it is a replica.
    var isOfReplica: Bool {
        if case .error(let text) = self { text.utf8.starts(with: "READONLY".utf8) } else { false }
    }

    /// The node does not know the script by its digest: it was restarted, or its scripts were flushed.
    var asksForScript: Bool {
        if case .error(let text) = self { text.utf8.starts(with: "NOSCRIPT".utf8) } else { false }
    }
}

/// What comes over a subscription connection: messages, and answers to subscriptions.
package enum Push: Hashable, Sendable {
    case subscribed(channel: [UInt8])
    case unsubscribed(channel: [UInt8])
    case message(channel: [UInt8], payload: [UInt8])
    /// An error reply. Usually the user has no right to subscribe.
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
