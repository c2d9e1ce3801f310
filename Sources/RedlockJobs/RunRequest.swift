/// A run that a process offers to do, and the rules by which it is due. Times are in milliseconds.
package struct RunRequest: Sendable {
    /// By how much the wall clocks of two processes may differ, without one repeating a run that the other has done.
    package static let longestClockDifference: Int64 = 3_600_000
    /// The pause between two attempts stops growing here, as in a Kubernetes Job.
    package static let longestDelay: Int64 = 360_000
    /// The attempts of a scheduled run by default: the first, and the six retries of a Kubernetes Job.
    package static let scheduledAttempts = 7

    package var run: Run
    /// The most attempts that may fail.
    package let attempts: Int
    /// The pause after the first failure. It doubles with each further one.
    package let retryDelay: Int64
    /// For how long the nodes remember the run, at least; nil for as long as anybody may ask for it.
    package let retention: Int64?
    /// Whether to make one more attempt, whatever the record says. Only its success changes what other processes do.
    package var isRerun = false
    /// How long after the due time the first attempt may begin; nil for no limit.
    package var startingDeadline: Int64?
    /// Since when this process follows the schedule; nil if somebody else has started it for this run.
    package var scheduledSince: Int64?

    /// - Parameter attempts: Nil for the default. A named run then has no limit, because no later run would replace it.
    package init(_ run: Run, attempts: Int?, retryDelay: Int64, retention: Int64?) {
        self.run = run
        self.attempts = attempts ?? (run.times == nil ? .max : Self.scheduledAttempts)
        self.retryDelay = retryDelay
        self.retention = retention
    }

    package enum Decision: Hashable, Sendable {
        case begin(attempt: Int)
        case decline(Reason)
    }

    /// Why no attempt begins.
    package enum Reason: Hashable, Sendable {
        /// This attempt has succeeded.
        case done(RunAttempt)
        /// The last attempt has failed. Ask again after this time.
        case backingOff(Int64)
        /// The last attempt that is allowed has failed.
        case gaveUp(RunAttempt)
        /// A later run is due, or the starting deadline has passed.
        case tooLate
        /// The run was due before the job was first deployed with this schedule, or it has been skipped.
        case notPending
    }

    /// For how long the nodes keep the key of the run: also until the next run is due on a clock that is behind. Nil is forever.
    var lifetime: Int64? {
        guard let times = run.times else { return retention }
        return max(retention ?? 0, times.next - times.last + Self.longestClockDifference)
    }

    /// Decides whether an attempt is due.
    ///
    /// - Parameter previous: The last attempt at this run, which is over.
    func decide(after previous: RunAttempt?, in record: JobRecord, at now: Int64) -> Decision {
        guard !isRerun else { return .begin(attempt: (previous?.number ?? 0) + 1) }
        for case let attempt? in [previous, record.lastSuccess] where attempt.isSuccess(of: run) {
            return .decline(.done(attempt))
        }
        if let next = run.times?.next, now >= next { return .decline(.tooLate) }
        guard let previous else { return decideFirstAttempt(in: record, at: now) }
        guard previous.outcome != .interrupted else { return .begin(attempt: previous.number) }
        guard previous.number < attempts else { return .decline(.gaveUp(previous)) }
        let delay = remainingDelay(after: previous, at: now)
        return delay > 0 ? .decline(.backingOff(delay)) : .begin(attempt: previous.number + 1)
    }

    private func decideFirstAttempt(in record: JobRecord, at now: Int64) -> Decision {
        guard let due = run.times?.last else { return .begin(attempt: 1) }
        // A process catches up on a run from before its start only if the record shows that the run was missed.
        let wasMissed = record.pendingFrom.map { $0 <= due } ?? false
        if let scheduledSince, due < scheduledSince, !wasMissed { return .decline(.notPending) }
        if let startingDeadline, now > due + startingDeadline { return .decline(.tooLate) }
        return .begin(attempt: 1)
    }

    package func delay(after failure: RunAttempt) -> Int64 {
        min(retryDelay << min(failure.number - 1, 20), max(Self.longestDelay, retryDelay))
    }

    private func remainingDelay(after failure: RunAttempt, at now: Int64) -> Int64 {
        // Without a recorded end, the wait for the lock to expire has been the pause.
        guard let end = failure.endedAt else { return 0 }
        let delay = delay(after: failure)
        // An end that is far in the future comes from a wrong clock.
        guard end - now < delay else { return 0 }
        return min(end + delay, run.times?.next ?? .max) - now
    }
}
