import Redlock
import RedlockAdmin
import RedlockJobs

// `redlock run` with `--schedule`, `--every` or `--once`. Each start makes at most one attempt at its run.

extension RunCommand {
    /// The environment variables with the name of the run and the number of the attempt.
    static let runVariable = "REDLOCK_RUN"
    private static let attemptVariable = "REDLOCK_ATTEMPT"
    /// Even `--nonblock` waits this long, because the holder may be a process that only reads the job's record, or has yet to store
    /// which run it has.
    private static let shortestWait = Duration.seconds(1)

    @MainThread
    static func runOnce(_ job: Job, once: OnceOptions, options: RunOptions, redlock: Redlock, log: EventLog)
        async throws -> Outcome
    {
        var request = try JobRequest(
            options.resource, run: once.run, of: once.timetable, ttl: options.ttl, memory: once.memory,
            policy: once.policy, configuration: redlock.configuration)
        if let warning = once.lateStartWarning { log.warning(warning, event: "lateStart") }
        let deadline = redlock.deadline(after: max(options.wait, shortestWait))
        let skipped = Outcome.skipped(exitCode: once.succeedsIfSkipped ? 0 : ExitCode.alreadyDone)
        do {
            switch try await redlock.beginRun(&request, kind: .exclusive, until: deadline) {
            case .begun(let attempt, let holder):
                return try await work(job, on: attempt, as: holder, options: options, redlock: redlock, log: log)
            case .declined(.gaveUp(let last)): throw RedlockError(attemptsExhaustedBy: last, of: options.resource)
            case .declined(.done): log.leftToOthers(request.run, of: options.resource, isDone: true)
            case .declined:
                log.warning(
                    "run \(request.run) is skipped: --starting-deadline has passed", event: "tooLate"
                )
            }
        } catch let error as RedlockError where error.code == .heldByAnother && once.succeedsIfSkipped {
            let status = try await redlock.jobStatus(of: options.resource)
            let isDone = status?.lastSuccess?.run == request.run.name
            guard isDone || status?.running?.run == request.run.name else { throw error }
            log.leftToOthers(request.run, of: options.resource, isDone: isDone)
        }
        return skipped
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
            outcome == .succeeded ? watchRelease(job, upTo: options.ttl, exitCode: ExitCode.lost, log: log) : nil
        defer { watch?.cancel() }
        do { try await holder.finish(outcome) } catch { return .lost(error, end) }
        return loss.map { .lost($0, end) } ?? .done(end)
    }
}

extension RunAttempt.Outcome {
    fileprivate init(_ end: Job.Outcome, loss: RedlockError?) {
        if end.termination != nil, let loss {
            self = .failed(reason: EventLog.withOptionNames(loss.message), exitCode: ExitCode.lost)
        } else if end.interruption != nil {
            self = .interrupted
        } else {
            self = end.exitCode == 0 ? .succeeded : .failed(reason: "exit code \(end.exitCode)", exitCode: end.exitCode)
        }
    }
}
