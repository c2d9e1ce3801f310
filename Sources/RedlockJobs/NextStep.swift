package import RedlockCore

// Decides how long a process waits for a job's lock, and whether it retries, skips or gives up after a setback.
//
// The rule: *the caller's wait bounds each wait for the lock, and nothing else.* The number of attempts and the next
// due time bound the retries. The delay between attempts comes from the job's record, because all processes share it.

extension RunRequest {
    /// Which setbacks a process retries.
    package enum RetryMode: Sendable {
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
        /// End without a success. The reason is nil if the failure or the lock's error says enough.
        case giveUp(reason: String?)
    }

    /// The number of parts of a wait with ``RetryMode/whileRunningElsewhere``. After each part, the process checks for
    /// another one's attempt. A single check could miss that during an outage, or between two attempts.
    static let checksPerWait: Int64 = 3
    /// The shortest wait for a job's lock that lets another process finish checking whether the run is done.
    package static let shortestWait = Nanoseconds.seconds(1)

    /// Returns the length of the next wait for the lock.
    package func lockWait(upTo wait: Nanoseconds, at now: Int64) -> Nanoseconds {
        switch retryMode {
        case .oneAttempt, .endless: wait
        case .whileRunningElsewhere: wait / Self.checksPerWait
        case .untilNextRun: min(wait, max(Nanoseconds(clampingMilliseconds: nextDueTime - now), Self.shortestWait))
        }
    }

    package mutating func nextStep(after setback: Setback, at now: Int64) -> Step {
        switch (retryMode, setback) {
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
        case (.untilNextRun, .notAcquired(let running?)) where running > lastFailedAttempt:
            // Only a later attempt counts: this process's own still looks in progress if its failure was not stored.
            return .skip
        case (.whileRunningElsewhere, .notAcquired(let running)):
            checksWithoutAttempt = running != nil ? 0 : checksWithoutAttempt + 1
            return checksWithoutAttempt < Self.checksPerWait ? .retry() : .giveUp(reason: nil)
        case (.untilNextRun, .notAcquired):
            return .giveUp(reason: now < nextDueTime ? "the lock could not be acquired in time" : "the next run is due")
        case (.oneAttempt, _), (.whileRunningElsewhere, .failed):
            return .giveUp(reason: nil)
        }
    }

    private var nextDueTime: Int64 { run.times?.next ?? .max }
}
