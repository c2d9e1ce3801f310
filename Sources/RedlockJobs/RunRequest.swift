/// A process's request to perform a run, with the rules that decide whether an attempt is due. Times are in
/// milliseconds.
package struct RunRequest: Sendable {
    /// The most by which the wall clocks of two processes can differ, in milliseconds; see ``ClockError``.
    package static let longestClockDifference: Int64 = 7_200_000
    /// The cap on the backoff between attempts, in milliseconds. A Kubernetes Job has the same cap.
    package static let longestDelay: Int64 = 360_000
    /// The default number of attempts for a scheduled run: the first attempt and six retries, as in a Kubernetes Job.
    package static let scheduledAttempts = 7

    package var run: Run
    /// The number of failed attempts after which the run is given up.
    package let attempts: Int
    /// The backoff after the first failure, in milliseconds. The backoff doubles with each further failure.
    package let retryDelay: Int64
    /// The minimum time for which the nodes keep the run's record, in milliseconds. If nil, the record is kept for as
    /// long as any process may request this run; see ``lifetime``.
    package let retention: Int64?
    /// Whether to force one more attempt, regardless of the record. A forced attempt affects other processes only if it
    /// succeeds.
    package var isRerun = false
    /// The maximum number of milliseconds from the due time to the start of the first attempt; nil for no limit.
    package var startingDeadline: Int64?
    /// The time at which this process started scheduling the job; nil if the process was started for this one run, for
    /// example by cron.
    package var scheduledSince: Int64?
    /// Whether a stored run shows that other processes follow this schedule in another time zone.
    package var isOfOtherTimeZone: @Sendable (Run) -> Bool = { _ in false }
    package var retryMode = RetryMode.oneAttempt
    /// The number of waits for the lock in a row after which no other process was found working on the run.
    var checksWithoutAttempt: Int64 = 0
    /// The number of this process's last attempt that failed; zero if there is none.
    var lastFailedAttempt = 0

    /// Creates a request for a run.
    ///
    /// - Parameter attempts: The maximum number of attempts. If nil, a scheduled run gets ``scheduledAttempts``, and
    ///   any other run has no limit.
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

    /// The reason why no attempt is started.
    package enum Reason: Hashable, Sendable {
        /// The run is already complete: the given attempt succeeded.
        case done(RunAttempt)
        /// The previous attempt failed. Try again after this many milliseconds.
        case backingOff(Int64)
        /// The last allowed attempt has failed.
        case gaveUp(RunAttempt)
        /// A later run is due, or the starting deadline has passed.
        case tooLate
        /// The run was due before the job was first deployed with this schedule, or it has been skipped.
        case notPending
        /// The job's latest run was scheduled in another time zone, so the two processes would each run the job.
        case otherTimeZone(Run)
        /// This process cannot tell which run is due.
        case wrongClock(ClockError)
    }

    /// The TTL of the run's key; nil for no expiry. For a scheduled run, the TTL is at least the time between this run
    /// and the next, plus ``longestClockDifference``. That margin keeps the key for processes whose clocks are behind.
    var lifetime: Int64? {
        guard let times = run.times else { return retention }
        return max(retention ?? 0, times.next - times.last + Self.longestClockDifference)
    }

    /// Decides whether an attempt is due.
    ///
    /// - Parameter previous: The previous attempt at this run, which has ended; nil if there was none.
    func decide(after previous: RunAttempt?, in record: JobRecord, at now: Int64) -> Decision {
        // Refuse a rerun too, because its record would make all other processes refuse.
        if let latest = record.latest?.run, isOfOtherTimeZone(latest) { return .decline(.otherTimeZone(latest)) }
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
        // If the run was due before this process started scheduling, catch up only if the job's record shows that the
        // run was missed. A newly deployed job has missed nothing.
        let wasMissed = record.pendingFrom.map { $0 <= due } ?? false
        if let scheduledSince, due < scheduledSince, !wasMissed { return .decline(.notPending) }
        if let startingDeadline, now > due + startingDeadline { return .decline(.tooLate) }
        return .begin(attempt: 1)
    }

    func delay(after failure: RunAttempt) -> Int64 {
        min(retryDelay << min(failure.number - 1, 20), max(Self.longestDelay, retryDelay))
    }

    private func remainingDelay(after failure: RunAttempt, at now: Int64) -> Int64 {
        // Skip the backoff if the failed attempt has no recorded end, for example because its process died. Waiting for
        // that attempt's lock to expire has already delayed the retry.
        guard let end = failure.endedAt else { return 0 }
        let delay = delay(after: failure)
        // Skip the backoff if the failed attempt's end time is too far in the future. Either our clock or the previous
        // holder's clock is wrong.
        guard end - now < delay else { return 0 }
        return min(end + delay, run.times?.next ?? .max) - now
    }
}
