// Whether a command with `--schedule`, `--every` or `--once` retries, skips or gives up. These decisions have no effects.
//
// A scheduled run that fails is retried for as long as `--wait` lasts, whether the program failed or the lock was lost. A named run and a
// rerun get one attempt, because their caller waits for the result.

/// An attempt at a scheduled run that has failed.
struct FailedAttempt {
    /// The delay before the next attempt; nil if none is left, or the next run is due first.
    var delay: Duration?
    /// The rest of `--wait`.
    var waitLeft: Duration
    /// Why the inherited descriptors cannot be used again; nil if they can.
    var obstacle: String?
    /// See ``Supervisor/hasSurvivors``.
    var hasSurvivors = false

    /// Nil if the run is retried.
    var reasonToGiveUp: String? {
        guard let delay else { return "no attempts left before the next run" }
        if hasSurvivors { return "processes of the failed attempt are still running" }
        if let obstacle { return obstacle }
        return delay < waitLeft ? nil : "--wait would expire before the next retry"
    }
}

/// A wait that has ended while another process holds the job's lock.
struct ExpiredWait {
    var isScheduled: Bool
    var isDone = false
    var isRunningElsewhere = false
    var isNextRunDue = false

    /// Nil if the run is skipped, because it is another process's.
    var reasonToGiveUp: String? {
        // The caller of a named run may depend on its result, as a service does on its migration.
        if isDone || isScheduled && isRunningElsewhere { return nil }
        return "it is not done, and " + (isNextRunDue ? "the next run is due" : "the wait for the lock timed out")
    }
}
