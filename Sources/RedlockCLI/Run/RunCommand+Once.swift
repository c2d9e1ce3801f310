import Redlock
import RedlockAdmin
import RedlockCore
import RedlockHost
import RedlockIO
import RedlockJobs
import RedlockPlatform

// `redlock run` with `--schedule`, `--every` or `--once`. `RunRequest.nextStep` decides when to give up on a run.

extension RunCommand {
    /// The environment variables with the name of the run and the number of the attempt.
    nonisolated static let runVariable = "REDLOCK_RUN"
    static let attemptVariable = "REDLOCK_ATTEMPT"

    /// The end of one attempt, or of one wait for the lock.
    private struct Turn {
        let result: Result<Outcome, RedlockError>
        /// Nil if this process has nothing more to do.
        var setback: RunRequest.Setback?
    }

    func runOnce(_ once: OnceOptions) async throws -> Outcome {
        var request = try JobRequest(
            options.resource, run: once.run, of: once.timetable, ttl: options.ttl, retention: once.retention,
            isRerun: once.isRerun, policy: once.policy, configuration: redlock.configuration)
        // Do not wait without a limit for an outer `redlock run`, because that waits for this process.
        request.rules.retryMode = once.retryMode(awaitsOtherAttempts: parent == nil)
        if let warning = once.lateStartWarning { log.warning(warning, event: "lateStart") }
        // After a failed attempt, return that failure instead of a later lock error. The lock error's exit code would
        // wrongly suggest that the child process never ran.
        var lastAttempt: Outcome?
        while true {
            let turn = try await takeTurn(&request, once: once)
            if case .success(let outcome) = turn.result { lastAttempt = outcome }
            switch turn.setback.map({ request.rules.nextStep(after: $0, at: WallClock.microseconds / 1_000) }) {
            case .retry:
                if case .success(.ran(let end, _?)) = turn.result { log.warning(end.lossHint, event: "startsAgain") }
                runner.prepareNextRun()
                continue
            case .skip where once.succeedsIfSkipped:
                log.leftToOthers(request.run, of: options.resource, isDone: false)
                return .skipped(exitCode: 0)
            case .giveUp(let reason?): log.givingUp(request.run, reason: reason)
            default: break
            }
            guard let lastAttempt else { return try turn.result.get() }
            if case .failure(let error) = turn.result { log.warning(error.description, event: "givesUp") }
            return lastAttempt
        }
    }

    /// Waits for the lock, and makes an attempt if one is due.
    private func takeTurn(_ request: inout JobRequest, once: OnceOptions) async throws -> Turn {
        let start: RunStart<Lease>
        do {
            let wait = max(options.wait, Duration(RunRequest.shortestWait))
            start = try await redlock.beginRun(&request, waitingUpTo: wait)
        } catch let error as RedlockError {
            guard [.heldByAnother, .unavailable, .expired].contains(error.code), !request.hasWrongClock else {
                return Turn(result: .failure(error))
            }
            let status = try? await redlock.jobStatus(of: options.resource)
            let running = status?.running.flatMap { $0.run == request.run.name ? $0 : nil }
            if let running, running.age > options.wait, request.rules.retryMode == .whileRunningElsewhere {
                log.waiting(for: options.resource, behind: running)
            }
            return Turn(result: .failure(error), setback: .notAcquired(running: running?.number))
        }
        switch start {
        case .declined(let reason):
            try report(reason, for: request.run, once: once)
            return Turn(result: .success(.skipped(exitCode: once.succeedsIfSkipped ? 0 : ExitCode.alreadyDone)))
        case .begun(let attempt, let holder):
            let descriptors = options.descriptors.obstacleToRetry
            let outcome = try await work(on: attempt, as: holder)
            let obstacle =
                runner.supervisor.hasSurvivors ? "processes of the failed attempt are still running" : descriptors
            let setback = RunRequest.Setback.failed(attempt, obstacle: obstacle)
            return Turn(result: .success(outcome), setback: runner.supervisor.startsAgain ? setback : nil)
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
            try await holder.finish(
                .failed(
                    reason: "the command could not be started: \(describeError(error.number))", exitCode: error.exitCode
                ),
                errorText: error.description)
            throw error
        } catch {
            try await holder.finish(.interrupted)
            throw error
        }
        let loss = await holder.lease.lossOrLapse()
        let votes = Locked<[NodeVote]>([])
        let watch = end.verdict == .succeeded ? watchRelease(exit: .code(ExitCode.lost), votes: votes) : nil
        defer { watch?.cancel() }
        do {
            try await holder.finish(end.verdict.outcome(lossReason: loss?.message ?? "")) { latest in
                votes.withLock { $0 = latest }
            }
            return .ran(end, loss)
        } catch {
            return .ran(end, error)
        }
    }
}
