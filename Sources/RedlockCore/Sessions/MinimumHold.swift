/// Leaves the lock on the nodes after its release, for the rest of a minimum hold.
///
/// A plain release may fail, because the key expires anyway. This one must not, or the work is done again. The rule: *repeat it until a
/// quorum has the kept key, for one TTL at most.* Every later quorum then contains a node that refuses.
struct MinimumHold: Sendable {
    /// When the kept key expires.
    private(set) var end = Instant.distantPast
    private var giveUpAt = Instant.distantPast
    private(set) var nextTry = Instant.distantFuture
    /// A minimum hold without work would keep out the client that can do the work.
    private var hasWorked = false

    /// Whether the release that is under way leaves the key.
    var keepsKey: Bool { end != .distantPast }

    mutating func beginWork() { hasWorked = true }

    /// - Parameter length: Nil for a lock without a minimum hold.
    mutating func beginRelease(of lease: borrowing HeldLease, length: Nanoseconds?, at context: borrowing Context) {
        guard let length, hasWorked, lease.start + length > context.now else { return }
        end = lease.start + length
        giveUpAt = min(context.now + lease.ttl, end)
        planRetry(ttl: lease.ttl, at: context)
    }

    func keptKey(at now: Instant) -> KeptKey {
        keepsKey ? .lock(milliseconds: (end - now).millisecondsRoundedUp) : .nothing
    }

    /// Returns false if it is time to give up.
    @discardableResult
    mutating func planRetry(ttl: Nanoseconds, at context: borrowing Context) -> Bool {
        nextTry = min(context.now + min(context.policy.retryDelay, ttl / 10), giveUpAt)
        return context.now < giveUpAt
    }

    /// True if a quorum has the kept key, false if too many nodes lack the lock for that, and nil while it is undecided.
    static func isKept(by release: Release, policy: Policy) -> Bool? {
        if policy.quorum.isMet(by: release.hadKey) { return true }
        let isHopeless = policy.quorum.isOutOfReach(without: release.confirmed.subtracting(release.hadKey))
        return isHopeless && release.hasAllVotes(policy) ? false : nil
    }
}
