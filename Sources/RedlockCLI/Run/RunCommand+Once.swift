import Redlock
import RedlockAdmin
import RedlockHost
import RedlockIO
import RedlockJobs
import RedlockPlatform

// `redlock run` with `--schedule`, `--every` or `--once`. The rules for giving up on a run are in RunDecisions.swift.

extension RunCommand {
    /// The environment variables with the name of the run and the number of the attempt.
    nonisolated static let runVariable = "REDLOCK_RUN"
    private static let attemptVariable = "REDLOCK_ATTEMPT"
    /// The minimum wait for a job's lock, even with `--nonblock`. Another process might be holding the lock just to
    /// check whether the run is done. This wait lets that process release the lock, or record which run it has started.
    private static let shortestWait = Duration.seconds(1)
    /// How often, during one wait for the lock, `--once` checks whether another process is working on the same run. If
    /// one is, the wait restarts. A single check could miss that process during an outage or between attempts.
    private static let looksPerWait = 3
    private static let delayAfterLook = Duration.milliseconds(100)

    func runOnce(_ once: OnceOptions) async throws -> Outcome {
        var request = try JobRequest(
            options.resource, run: once.run, of: once.timetable, ttl: options.ttl, retention: once.retention,
            isRerun: once.isRerun,
            policy: once.policy, configuration: redlock.configuration)
        if let warning = once.lateStartWarning { log.warning(warning, event: "lateStart") }
        let waitEnd = ContinuousClock.now + options.wait
        var lastFailure: Outcome?
        while true {
            let start: RunStart<Lease>
            do {
                start = try await begin(&request, within: waitEnd - .now, once: once)
            } catch let error as RedlockError {
                if error.code == .heldByAnother, !once.isRerun, await skipsAfterWait(request, once: once) {
                    return .skipped(exitCode: 0)
                }
                // If an earlier attempt failed, return that failure instead of this lock error. The lock error's exit
                // code would wrongly suggest that the child process never ran.
                guard let lastFailure else { throw error }
                if error.code != .heldByAnother { log.givingUp(request.run, reason: error.description) }
                return lastFailure
            }
            switch start {
            case .declined(let reason):
                try report(reason, for: request.run, once: once)
                return .skipped(exitCode: once.succeedsIfSkipped ? 0 : ExitCode.alreadyDone)
            case .begun(let attempt, let holder):
                let obstacle = options.descriptors.obstacleToRetry
                let outcome = try await work(on: attempt, as: holder)
                guard once.allowsRetries, runner.supervisor.startsAgain else { return outcome }
                let failure = FailedAttempt(
                    delay: request.delay(after: attempt, at: WallClock.microseconds / 1_000), waitLeft: waitEnd - .now,
                    obstacle: obstacle, hasSurvivors: runner.supervisor.hasSurvivors)
                if let reason = failure.reasonToGiveUp {
                    log.givingUp(request.run, reason: reason)
                    return outcome
                }
                if case .ran(let end, _?) = outcome { log.warning(end.lossHint, event: "startsAgain") }
                lastFailure = outcome
                runner.prepareNextRun()
            }
        }
    }

    /// Handles a timeout while another process holds the lock. Reports the state of the run, and returns true if the
    /// program should skip the run and exit with 0.
    private func skipsAfterWait(_ request: JobRequest, once: OnceOptions) async -> Bool {
        let status = try? await redlock.jobStatus(of: options.resource)
        let wait = ExpiredWait(
            isScheduled: once.timetable != nil, isDone: status?.lastSuccess?.run == request.run.name,
            isRunningElsewhere: status?.running?.run == request.run.name,
            isNextRunDue: request.timeUntilNextRun == .zero)
        if let reason = wait.reasonToGiveUp {
            log.givingUp(request.run, reason: reason)
            return false
        }
        if once.succeedsIfSkipped { log.leftToOthers(request.run, of: options.resource, isDone: wait.isDone) }
        return once.succeedsIfSkipped
    }

    /// Waits for the lock, and begins an attempt if one is due.
    ///
    /// - With a schedule, the wait ends when the next run is due, because the scheduler then starts a new process.
    /// - With `--once`, the wait is extended while another process works on the same run, unless the user passed
    ///   `--wait` or `--nonblock`.
    private func begin(_ request: inout JobRequest, within wait: Duration, once: OnceOptions) async throws -> RunStart<
        Lease
    > {
        guard once.awaitsOtherAttempts, parent == nil else {
            let wait = max(min(wait, request.timeUntilNextRun ?? wait), Self.shortestWait)
            return try await redlock.beginRun(&request, kind: .exclusive, until: redlock.deadline(after: wait))
        }
        var end = ContinuousClock.now + wait
        var noticeTime: ContinuousClock.Instant? = end
        while true {
            do {
                return try await redlock.beginRun(
                    &request, kind: .exclusive, until: redlock.deadline(after: wait / Self.looksPerWait))
            } catch let error as RedlockError where [.heldByAnother, .unavailable, .expired].contains(error.code) {
                if let running = try? await redlock.jobStatus(of: options.resource)?.running,
                    running.run == request.run.name
                {
                    end = .now + wait
                    if let time = noticeTime, time <= .now {
                        noticeTime = nil
                        log.warning("waiting for '\(options.resource)': \(running)", event: "waiting")
                    }
                }
                guard .now < end else { throw error }
                // Sleep to avoid a busy loop, because some refusals are returned immediately.
                await MainThread.sleep(until: .now + Self.delayAfterLook)
            }
        }
    }

    /// Prints why no attempt is started. Throws instead if the run has no attempts left.
    private func report(_ reason: RunRequest.Reason, for run: ScheduledRun, once: OnceOptions) throws {
        switch reason {
        case .gaveUp(let last):
            throw RedlockError(attemptsExhaustedBy: last, of: options.resource, rerunOption: "--rerun")
        case .done(let success):
            log.leftToOthers(run, of: options.resource, isDone: true, isUnexpected: once.looksManual(after: success))
        default: log.warning("run \(run) was skipped: --starting-deadline has passed", event: "tooLate")
        }
    }

    /// Runs the child process for an attempt that has begun, stores its outcome, and releases the lock.
    private func work(on attempt: RunAttempt, as holder: JobHolder<Lease>) async throws -> Outcome {
        let variables = ["\(Self.runVariable)=\(attempt.run.name)", "\(Self.attemptVariable)=\(attempt.number)"]
        let end: ChildRunner.End
        do {
            end = try await execute(under: holder.lease, adding: variables)
        } catch let error as ChildProcess.SpawnError {
            try await holder.finish(.failed(reason: error.description, exitCode: error.exitCode))
            throw error
        } catch {
            try await holder.finish(.interrupted)
            guard error is ChildRunner.LeaseExpired else { throw error }
            throw RedlockError(.expired, "the lease ended before the command could start", resource: options.resource)
        }
        let loss = await holder.lease.lossOrLapse()
        let watch = end.verdict == .succeeded ? watchRelease(exit: .code(ExitCode.lost)) : nil
        defer { watch?.cancel() }
        do {
            try await holder.finish(end.verdict.outcome(lossReason: loss?.message ?? ""))
            return .ran(end, loss)
        } catch {
            return .ran(end, error)
        }
    }
}
