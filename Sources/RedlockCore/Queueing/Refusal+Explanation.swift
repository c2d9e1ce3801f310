// Diagnostic details that are added to a refusal. No decision depends on them.

extension Refusal {
    /// Explains an attempt that failed only because grants from recovering nodes did not count. (A node is recovering
    /// for a while after it may have lost locks.) The refusal then shows those nodes as quarantined.
    mutating func explainRecovery(
        of recovering: NodeSet, in tally: Tally, for workload: Workload, effects: borrowing Effects
    ) {
        guard reason == .unavailable, !effects.policy.quorum.isOutOfReach(without: tally.failed) else { return }
        for node in recovering.subtracting(tally.declined) {
            votes[node] = .failed(
                .quarantined(effects.nodes.recovery(of: node, for: workload, policy: effects.policy), at: effects.now))
        }
    }

    /// Attributes the failure to a pause of this process, if there was a pause long enough to explain it.
    mutating func explainPause(during attempt: Attempt, ttl: Nanoseconds, at context: borrowing Context) {
        if reason == .unavailable { pause = context.pauseExplainingTimeouts(since: attempt.start) }
        guard reason == .expired, let sum = context.pauseExplainingExpiry(since: attempt.start, ttl: ttl) else {
            return
        }
        if attempt.askedAt < sum.end { votes = votes.map { _ in .pending } }
        pause = sum.length
    }
}
