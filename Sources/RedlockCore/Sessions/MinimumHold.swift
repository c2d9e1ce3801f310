/// Keeps the key on the nodes after the release, until the minimum hold time has passed.
///
/// Instead of deleting the key, the release sets the key to expire at the end of the minimum hold. If that fails, the
/// key may expire early, and another client may repeat the work. The rule: *retry the release until a quorum has kept
/// the key, for at most one TTL.* Any two quorums share a node, so no other client can then acquire the lock.
struct MinimumHold: Sendable {
    /// The end of the minimum hold time, at which the key expires. Set only if the release keeps the key.
    private(set) var end = Instant.distantPast
    private var giveUpAt = Instant.distantPast
    private(set) var nextTry = Instant.distantFuture
    /// Whether the holder has started its work. If not, the minimum hold is skipped, so that another client can acquire
    /// the lock and do the work.
    private var hasWorked = false

    /// Whether the current release keeps the key on the nodes instead of deleting it.
    var keepsKey: Bool { end != .distantPast }

    mutating func beginWork() { hasWorked = true }

    /// Decides whether the release must keep the key. If so, schedules a retry in case the release fails.
    ///
    /// - Parameter length: The minimum hold time; nil if the lock has none.
    mutating func beginRelease(of lease: borrowing HeldLease, length: Nanoseconds?, at context: borrowing Context) {
        guard let length, hasWorked, lease.start + length > context.now else { return }
        end = lease.start + length
        giveUpAt = min(context.now + lease.ttl, end)
        planRetry(ttl: lease.ttl, at: context)
    }

    func keptKey(at now: Instant) -> KeptKey {
        keepsKey ? .lock(milliseconds: (end - now).millisecondsRoundedUp) : .nothing
    }

    /// Schedules the next retry of the release. Returns false if the time for retries has run out.
    @discardableResult
    mutating func planRetry(ttl: Nanoseconds, at context: borrowing Context) -> Bool {
        nextTry = min(context.now + min(context.policy.retryDelay, ttl / 10), giveUpAt)
        return context.now < giveUpAt
    }

    /// Returns true if a quorum has kept the key, false if too many nodes no longer had the key, and nil while the
    /// result is undecided.
    static func isKept(by release: Release, policy: Policy) -> Bool? {
        if policy.quorum.isMet(by: release.hadKey) { return true }
        let isHopeless = policy.quorum.isOutOfReach(without: release.confirmed.subtracting(release.hadKey))
        return isHopeless && release.hasAllVotes(policy) ? false : nil
    }
}
