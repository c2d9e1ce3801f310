/// Keeps the key on the nodes until the minimum hold time has passed, even if the holder has released the lock or died.
///
/// If the key expires early, another client may repeat the work. There are two rules:
///
/// 1. *Each renewal keeps the key at least until the hold ends*, and a hold that outlasts the TTL is renewed before
///    the work begins. The acquire uses the plain TTL, so that a failed attempt's key cannot last for the whole hold.
/// 2. *The release sets the key to expire when the hold ends. If no renewal has stored the hold, the release is retried
///    until a quorum has kept the key, for at most one TTL.* Any two quorums share a node, so no other client can then
///    acquire the lock.
///
/// For example, a job with a hold of 14 minutes starts at 0 s, and its machine dies at 10 s. The lease would have ended
/// at 40 s, but the keys stay until 840 s.
struct MinimumHold: Sendable {
    /// The end of the minimum hold time, at which the key expires. Set only if the release keeps the key.
    private(set) var end = Instant.distantPast
    private var giveUpAt = Instant.distantPast
    private(set) var nextTry = Instant.distantFuture
    /// Whether the holder has started its work. If not, the minimum hold is skipped, so that another client can acquire
    /// the lock and do the work.
    private var hasWorked = false
    /// Whether a renewal had stored the hold on a quorum when the release began.
    private(set) var isStored = false

    /// Whether the current release keeps the key on the nodes instead of deleting it.
    var keepsKey: Bool { end != .distantPast }

    mutating func recordWork() { hasWorked = true }

    /// Decides whether the release must keep the key. If so, schedules a retry in case the release fails.
    ///
    /// - Parameter length: The minimum hold time; nil if the lock has none.
    mutating func beginRelease(
        of lease: borrowing HeldLease, length: Nanoseconds?, wasRenewed: Bool, at context: borrowing Context
    ) {
        guard let length, hasWorked, lease.start + length > context.now else { return }
        end = lease.start + length
        isStored = wasRenewed
        giveUpAt = min(context.now + (isStored ? context.policy.nodeTimeout * 2 : lease.ttl), end)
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

extension LockSession {
    /// Builds a command that renews or restores the key for `milliseconds`, or for the rest of the minimum hold if that
    /// is longer. The lease's validity does not depend on the hold.
    func renewalCommand(_ verb: (Int64) -> Verb, milliseconds: Int64, at now: Instant) -> Command {
        guard let length = request.minimumHold else { return command(verb(milliseconds)) }
        let leaseTime = max(milliseconds, (keys.latest.expiry - now).count / 1_000_000)
        var command = command(
            verb(max(leaseTime, max(machine.lease.start + length - now, .zero).millisecondsRoundedUp)))
        command.leaseTime = Int32(clamping: leaseTime)
        return command
    }
}
