/// The length of the quarantine, and the time for which a holder may rely on a lease because of it.
///
/// A node that has lost a key must grant nothing until the holder has stopped relying on that key. The node cannot know
/// the lost key's TTL, so the holder adapts. The rule: *all clients share one length, and a holder relies on a grant or
/// a renewal only for as long as that length covers, whatever the key's TTL.*
///
/// For example, a lock with a TTL of 10 minutes is renewed at 0 s, and its holder is then cut off. The node loses the
/// key at 1 s. The lease ends before 31 s, and the quarantine at 37 s or later.
package struct QuarantineLength: Hashable, Sendable {
    /// The default, which covers the default TTL.
    package static let standard = covering(Settings.defaultTTL)
    /// The shortest length that prevents a second holder. A shorter one leaves holders too little time to renew.
    package static let shortestSafe = Nanoseconds.seconds(8)
    /// The time within which a holder normally notices a data loss and reclaims its key.
    package static let reaction = Nanoseconds.seconds(3)
    /// The part of the length that no holder relies on. For so long, an old primary may still accept renewals after a
    /// failover (``PrimaryCheck``).
    static let margin = Nanoseconds.seconds(5)

    package let full: Nanoseconds

    package init(_ full: Nanoseconds) { self.full = full }

    /// The shortest length, in whole seconds, under which a holder may rely on this TTL. It allows for 1% of clock
    /// drift, and for an old primary's renewals.
    package static func covering(_ ttl: Nanoseconds) -> QuarantineLength {
        QuarantineLength(.seconds((ttl + ttl / 100).secondsRoundedUp) + margin)
    }

    /// Whether every lease ends before the quarantine does. Otherwise safety depends on the ``Reclaim``.
    package var isSafe: Bool { full >= Self.shortestSafe }

    /// The longest time for which a lease is valid after a grant or a renewal; unlimited unless the length ``isSafe``.
    package var reliance: Nanoseconds { isSafe ? (full - Self.margin) * 100 / 101 : .forever }

    /// ``reaction``, or the whole quarantine if that is shorter.
    package var brief: Nanoseconds { min(full, Self.reaction) }

    /// The length after a loss with this cause. A durable server has kept its keys, so its quarantine is ``brief``.
    func after(_ cause: DataLossMarker.Cause) -> Nanoseconds { cause == .durableRestart ? brief : full }

    /// The limit of an attempt, and so the time after a data loss in which no holder adds its key to the node; see
    /// ``Rules/longestAttempt(_:)``. It is 3 s, plus the time by which the length exceeds the default, for slow nodes.
    package var attemptLimit: Nanoseconds { isSafe ? Self.reaction + max(full - Self.standard.full, .zero) : full }

    /// The time after which a lease with the default TTL has ended, or the whole quarantine if that is longer.
    package var outlastingDefaultTTL: Nanoseconds { max(full, Self.standard.full) }
}
