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
    static func longestAttempt(_ parameters: Parameters) -> Nanoseconds {
        guard parameters.quarantines else { return .forever }
        let quarantine = parameters.quarantineTimes.shortest
        return quarantine - drift(of: quarantine, partsPerMillion: parameters.driftPartsPerMillion)
    }

    /// Whether a lease may still be renewed. A lapsed lease is never brought back, because another client may have had the lock in
    /// between.
    package static func mayExtend(validUntil: Instant, now: Instant) -> Bool { now < validUntil }
}

extension AcquireRequest {
    /// The end of validity of the lease that an attempt wins. It is never after the end of the maximum hold.
    func validUntil(start: Instant, _ policy: Policy) -> Instant {
        min(Rules.validUntil(start: start, ttl: ttl, drift: policy.drift(of: ttl)), end(from: start))
    }

    /// When an attempt has failed if it is not won.
    func attemptEnd(start: Instant, _ policy: Policy) -> Instant {
        min(validUntil(start: start, policy), start + policy.longestAttempt)
    }

    /// The end of the maximum hold.
    func end(from start: Instant) -> Instant { maximumHold.map { start + $0 } ?? .distantFuture }
}

extension Hold {
    /// When the lease is lost unless it is renewed. This is ahead of the end of validity, so that the holder can stop in time, but by
    /// no more than half of the TTL or of the maximum hold.
    func lossInstant(_ policy: Policy) -> Instant {
        validUntil - min(policy.parameters.lossMargin ?? ttl / 10, min(ttl, end - start) / 2)
    }

    /// Why the time of the lease is up; nil if it is not.
    func dueLoss(at context: borrowing Context) -> Loss.Reason? {
        guard context.now >= lossInstant(context.policy) else { return nil }
        return context.now >= validUntil ? .expired : validUntil == end ? .maximumHold : .notExtended
    }
}
