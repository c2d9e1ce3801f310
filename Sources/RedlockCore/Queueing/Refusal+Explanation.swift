// Diagnostic details that are added to a refusal. No decision depends on them.

extension Refusal {
    /// Shows the `recovering` nodes as quarantined, if the attempt failed only because their grants did not count. A
    /// recovering node is one that may have lost locks recently.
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
