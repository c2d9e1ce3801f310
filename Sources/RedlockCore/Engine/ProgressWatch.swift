/// Detects a bug that makes the engine stop making progress. The symptom is that the engine's next deadline stays in
/// the past, even after many timer inputs in a row.
///
/// The driver would then pass timer inputs in a busy loop, and use a whole core. To prevent that, this type delays the
/// timer inputs with a backoff.
package struct ProgressWatch: Sendable {
    /// The number of consecutive timer inputs that made no progress: the engine's next deadline stayed in the past.
    private var idleTimers = 0
    /// The earliest instant at which the driver may pass the next timer input.
    private var sleepsUntil = Instant(nanoseconds: .min)
    private var isReported = false

    package init() {}

    /// Records a timer input; call this method after each one. Returns true if the driver must report the engine as
    /// stuck. That happens only once, after ``Limits/idleTimers`` consecutive timer inputs without progress.
    ///
    /// Non-timer inputs do not reset the count, because even a stuck engine keeps receiving them.
    ///
    /// - Parameters:
    ///   - now: The time that was passed to the engine, or a time shortly before it.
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

    /// Returns the instant at which the driver must pass the next timer input: the engine's deadline, or later during a
    /// backoff.
    package func wakeTime(for deadline: Instant) -> Instant { max(deadline, sleepsUntil) }
}
