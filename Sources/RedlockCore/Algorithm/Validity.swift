// Validity: the time for which a holder may rely on a lock.
//
// Each node expires its key one TTL after it set the key, by its own clock. The client knows neither that moment nor
// that clock. The rule: *count from before the first command was sent, and subtract an allowance for clock drift.*
// Every key was set after that start, so every key outlasts the lease. No two clocks have to show the same time.
//
// A node may also lose the key, so a lease never lasts longer than the quarantine covers (``QuarantineLength``).

extension Rules {
    /// Returns the instant until which a granted or renewed lease is valid.
    ///
    /// - Parameter start: The instant before the first command was sent. Never pass the instant at which the quorum was
    ///   reached.
    package static func validUntil(start: Instant, ttl: Nanoseconds, drift: Nanoseconds) -> Instant {
        start + (ttl - drift)
    }

    /// The allowance for clocks that run at different rates: a fraction of the TTL, plus 2 ms for the granularity of
    /// Redis' expiry, as in the reference implementation in Ruby.
    package static func drift(of ttl: Nanoseconds, partsPerMillion: Int64) -> Nanoseconds {
        // Divide in two steps, so that no allowed TTL overflows. The rounding error is less than 1 µs.
        ttl / 1_000 * partsPerMillion / 1_000 + .milliseconds(2)
    }

    /// The maximum duration of an attempt: 3 s by default, minus the drift allowance.
    ///
    /// A node may grant the lock and then lose its data. After ``QuarantineLength/attemptLimit``, a holder may add its
    /// key to that node (``Repairs``) and count the node toward its quorum. So the attempt must be decided before then.
    static func longestAttempt(_ settings: Settings) -> Nanoseconds {
        guard settings.quarantines else { return .forever }
        let limit = settings.quarantineLength.attemptLimit
        return limit - drift(of: limit, partsPerMillion: settings.driftPartsPerMillion)
    }

    /// Whether a lease is still valid, and so may be renewed. An expired lease is never renewed, because another client
    /// may have held the lock in between.
    package static func isValid(until validUntil: Instant, at now: Instant) -> Bool { now < validUntil }
}

/// The TTL, the maximum hold time and the renewal setting that the caller requested.
struct LockTerms: Sendable {
    let ttl: Nanoseconds
    /// The maximum time for which the lock may be held, including all renewals; nil for no limit.
    let maximumHold: Nanoseconds?
    let autoRenew: Bool
    /// The longest validity that one grant or renewal gives; see ``QuarantineLength/reliance``.
    var reliance = Nanoseconds.forever

    /// Returns when a lease stops being valid, if its attempt began at `start`. The maximum hold time caps the result.
    func validUntil(start: Instant, policy: Policy) -> Instant {
        let length = min(ttl, reliance)
        let end = Rules.validUntil(start: start, ttl: length, drift: policy.drift(of: length))
        return min(end, maximumHoldEnd(from: start))
    }

    func maximumHoldEnd(from start: Instant) -> Instant { maximumHold.map { start + $0 } ?? .distantFuture }
}

extension HeldLease {
    /// The instant at which the lease is reported as lost unless it is renewed.
    ///
    /// The loss is reported before the validity ends, so that the holder can stop in time. The margin is TTL / 10 by
    /// default, and at most TTL / 2. A shorter maximum hold time or ``reliance`` replaces the TTL.
    func lossInstant(_ policy: Policy) -> Instant {
        let length = min(term, maximumHoldEnd - start)
        return validUntil - min(policy.lossMargin ?? length / 10, length / 2)
    }

    /// Returns the reason for the loss if the lease must now be reported as lost. Returns nil before
    /// ``lossInstant(_:)``.
    func dueLoss(at context: borrowing Context) -> Loss.Reason? {
        guard context.now >= lossInstant(context.policy) else { return nil }
        guard context.now < validUntil else { return .expired }
        return validUntil == maximumHoldEnd ? .maximumHold : .notExtended
    }
}

/// The amount of time that may have passed unnoticed since a quorum last granted or renewed the lease.
///
/// A virtual machine can be stopped together with its clocks, so a lease can expire unnoticed. The only sign comes
/// later, when the wall clock is corrected and jumps forward. That jump is the *gain*. The rule: *count the gain as
/// elapsed time, and renew at once.*
///
/// If no validity is left, the holder must not rely on the lease until the renewal succeeds. A successful renewal shows
/// that a quorum still has our key, so nobody else has had the lock.
struct ClockGain: Sendable {
    var length = Nanoseconds.zero
    var exceedsValidity = false
}
