/// What a node says to one ``Command``, in the same terms for every store.
package enum Answer: Hashable, Sendable {
    /// The node did it. If a fencing token was offered, the node accepted that token.
    case granted
    /// The key is ours, but the node has this fencing counter, which is not lower than the offered token.
    case tooLow(Int64)
    /// The key is another client's, or is kept for a waiter.
    ///
    /// - `remaining`: How long that lasts; `forever` without an expiry, nil if it was not asked.
    /// - `owner`: Whose key it is, if that was asked.
    /// - `ahead`: How many waiters come before this request.
    indirect case refused(
        Blocker = .holder, remaining: Nanoseconds? = nil, owner: OwnerID = .anonymous, ahead: Int = 0)
    /// The node has no key of ours.
    case missing
    /// A repair found the key missing, and has set it.
    case repaired
    /// The key was ours, and is deleted.
    case released
    indirect case failed(NodeError)

    /// The time since 1970.
    case clock(Nanoseconds)
    indirect case identity(Handshake)
    indirect case key(KeyReport)

    /// A refusal with a time that a server reported, whatever that is.
    package static func refused(
        _ blocker: Blocker = .holder, milliseconds: Int64, owner: OwnerID = .anonymous, ahead: Int = 0
    ) -> Answer {
        .refused(blocker, remaining: Nanoseconds(clampingMilliseconds: milliseconds), owner: owner, ahead: ahead)
    }

    /// The reading of a clock that a server reported; a failure unless it is between 1970 and 2100.
    package static func clock(microseconds: Int64?) -> Answer {
        guard let microseconds, (0..<4_102_444_800_000_000).contains(microseconds) else {
            return .failed(.invalid, "the server reported an invalid time")
        }
        return .clock(.microseconds(microseconds))
    }

    package static func failed(_ kind: NodeError.Kind, _ text: String) -> Answer { .failed(NodeError(kind, text)) }

    /// Nil unless it is the reading of a clock.
    package var wallClock: Nanoseconds? { if case .clock(let wall) = self { wall } else { nil } }

    /// Nil unless it failed.
    package var errorKind: NodeError.Kind? { if case .failed(let error) = self { error.kind } else { nil } }
}

/// Why a node refuses a key.
package enum Blocker: Hashable, Sendable {
    case holder
    /// Of several names, the one at this position is held.
    case name(UInt8)
    /// The permit is taken. For each permit, whether it is free.
    case permitTaken(free: [Bool])
    /// The request could have the lock, but an earlier waiter comes first.
    case waiter
}

/// Why a node did not do what it was asked.
package struct NodeError: Error, Hashable, Sendable {
    /// The kinds differ in what the engine does.
    package enum Kind: Hashable, Sendable {
        /// The user has no permission to it, or the server has no such command. To ask again is useless.
        case denied
        /// The server takes no writes, because it is a replica.
        case replica
        /// The server lacks the script, or a cheaper way to send the command has failed. It must be sent the command again, with ``Command/ScriptMode/source``.
        case unknownScript
        /// The server's reply is no answer to the command.
        case invalid
        case other
    }

    package var kind: Kind
    /// For people. Nothing is decided by it.
    package var text: String

    package init(_ kind: Kind, _ text: String) {
        self.kind = kind
        self.text = text
    }

    /// The value of the key is too long to be read.
    package static let tooLong = NodeError(.invalid, "string too long")

    package var failure: Vote.Failure {
        switch kind {
        case .invalid: .protocolViolation(text)
        case .replica: .errorReply("\(Handshake.replica) (\(text))")
        case .denied, .unknownScript, .other: .errorReply(text)
        }
    }
}

extension Answer {
    /// False if the answer would count as a success that the operation cannot have. Only a faulty link gives such an answer.
    func fits(_ operation: Command.Operation) -> Bool {
        switch self {
        case .tooLow:
            switch operation {
            case .verb(.acquire(_, .fenced)), .verb(.raise): true
            default: false
            }
        case .repaired: if case .verb(.repair) = operation { true } else { false }
        case .released: if case .verb(.release(.nothing)) = operation { true } else { false }
        default: true
        }
    }

    /// The vote that the answer to a verb is.
    package var vote: Vote {
        switch self {
        case .granted, .repaired, .released: .granted
        case .tooLow(let highest):
            highest < Limits.highestFencingToken ? .fencingTokenTooLow(highest) : .failed(.implausibleCounter(highest))
        case .refused: .heldByAnother
        case .missing: .missing
        case .failed(let error): .failed(error.failure)
        case .clock, .identity, .key: .failed(.protocolViolation("wrong type for a lock command"))
        }
    }
}
