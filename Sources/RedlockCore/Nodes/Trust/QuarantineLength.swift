/// The length of the quarantine, and the time for which a holder may rely on a lease because of it.
///
/// A node that has lost a key must grant nothing until the holder has stopped relying on that key. The node cannot know
/// the lost key's TTL, but the clients of one lock use the same TTL. The rule has two parts:
///
/// 1. *A request's quarantine outlasts its TTL: at least the default of 30 s, and at most 60 s.* Without the upper
///    limit, a TTL of an hour would stop all locks for an hour after every restart.
/// 2. *A holder relies on a grant or a renewal only for as long as that quarantine covers*, whatever the key's TTL.
///
/// For example, a lock with a TTL of 10 minutes is renewed at 0 s, and its holder is then cut off. The node loses the
/// key at 1 s. The lease ends before 60 s, and the quarantine at 67 s or later.
package enum QuarantineLength: Hashable, Sendable {
    /// 36 s to 66 s, depending on the TTL.
    case automatic
    /// The length that the user has set, for all TTLs.
    case fixed(Nanoseconds)

    /// The longest TTL that the automatic quarantine covers.
    package static let longestCoveredTTL = Nanoseconds.seconds(60)
    /// The time within which a holder normally notices a data loss and reclaims its key.
    package static let reaction = Nanoseconds.seconds(3)
    /// The time for which an old primary may still accept renewals after a failover (``PrimaryCheck``).
    private static let failoverMargin = Nanoseconds.seconds(5)

    /// The quarantine that outlasts every lease with this TTL, in whole seconds. It allows for 1% of clock drift, and
    /// for an old primary's renewals.
    package static func needed(toOutlast ttl: Nanoseconds) -> Nanoseconds {
        .seconds((ttl + ttl / 100).secondsRoundedUp) + failoverMargin
    }

    /// The quarantine of a request with this TTL.
    package func forTTL(_ ttl: Nanoseconds) -> Nanoseconds {
        if case .fixed(let length) = self { return length }
        return Self.needed(toOutlast: min(max(ttl, Settings.defaultTTL), Self.longestCoveredTTL))
    }

    /// The quarantine of a request with the default TTL or a shorter one. No client with these settings waits less.
    package var shortest: Nanoseconds { forTTL(.zero) }

    /// The limit of an attempt, and so the time after a data loss in which no holder adds its key to the node; see
    /// ``Rules/longestAttempt(_:)``. A user whose nodes are slower than that can raise it with the quarantine.
    package var attemptLimit: Nanoseconds { if case .fixed(let length) = self { length } else { Self.reaction } }

    /// The time after which a lease with the default TTL has ended, or ``shortest`` if that is longer.
    package var outlastingDefaultTTL: Nanoseconds { max(shortest, Self.automatic.shortest) }

    /// The longest time for which a lease that was acquired with this TTL is valid after a grant or a renewal. There is
    /// no limit if the user has chosen a quarantine that is shorter than the automatic one.
    package func reliance(onTTL ttl: Nanoseconds) -> Nanoseconds {
        let length = forTTL(ttl)
        guard length >= Self.automatic.forTTL(ttl) else { return .forever }
        let covered = (length - Self.failoverMargin) * 100 / 101
        return max(.seconds(covered.count / Nanoseconds.seconds(1).count), min(ttl, Self.longestCoveredTTL))
    }
}
