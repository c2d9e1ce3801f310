/// The five things that a lock asks of a node. Each is atomic on the node, and each may be answered with `failed`.
package enum Verb: Hashable, Sendable {
    /// Set the key if it is free. Answers: `granted`, `refused`, and with a fencing token `tooLow`.
    case acquire(milliseconds: Int64, Acquisition = .plain)
    /// If the key holds our owner ID, raise its expiry to the TTL. Never lower it, and never set the key. Answers: `granted`,
    /// `refused`, `missing`.
    case extend(milliseconds: Int64)
    /// If the key is missing, set it, and answer `repaired`. Otherwise like `extend`, with the answers `granted` and `refused`.
    case repair(milliseconds: Int64)
    /// If the key holds our owner ID, accept the fencing token if it is above the node's counter. Answers: `granted`, `tooLow`,
    /// `refused`, `missing`.
    case raise(to: Int64)
    /// If the key holds our owner ID, delete it, or replace it by the kept key. Answers: `released`, `missing`; with a kept key
    /// `granted`, `refused`, `missing`.
    case release(keeping: KeptKey = .nothing)

    /// What a node does beside setting the key.
    package enum Acquisition: Hashable, Sendable {
        /// Nothing: `SET key ownerID NX PX ttl`. Only for exclusive locks.
        case plain
        /// It respects the ``WaitQueue``, and a refusal says who has the key and for how long.
        case contended
        /// The same. With a grant it accepts this fencing token, if that is higher than its counter.
        case fenced(proposedToken: Int64)

        package var proposedToken: Int64? { if case .fenced(let token) = self { token } else { nil } }
    }
}

/// What a release leaves on a node instead of the lock. It keeps other clients out for a time.
package enum KeptKey: Hashable, Sendable {
    case nothing
    /// The lock itself, for the rest of a minimum hold.
    case lock(milliseconds: Int64)
}

/// What is asked about a node or a key. It changes nothing, and gets the ``Answer`` of the same name.
package enum Question: Hashable, Sendable {
    /// The node's wall clock.
    case clock
    /// The ``ServerInfo`` of the handshake. To ask for them again on an open connection is a probe.
    case identity
    /// The holders of the key, its expiry, its fencing counter and its waiters.
    case key
    /// The ``VersionedValue`` under the key, and its expiry. Its answer is `key` too.
    case value
}
