// The evidence that goes with a refusal. No decision depends on it.

extension Refusal {
    /// Shows the votes of recovering nodes as failed, if the attempt has failed only because they do not count.
    mutating func explainRecovery(
        of recovering: NodeSet, in tally: Tally, for workload: Workload, effects: borrowing Effects
    ) {
        guard reason == .unavailable, !effects.policy.quorum.isOutOfReach(without: tally.failed) else { return }
        for node in recovering.subtracting(tally.declined) {
            votes[node] = .failed(
                .quarantined(effects.nodes.recovery(of: node, for: workload, policy: effects.policy), at: effects.now))
        }
    }

    /// Blames a pause of this process, if one was long enough.
    mutating func explainPause(during attempt: Attempt, ttl: Nanoseconds, at context: borrowing Context) {
        if reason == .unavailable { pause = context.pauseExplainingTimeouts(since: attempt.start) }
        guard reason == .expired, let sum = context.pauseExplainingExpiry(since: attempt.start, ttl: ttl) else {
            return
        }
        if attempt.askedAt < sum.end { votes = votes.map { _ in .pending } }
        pause = sum.length
    }
}
