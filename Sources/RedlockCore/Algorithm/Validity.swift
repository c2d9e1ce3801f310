// For how long a holder may rely on a lock.
//
// Each node expires its key one TTL after it set the key, by its own clock. The client knows neither that moment nor that clock. The
// rule: *count from before the first command was sent, and subtract what the rates of the clocks may differ by.* Every key was set
// after that start, so every key outlasts the lease. No two clocks have to show the same time.

extension Rules {
    /// The end of validity of a grant or a renewal.
    ///
    /// - Parameter start: The instant before the first command was sent, and never that of the decision.
    package static func validUntil(start: Instant, ttl: Nanoseconds, drift: Nanoseconds) -> Instant {
        start + (ttl - drift)
    }

    /// How much of a TTL may be lost because clocks run at different rates: a share of the TTL, and 2 ms for the granularity of
    /// Redis' expiry, as in the reference implementation in Ruby.
    package static func drift(of ttl: Nanoseconds, partsPerMillion: Int64) -> Nanoseconds {
        // Divided in two steps, so that no allowed TTL overflows. This loses less than 1 µs.
        ttl / 1_000 * partsPerMillion / 1_000 + .milliseconds(2)
    }

    /// How long an attempt may take. A node may forget its grant at any moment, and grant to another client one quarantine later.
    static func longestAttempt(_ settings: Settings) -> Nanoseconds {
        guard settings.quarantines else { return .forever }
        let quarantine = settings.quarantineTimes.shortest
        return quarantine - drift(of: quarantine, partsPerMillion: settings.driftPartsPerMillion)
    }

    /// Only a valid lease is renewed. A lapsed lease is never brought back, because another client may have had the lock in
    /// between.
    package static func isValid(until validUntil: Instant, at now: Instant) -> Bool { now < validUntil }
}

/// What the caller has asked for.
struct LockTerms: Sendable {
    let ttl: Nanoseconds
    /// How long the lock may be held with all its renewals; nil for no limit.
    let maximumHold: Nanoseconds?
    let autoRenew: Bool

    /// The end of validity of the lease that an attempt wins. It is never after the end of the maximum hold.
    func validUntil(start: Instant, policy: Policy) -> Instant {
        min(Rules.validUntil(start: start, ttl: ttl, drift: policy.drift(of: ttl)), maximumHoldEnd(from: start))
    }

    /// When an attempt has failed if it is not won.
    func attemptEnd(start: Instant, policy: Policy) -> Instant {
        min(validUntil(start: start, policy: policy), start + policy.longestAttempt)
    }

    func maximumHoldEnd(from start: Instant) -> Instant { maximumHold.map { start + $0 } ?? .distantFuture }
}

extension HeldLease {
    /// When the lease is lost unless it is renewed. This is ahead of the end of validity, so that the holder can stop in time: by
    /// default by a tenth of the TTL or of a shorter maximum hold, and never by more than half.
    func lossInstant(_ policy: Policy) -> Instant {
        let length = min(ttl, maximumHoldEnd - start)
        return validUntil - min(policy.lossMargin ?? length / 10, length / 2)
    }

    /// Why the time of the lease is up; nil if it is not.
    func dueLoss(at context: borrowing Context) -> Loss.Reason? {
        guard context.now >= lossInstant(context.policy) else { return nil }
        guard context.now < validUntil else { return .expired }
        return validUntil == maximumHoldEnd ? .maximumHold : .notExtended
    }
}

/// Time that this machine's clock may have missed since a quorum last granted.
///
/// A virtual machine can be stopped together with its clock. It shows only when the wall clock is corrected, and gains on that clock.
/// The rule: *count the gain as elapsed, and renew at once.* If no validity is left by that count, the holder must not rely on the
/// lease until the renewal is won. A quorum that still has the key proves that nobody else has had the lock.
struct ClockGain: Sendable {
    var length = Nanoseconds.zero
    var exceedsValidity = false
}
