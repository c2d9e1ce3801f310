/// What observers have been told about a slow node. No decision depends on it.
///
/// A slow node stalls and answers many times a minute. The rule: *report its first late command, and report the end when it answers
/// after 5 s (``Policy/quorumWait``) without a late answer.*
struct SlowPeriod: Sendable {
    private var lastLateAt: Instant?

    /// Returns whether the period begins.
    mutating func recordTimeout(at now: Instant) -> Bool { exchange(&lastLateAt, with: now) == nil }

    /// Returns whether the period ends.
    mutating func recordAnswer(isLate: Bool, at context: borrowing Context) -> Bool {
        if isLate { lastLateAt = context.now }
        guard let last = lastLateAt, last + context.policy.quorumWait <= context.now else { return false }
        lastLateAt = nil
        return true
    }
}
