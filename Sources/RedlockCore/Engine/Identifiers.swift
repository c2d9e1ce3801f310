/// Names one lock request for as long as its engine serves it. Never reused.
package struct SessionID: Hashable, Sendable {
    /// Counts the requests of its index.
    package let generation: UInt32
    package let index: Int32

    package init(generation: UInt32, index: Int32) {
        self.generation = generation
        self.index = index
    }
}

/// Names one call of extend.
package struct ExtensionID: Hashable, Sendable {
    package let number: UInt64

    package init(number: UInt64) {
        self.number = number
    }
}

/// Names one connection to a node. A later connection of the same role has a higher number.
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

/// Names one broadcast: an attempt, an extension, a release.
package struct BroadcastID: Hashable, Sendable {
    package let number: UInt64
}

/// Names one use of an index in the table of contentions.
struct LocalQueueID: Hashable, Sendable {
    let index: Int
    let generation: UInt64

    /// A name that no contention has.
    static let none = LocalQueueID(index: 0, generation: .max)
}

/// A name for an admin request, which the driver chooses.
package struct AdminRequestID: Hashable, Sendable {
    package let number: UInt64

    package init(number: UInt64) {
        self.number = number
    }
}

/// What a command that is under way is for.
enum Purpose: Hashable, Sendable {
    case attempt(SessionID, number: UInt32)
    case raise(SessionID, attempt: UInt32, round: UInt32)
    case extend(SessionID, round: UInt32)
    case repair(SessionID, round: UInt32)
    case release(SessionID)
    /// See ``HolderLookup``.
    case lookup(SessionID)
    case adminRequest(AdminRequestID)
    /// Nobody counts its vote.
    case none

    var isAdminRequest: Bool { if case .adminRequest = self { true } else { false } }

    var session: SessionID? {
        switch self {
        case .attempt(let session, _), .raise(let session, _, _), .extend(let session, _), .repair(let session, _),
            .release(let session), .lookup(let session):
            session
        case .adminRequest, .none: nil
        }
    }
}
