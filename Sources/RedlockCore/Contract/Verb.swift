/// The five lock operations of a node. Each operation is atomic on the node, and may be answered with `failed`.
package enum Verb: Hashable, Sendable {
    /// Set the key if it is free. Answers: `granted`, `refused`, and with a fencing token `tooLow`.
    case acquire(milliseconds: Int64, Acquisition = .plain)
    /// If the key holds our owner ID, raise its remaining time to `milliseconds`. Never shorten that time, and never
    /// create the key. Answers: `granted`, `refused`, `missing`.
    ///
    /// With a ``Command/ticket``, a key that holds the ticket's owner ID first gets ours, and a refusal names the owner.
    case extend(milliseconds: Int64)
    /// If the key is missing, set it, and answer `repaired`. Otherwise behave like `extend`, and answer `granted` or
    /// `refused`.
    case repair(milliseconds: Int64)
    /// Raise the node's fencing counter to this token. The key must hold our owner ID, and the token must be above the
    /// counter. Answers: `granted`, `tooLow`, `refused`, `missing`.
    case raise(to: Int64)
    /// Release the key, if it holds our owner ID.
    ///
    /// - Normally the key is deleted. Answers: `released`, `missing`.
    /// - With `keeping`, the key stays. Answers: `granted`, `refused`, `missing`.
    case release(keeping: KeptKey = .nothing)

    /// The variants of an acquire, which differ in what the node does in addition to setting the key.
    package enum Acquisition: Hashable, Sendable {
        /// The node only runs `SET key ownerID NX PX ttl`. This variant is only for exclusive locks.
        case plain
        /// The node grants the lock in the order of its ``WaitQueue``. If it refuses, it reports the key's owner and
        /// remaining time.
        case contended
        /// Like `contended`, but also proposes a fencing token. A node that sets the key accepts the token only if it
        /// is above the node's fencing counter.
        case fenced(proposedToken: Int64)

        package var proposedToken: Int64? { if case .fenced(let token) = self { token } else { nil } }
    }
}

/// The key, if any, that a release leaves on the node. Other clients cannot acquire the lock until this key expires.
package enum KeptKey: Hashable, Sendable {
    case nothing
    /// The lock's key stays for the rest of the minimum hold time.
    case lock(milliseconds: Int64)
    /// The key keeps its expiry, and gets the owner ID of the ``Command/ticket`` back. It is `granted` too if it has
    /// that ID already.
    case ticket
}

/// A read-only query about a node or a key. The node replies with an ``Answer``.
package enum Question: Hashable, Sendable {
    /// The node's wall clock.
    case clock
    /// The ``ServerInfo``, as in the handshake. Repeating this query on an open connection is called a *probe*.
    case identity
    /// A probe that also asks for ``ServerInfo/persistence``. The node replies with ``Answer/identity(_:)``.
    case persistence
    /// The holders of the key, its expiry, its fencing counter and its waiters.
    case key
    /// Only the value of a lock's key, and its expiry. etcd reports the whole TTL, because the rest costs a request.
    case holder
    /// The ``VersionedValue`` under the key, and its expiry. The node replies with ``Answer/key(_:)``.
    case value
}
