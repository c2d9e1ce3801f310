package import RedlockCore

// Decides how long a process waits for a job's lock, and whether it retries, skips or gives up after a setback.
//
// The rule: *the caller's wait bounds each wait for the lock, and nothing else.* The number of attempts and the next
// due time bound the retries. The delay between attempts comes from the job's record, because all processes share it.

extension RunRequest {
    /// For how long a process stays with a run.
    package enum Patience: Sendable {
        /// One wait for the lock and one attempt, because the caller needs the result.
        case oneAttempt
        /// One attempt, but the wait goes on while another process works on the same run.
        case whileRunningElsewhere
        /// A scheduler has started this process for one run, and will start another process for the next run.
        case untilNextRun
        /// This process is the scheduler.
        case endless
    }

    package enum Setback: Sendable {
        /// This process's attempt has not succeeded. `obstacle` is a reason why the process cannot make another.
        case failed(RunAttempt, obstacle: String? = nil)
        /// The wait for the lock has ended, because of another holder or an outage. `running` is the number of the
        /// attempt at this run that the job's record shows as in progress, if any.
        case notAcquired(running: Int? = nil)
    }

    package enum Step: Hashable, Sendable {
        /// Ask for the lock again, after this many milliseconds.
        case retry(after: Int64 = 0)
        /// Leave the run to the process that is working on it.
        case skip
        /// End without a success. The reason is nil if no retry was expected.
        case giveUp(reason: String?)
    }

    /// The number of parts of a wait with ``Patience/whileRunningElsewhere``. After each part, the process looks for
    /// another one's attempt. A single look could miss that during an outage, or between two attempts.
    static let looksPerWait: Int64 = 3
    /// The shortest wait for a job's lock that lets another process finish checking whether the run is done.
    package static let shortestWait = Nanoseconds.seconds(1)

    /// Returns the length of the next wait for the lock.
    package func lockWait(upTo wait: Nanoseconds, at now: Int64) -> Nanoseconds {
        switch patience {
        case .oneAttempt, .endless: wait
        case .whileRunningElsewhere: wait / Self.looksPerWait
        case .untilNextRun: min(wait, max(Nanoseconds(clampingMilliseconds: nextDueTime - now), Self.shortestWait))
        }
    }

    package mutating func nextStep(after setback: Setback, at now: Int64) -> Step {
        switch (patience, setback) {
        case (.endless, .failed):
            return .retry()
        case (.endless, .notAcquired):
            return .retry(after: retryDelay)
        case (.untilNextRun, .failed(let attempt, let obstacle)):
            lastFailedAttempt = attempt.number
            guard attempt.number < attempts, now + delay(after: attempt) < nextDueTime else {
                return .giveUp(reason: "no attempts left before the next run")
            }
            return obstacle.map(Step.giveUp) ?? .retry()
        case (_, .failed):
            return .giveUp(reason: nil)
        case (.untilNextRun, .notAcquired(let running?)) where running > lastFailedAttempt:
            // This process's own attempt still looks in progress if the nodes could not store its failure.
            return .skip
        case (.whileRunningElsewhere, .notAcquired(let running)):
            fruitlessLooks = running != nil ? 0 : fruitlessLooks + 1
            return fruitlessLooks < Self.looksPerWait ? .retry() : .giveUp(reason: Self.timedOut)
        case (_, .notAcquired):
            return .giveUp(reason: now < nextDueTime ? Self.timedOut : "it is not done, and the next run is due")
        }
    }

    private static let timedOut = "it is not done, and the wait for the lock has ended"
    private var nextDueTime: Int64 { run.times?.next ?? .max }
}
