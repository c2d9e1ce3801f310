/// Names one lock request for as long as its engine serves it. Never reused.
package struct LockID: Hashable, Sendable {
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
struct ContentionID: Hashable, Sendable {
    let index: Int
    let generation: UInt64

    /// A name that no contention has.
    static let none = ContentionID(index: 0, generation: .max)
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
    case attempt(LockID, number: UInt32)
    case raise(LockID, attempt: UInt32, round: UInt32)
    case extend(LockID, round: UInt32)
    case repair(LockID, round: UInt32)
    case release(LockID)
    /// See ``HolderLookup``.
    case lookup(LockID)
    case adminRequest(AdminRequestID)
    /// Nobody counts its vote.
    case none

    var isAdminRequest: Bool { if case .adminRequest = self { true } else { false } }

    var lock: LockID? {
        switch self {
        case .attempt(let lock, _), .raise(let lock, _, _), .extend(let lock, _), .repair(let lock, _),
            .release(let lock), .lookup(let lock):
            lock
        case .adminRequest, .none: nil
        }
    }
}
