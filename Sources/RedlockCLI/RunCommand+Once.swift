import Redlock
import RedlockAdmin
import RedlockIO
import RedlockJobs
import RedlockPlatform

// `redlock run` with `--schedule`, `--every` or `--once`. A scheduled run that fails is retried for as long as `--wait` lasts.
// A named run gets one attempt, because its caller waits for the result.

extension RunCommand {
    /// The environment variables with the name of the run and the number of the attempt.
    static let runVariable = "REDLOCK_RUN"
    private static let attemptVariable = "REDLOCK_ATTEMPT"
    /// Even `--nonblock` waits this long, because the holder may be a process that only reads the job's record, or has yet to store
    /// which run it has.
    private static let shortestWait = Duration.seconds(1)
    /// How often in one wait a named run looks whether it is under way elsewhere. One look may fall into an outage, or between two attempts.
    private static let looksPerWait = 3
    private static let pauseAfterLook = Duration.milliseconds(100)

    @MainThread
    static func runOnce(_ jobs: Jobs, once: OnceOptions, options: RunOptions, redlock: Redlock, log: EventLog)
        async throws -> Outcome
    {
        var request = try JobRequest(
            options.resource, run: once.run, of: once.timetable, ttl: options.ttl, memory: once.memory,
            isRerun: once.isRerun,
            policy: once.policy, configuration: redlock.configuration)
        if let warning = once.lateStartWarning { log.warning(warning, event: "lateStart") }
        let retriesEnd = ContinuousClock.now + options.wait
        do {
            while true {
                switch try await begin(
                    &request, within: retriesEnd - .now, once: once, options: options, redlock: redlock, log: log)
                {
                case .begun(let attempt, let holder):
                    let obstacle = once.obstacleToRetry
                    let outcome = try await work(
                        jobs.current, on: attempt, as: holder, options: options, redlock: redlock, log: log)
                    guard once.timetable != nil, !once.isRerun, outcome.isWorthRetrying, !jobs.shouldExit else {
                        return outcome
                    }
                    func giveUp(_ reason: String) -> Outcome {
                        log.warning("giving up run '\(attempt.run.name)': \(reason)", event: "givesUp")
                        return outcome
                    }
                    guard let pause = request.pause(after: attempt, at: WallClock.microseconds / 1_000) else {
                        return giveUp("no attempt is left before the next run")
                    }
                    if let obstacle { return giveUp(obstacle) }
                    guard .now + pause < retriesEnd else { return giveUp("no retry is due within --wait") }
                    jobs.prepareNextRun()
                case .declined(let reason):
                    try report(reason, for: request.run, of: options.resource, once: once, log: log)
                    return .skipped(exitCode: once.succeedsIfSkipped ? 0 : ExitCode.alreadyDone)
                }
            }
        } catch let error as RedlockError where error.code == .heldByAnother && !once.isRerun {
            let status = try await redlock.jobStatus(of: options.resource)
            let isDone = status?.lastSuccess?.run == request.run.name
            // The caller of a named run may depend on its result, as a service does on its migration.
            let isLeftToOthers = once.timetable != nil && status?.running?.run == request.run.name
            guard isDone || isLeftToOthers else {
                let reason =
                    request.timeUntilNextRun == .zero ? "the next run is due" : "the wait for the lock has ended"
                log.warning(
                    "giving up run '\(request.run.name.printable)': it is not done, and \(reason)", event: "givesUp")
                throw error
            }
            guard once.succeedsIfSkipped else { throw error }
            log.leftToOthers(request.run, of: options.resource, isDone: isDone)
            return .skipped(exitCode: 0)
        }
    }

    /// Waits for the lock, and begins an attempt if one is due. A scheduled run stops waiting when the next one is due, because that has a
    /// process of its own. Without an explicit wait, the wait of a named run begins again whenever another process is seen to work on it.
    @MainThread
    private static func begin(
        _ request: inout JobRequest, within wait: Duration, once: OnceOptions, options: RunOptions, redlock: Redlock,
        log: EventLog
    ) async throws -> RunStart<Lease> {
        let isHeldByParent = HeldLocks.inherited.holder(of: options.keys, on: redlock.databases) != nil
        guard once.awaitsOtherAttempts, !isHeldByParent else {
            let wait = max(min(wait, request.timeUntilNextRun ?? wait), shortestWait)
            return try await redlock.beginRun(&request, kind: .exclusive, until: redlock.deadline(after: wait))
        }
        var end = ContinuousClock.now + wait
        var noticeTime: ContinuousClock.Instant? = end
        while true {
            do {
                return try await redlock.beginRun(
                    &request, kind: .exclusive, until: redlock.deadline(after: wait / looksPerWait))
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
                // Some refusals come at once.
                await MainThread.sleep(until: .now + pauseAfterLook)
            }
        }
    }

    /// Says why no attempt begins. Throws if none is left.
    private static func report(
        _ reason: RunRequest.Reason, for run: ScheduledRun, of job: Resource, once: OnceOptions, log: EventLog
    ) throws {
        switch reason {
        case .gaveUp(let last): throw RedlockError(attemptsExhaustedBy: last, of: job, rerunOption: "--rerun")
        case .done(let success):
            log.leftToOthers(run, of: job, isDone: true, isUnexpected: once.looksManual(after: success))
        default: log.warning("run \(run) is skipped: --starting-deadline has passed", event: "tooLate")
        }
    }

    /// Runs the command for an attempt that has begun, stores its outcome, and releases the lock.
    @MainThread
    private static func work(
        _ job: Job, on attempt: RunAttempt, as holder: JobHolder<Lease>, options: RunOptions, redlock: Redlock,
        log: EventLog
    ) async throws -> Outcome {
        let variables = ["\(runVariable)=\(attempt.run.name)", "\(attemptVariable)=\(attempt.number)"]
        let end: Job.Outcome
        do {
            end = try await execute(job, under: holder.lease, adding: variables, options: options, redlock: redlock)
        } catch let error as Job.StartError {
            try await holder.finish(.failed(reason: error.description, exitCode: error.exitCode))
            throw error
        } catch {
            try await holder.finish(.interrupted)
            guard error is Job.LeaseExpired else { throw error }
            throw RedlockError(.expired, "the lease ended before the command could start", resource: options.resource)
        }
        let loss =
            await holder.lease.lossOrLapse() ?? end.termination.map { _ in lossWhileStopped(of: options.resource) }
        let outcome = RunAttempt.Outcome(end, loss: loss)
        let watch =
            outcome == .succeeded ? watchRelease(job, exitCode: ExitCode.lost, log: log) : nil
        defer { watch?.cancel() }
        do { try await holder.finish(outcome) } catch { return .lost(error, end) }
        return loss.map { .lost($0, end) } ?? .done(end)
    }
}

extension RunCommand.Outcome {
    /// Whether the command has failed by itself. After a loss it must not start again, because an operator may have broken its lock.
    fileprivate var isWorthRetrying: Bool {
        guard case .done(let end) = self else { return false }
        return end.exitCode != 0 && end.interruption == nil && !end.wasEndedByUser
    }
}

extension RunAttempt.Outcome {
    fileprivate init(_ end: Job.Outcome, loss: RedlockError?) {
        if end.termination != nil, let loss {
            self = .failed(reason: loss.message, exitCode: ExitCode.lost)
        } else if end.interruption != nil {
            self = .interrupted
        } else {
            self = end.exitCode == 0 ? .succeeded : .failed(reason: "exit code \(end.exitCode)", exitCode: end.exitCode)
        }
    }
}
