/// One run of a job. All processes identify the run by the same name.
package struct Run: Hashable, Sendable {
    /// The maximum length of a run's name, in bytes of UTF-8.
    package static let nameBytes = 128

    package let name: String
    /// The due times of this run and of the next run; nil if the job has no schedule.
    package let times: DueTimes?
    /// The seconds by which the schedule's time zone is ahead of UTC at the due time; nil if the schedule has no zone,
    /// and in older records.
    package let utcOffset: Int64?

    package init(name: String, times: DueTimes? = nil, utcOffset: Int64? = nil) {
        self.name = name
        self.times = times
        self.utcOffset = utcOffset
    }
}

/// One attempt by one process to complete a run. Times are milliseconds since 1970, by the clock of that process.
package struct RunAttempt: Hashable, Sendable {
    package enum Outcome: Hashable, Sendable {
        case succeeded
        case failed(reason: String, exitCode: Int32? = nil)
        /// The work was asked to stop, for example during a deploy. It may be incomplete, even if it reported success.
        case interrupted
    }

    package let run: Run
    /// The attempt's number, counted from 1 across all processes. After an interrupted attempt, the next attempt reuses
    /// the number.
    package let number: Int
    package let holder: Holder
    package let startedAt: Int64
    /// The result of the attempt; nil while the attempt is running.
    package var outcome: Outcome?
    /// The end time, in milliseconds since 1970; nil if the attempt is still running, or its end was never recorded.
    package var endedAt: Int64?
    /// Whether this is the last attempt that the retry policy allows. Used only to display the job's status. To decide
    /// on a retry, each process applies its own maximum number of attempts.
    package var isLastAllowed = false

    /// The holder of a job's lock.
    package struct Holder: Hashable, Sendable {
        /// The label that identifies the holder's process.
        package let name: String
        /// The first digits of the lease's owner ID.
        package let lease: String

        package init(name: String, lease: String) {
            self.name = name
            self.lease = lease
        }
    }

    package func isSuccess(of run: Run) -> Bool { outcome == .succeeded && self.run.name == run.name }

    /// The reason that is stored for an attempt whose lease ended before it recorded an outcome.
    package static let unknownOutcome = "outcome unknown: the process died, or could not record whether it succeeded"

    /// The attempt as seen after its lease has ended: an attempt without a recorded outcome is treated as failed.
    package var afterLease: RunAttempt {
        var attempt = self
        attempt.outcome = outcome ?? .failed(reason: Self.unknownOutcome)
        return attempt
    }
}
