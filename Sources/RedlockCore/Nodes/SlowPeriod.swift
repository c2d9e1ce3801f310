/// Debounces the reports to observers about a slow node. No locking decision depends on this state.
///
/// A slow node can time out and recover many times a minute. The rule: *report the start of a slow period when the
/// first command times out. Report the end once replies have been on time for 5 s (``Policy/quorumWait``).*
struct SlowPeriod: Sendable {
    private var lastLateAt: Instant?

    /// Records a timeout. Returns true if this timeout starts a slow period.
    mutating func recordTimeout(at now: Instant) -> Bool { exchange(&lastLateAt, with: now) == nil }

    /// Records a reply. Returns true if this reply ends the slow period.
    mutating func recordAnswer(isLate: Bool, at context: borrowing Context) -> Bool {
        if isLate { lastLateAt = context.now }
        guard let last = lastLateAt, last + context.policy.quorumWait <= context.now else { return false }
        lastLateAt = nil
        return true
    }
}
