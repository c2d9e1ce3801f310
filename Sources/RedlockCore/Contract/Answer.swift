/// A node's reply to one ``Command``, in a form that is independent of the store.
package enum Answer: Hashable, Sendable {
    /// The node carried out the command. If a fencing token was offered, the node accepted that token.
    case granted
    /// The key is ours, but the offered fencing token is too low: it must be above the node's fencing counter. The
    /// associated value is that counter.
    case tooLow(Int64)
    /// The key belongs to another client, or is reserved for a waiter.
    ///
    /// - `remaining`: The time until the key or the reservation expires, if the command asked for it. A key without an
    ///   expiry has `forever`.
    /// - `owner`: The owner ID in the key, if the command asked for it.
    /// - `ahead`: The number of waiters ahead of this request.
    indirect case refused(
        Blocker = .holder, remaining: Nanoseconds? = nil, owner: OwnerID = .anonymous, ahead: Int = 0)
    /// The node does not have our key.
    case missing
    /// The key was missing, and a `repair` command has set it again.
    case repaired
    /// The node has deleted our key.
    case released
    indirect case failed(NodeError)

    /// The node's wall clock, as the time since 1970.
    case clock(Nanoseconds)
    indirect case identity(Handshake)
    indirect case key(KeyReport)

    /// Creates a refusal from the key's remaining TTL, as a server reported it. An out-of-range TTL is clamped.
    package static func refused(
        _ blocker: Blocker = .holder, milliseconds: Int64, owner: OwnerID = .anonymous, ahead: Int = 0
    ) -> Answer {
        .refused(blocker, remaining: Nanoseconds(clampingMilliseconds: milliseconds), owner: owner, ahead: ahead)
    }

    /// Creates an answer from the time that a server reported. The result is a failure unless the time is between 1970
    /// and 2100.
    package static func clock(microseconds: Int64?) -> Answer {
        guard let microseconds, (0..<4_102_444_800_000_000).contains(microseconds) else {
            return .failed(.invalid, "the server reported an invalid time")
        }
        return .clock(.microseconds(microseconds))
    }

    package static func failed(_ kind: NodeError.Kind, _ text: String) -> Answer { .failed(NodeError(kind, text)) }

    /// The node's time, if this is a `clock` answer; otherwise nil.
    package var wallClock: Nanoseconds? { if case .clock(let wall) = self { wall } else { nil } }

    /// The kind of error, if this is a `failed` answer; otherwise nil.
    package var errorKind: NodeError.Kind? { if case .failed(let error) = self { error.kind } else { nil } }
}

/// The reason why a node refuses to grant a key.
package enum Blocker: Hashable, Sendable {
    case holder
    /// In a request for several resources, the resource at this index is held, or reserved for an earlier waiter.
    case name(UInt8, isReserved: Bool = false)
    /// The requested semaphore permit is taken. `free` shows for each permit whether it is available.
    case permitTaken(free: [Bool])
    /// The lock is available, but an earlier waiter has priority.
    case waiter
}

/// The error with which a command failed on a node.
package struct NodeError: Error, Hashable, Sendable {
    /// The classes of errors that the engine handles differently.
    package enum Kind: Hashable, Sendable {
        /// The user lacks the permission for the command, or the server has no such command. A retry would fail too.
        case denied
        /// The server rejects writes, because it is a replica.
        case replica
        /// The engine must resend the command with its script's source (``Command/ScriptMode/source``). Usually the
        /// server has not cached the script.
        ///
        /// Such a resend is never batched, so the Redis transport also uses this error to take a command out of a
        /// batch.
        case unknownScript
        /// The server's reply is not valid for the command.
        case invalid
        case other
    }

    package var kind: Kind
    /// A human-readable message. No decision depends on this text.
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
    /// Whether this answer is possible for the operation; false indicates a faulty transport. Only the answers
    /// `tooLow`, `repaired` and `released` are checked.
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

    /// This answer as a vote. The answer must be the reply to a lock command (a ``Verb``).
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
