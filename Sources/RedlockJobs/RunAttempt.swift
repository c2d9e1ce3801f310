/// One run of a job. All processes give it the same name.
package struct Run: Hashable, Sendable {
    /// The longest name, in bytes of UTF-8.
    package static let nameBytes = 128

    package let name: String
    /// When it is due, and when the next run supersedes it; nil without a schedule.
    package let times: DueTimes?

    package init(name: String, times: DueTimes? = nil) {
        self.name = name
        self.times = times
    }
}

/// One try of one process at a run. Times are milliseconds since 1970, by the clock of that process.
package struct RunAttempt: Hashable, Sendable {
    package enum Outcome: Hashable, Sendable {
        case succeeded
        case failed(reason: String, exitCode: Int32? = nil)
        /// It was asked to stop, as in a deploy. It may have stopped half-way, even if it reported success.
        case interrupted
    }

    package let run: Run
    /// Counted from 1, over all processes. An attempt that is interrupted does not use up its number.
    package let number: Int
    package let holder: Holder
    package let startedAt: Int64
    /// Nil while it runs.
    package var outcome: Outcome?
    /// Nil while it runs, and if its process has not recorded its end.
    package var endedAt: Int64?
    /// Whether the run has no attempt left if this one fails. It is only for reports: each process decides by its own policy.
    package var isLastAllowed = false

    /// The holder of a job's lock.
    package struct Holder: Hashable, Sendable {
        /// How its process names itself.
        package let name: String
        /// The first digits of its owner ID.
        package let lease: String

        package init(name: String, lease: String) {
            self.name = name
            self.lease = lease
        }
    }

    package func isSuccess(of run: Run) -> Bool { outcome == .succeeded && self.run.name == run.name }

    /// The attempt as it counts once its lease is over.
    package var afterLease: RunAttempt {
        var attempt = self
        attempt.outcome = outcome ?? .failed(reason: "the process died or lost the lock before recording an outcome")
        return attempt
    }
}
