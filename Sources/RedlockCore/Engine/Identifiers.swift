/// Identifies a session: one lock request, from the call until the release. An ID is never reused.
package struct SessionID: Hashable, Sendable {
    /// Distinguishes the successive sessions that use the same ``index`` in the session table.
    package let generation: UInt32
    package let index: Int32

    package init(generation: UInt32, index: Int32) {
        self.generation = generation
        self.index = index
    }
}

/// Identifies one call of `extend`.
package struct ExtensionID: Hashable, Sendable {
    package let number: UInt64

    package init(number: UInt64) {
        self.number = number
    }
}

/// Identifies one connection to a node. A later connection with the same role has a higher number.
package struct ConnectionID: Hashable, Sendable {
    package enum Role: Sendable {
        case commands, subscriptions
    }

    package let number: UInt64
    package let role: Role

    package init(number: UInt64, role: Role = .commands) {
        self.number = number
        self.role = role
    }
}

/// Identifies one broadcast: a command sent to several nodes, such as an attempt, a renewal or a release.
package struct BroadcastID: Hashable, Sendable {
    package let number: UInt64
}

/// Identifies a local queue, in which this client's requests wait for a lock. Each reuse of an `index` has a new
/// `generation`.
struct LocalQueueID: Hashable, Sendable {
    let index: Int
    let generation: UInt64

    /// An ID that matches no local queue.
    static let none = LocalQueueID(index: 0, generation: .max)
}

/// Who receives the reply to a subscription.
enum Subscriber: Hashable, Sendable {
    case waiters(LocalQueueID)
    /// The ``Follower`` with this index.
    case follower(Int)

    var topic: Channel.Topic { if case .follower = self { .leader } else { .turns } }
}

/// Identifies an admin request, or a single read of a leader. The driver chooses the ID.
package struct AdminRequestID: Hashable, Sendable {
    package let number: UInt64

    package init(number: UInt64) {
        self.number = number
    }
}

/// The reason why a command was sent, which determines who receives the answer.
enum Purpose: Hashable, Sendable {
    case attempt(SessionID, number: UInt32)
    case raise(SessionID, attempt: UInt32, round: UInt32)
    case extend(SessionID, round: UInt32)
    case repair(SessionID, round: UInt32)
    case release(SessionID)
    /// A read that finds out who holds the lock during a quarantine (see ``HolderLookup``).
    case lookup(SessionID)
    /// The renewal of a ``Standby``'s queue entry.
    case standby(SessionID)
    case adminRequest(AdminRequestID)
    /// A read of the ``Follower`` with this index.
    case follow(Int32, read: UInt32)
    /// No session or admin request waits for the answer.
    case none

    var isAdminRequest: Bool { if case .adminRequest = self { true } else { false } }

    var session: SessionID? {
        switch self {
        case .attempt(let session, _), .raise(let session, _, _), .extend(let session, _), .repair(let session, _),
            .release(let session), .lookup(let session), .standby(let session):
            session
        case .adminRequest, .follow, .none: nil
        }
    }
}
