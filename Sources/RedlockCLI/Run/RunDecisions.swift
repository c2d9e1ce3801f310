// Decides whether `redlock run` with `--schedule`, `--every` or `--once` retries, skips or gives up. This code has no
// side effects.
//
// A scheduled run that fails is retried until `--wait` expires, whether the command failed or the lock was lost. With
// `--once` or `--rerun` there is only one attempt, because the caller is waiting for the result.

/// A failed attempt at a scheduled run.
struct FailedAttempt {
    /// The delay before the next attempt; nil if no attempts are left, or if the next run is due first.
    var delay: Duration?
    /// The time left until `--wait` expires.
    var waitLeft: Duration
    /// The reason why a retry cannot reuse the inherited file descriptors; nil if it can.
    var obstacle: String?
    /// Whether processes of the failed attempt are still running despite SIGKILL. See ``Supervisor/hasSurvivors``.
    var hasSurvivors = false

    /// The reason for not retrying the run; nil if the run is retried.
    var reasonToGiveUp: String? {
        guard let delay else { return "no attempts left before the next run" }
        if hasSurvivors { return "processes of the failed attempt are still running" }
        if let obstacle { return obstacle }
        return delay < waitLeft ? nil : "--wait would expire before the next retry"
    }
}

/// A wait for the job's lock that timed out while another process held the lock.
struct ExpiredWait {
    var isScheduled: Bool
    var isDone = false
    var isRunningElsewhere = false
    var isNextRunDue = false

    /// The reason to report for giving up on the run. Nil if the run can be skipped instead, which is possible in two
    /// cases:
    ///
    /// - The run is already done.
    /// - The run has a schedule, and another process is working on it.
    var reasonToGiveUp: String? {
        // With `--once`, it is not enough that another process is working on the run. The caller may need the finished
        // result: for example, a service cannot start before its migration is done.
        if isDone || isScheduled && isRunningElsewhere { return nil }
        return "it is not done, and " + (isNextRunDue ? "the next run is due" : "the wait for the lock timed out")
    }
}
