// Diagnostic details that are added to a refusal. No decision depends on them.

extension Refusal {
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
