/// Notices an engine that asks for a timer input and is still due after it, again and again. That is an error of the
/// engine.
///
/// A driver that followed such an engine would use a whole core. So the driver asks this watch when to pass the next
/// timer input.
package struct ProgressWatch: Sendable {
    /// Timer inputs in a row after which the engine was still due.
    private var idleTimers = 0
    /// The earliest instant of the next timer input.
    private var sleepsUntil = Instant(nanoseconds: .min)
    private var isReported = false

    package init() {}

    /// Notes a timer input; call it after each. True if the engine must be reported: once in its life, when it has been
    /// due after ``Limits/idleTimers`` timer inputs in a row.
    ///
    /// Other inputs between the timer inputs change nothing: they may come at any rate, and the engine is still due.
    ///
    /// - Parameters:
    ///   - now: The time that the engine was given, or a time shortly before it.
    ///   - deadline: ``Engine/nextDeadline`` after the input.
    package mutating func countTimer(at now: Instant, nextDeadline deadline: Instant) -> Bool {
        guard deadline <= now else {
            idleTimers = 0
            sleepsUntil = Instant(nanoseconds: .min)
            return false
        }
        idleTimers += 1
        guard idleTimers >= Limits.idleTimers else { return false }
        let doublings = min(idleTimers - Limits.idleTimers, 10)
        sleepsUntil = now + min(Limits.firstIdleDelay * (1 << Int64(doublings)), Limits.longestIdleDelay)
        defer { isReported = true }
        return !isReported
    }

    /// When the driver must pass the next timer input to an engine with this deadline.
    package func wakeTime(for deadline: Instant) -> Instant { max(deadline, sleepsUntil) }
}
