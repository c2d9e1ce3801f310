// Decides whether `redlock run` with `--schedule`, `--every` or `--once` retries, skips or gives up. This code has no
// side effects.
//
// If the child process fails or the lock is lost, a scheduled run is retried until `--wait` expires. With `--once` or
// `--rerun` there is only one attempt, because the caller is waiting for the result.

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

/// The state of a run after this process has timed out waiting for the job's lock.
struct ExpiredWait {
    var isScheduled: Bool
    var isDone = false
    var isRunningElsewhere = false
    var isNextRunDue = false

    /// The reason why this process gives up on the run. Nil if the run can be skipped instead:
    ///
    /// - The run is already done.
    /// - Or the run has a schedule, and another process is working on it.
    var reasonToGiveUp: String? {
        // With `--once`, skip the run only if it is done, because the caller may need the result. For example, a
        // service cannot start while another process is still running its migration.
        if isDone || isScheduled && isRunningElsewhere { return nil }
        return "it is not done, and " + (isNextRunDue ? "the next run is due" : "the wait for the lock timed out")
    }
}
