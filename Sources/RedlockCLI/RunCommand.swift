import Redlock
import RedlockCommandSupport
import RedlockCore
import RedlockPlatform

/// `redlock run`: runs a command while the lock is held.
enum RunCommand {
    static let subcommand = Subcommand(
        "run", operands: "RESOURCE... -- COMMAND [ARGUMENT...]",
        summary: "runs a command while it holds the lock on RESOURCE", options: RunOptions.options,
        order: .optionsFirst,
        notes: RunOptions.notes,
        run: { await run(try RunOptions($0)) })

    /// The environment variable with the name of the resource. Several have a line each.
    private static let resourceVariable = "REDLOCK_RESOURCE"
    /// The environment variable with the number of the permit, with `--permits`.
    private static let permitVariable = "REDLOCK_PERMIT"

    @MainThread
    private static func run(_ options: RunOptions) async -> Int32 {
        let log = EventLog(format: options.format, isEndless: options.isForever)
        let redlock: Redlock
        do {
            redlock = try log.client(of: options.nodes, configuration: options.configuration)
        } catch let error as RedlockError {
            log.failure(
                error.message, code: error.code.rawValue, hint: log.hint(for: error.code))
            return error.code == .invalidArgument ? ExitCode.usage : ExitCode.system
        } catch {
            log.failure("\(error)", code: RedlockError.Code.system.rawValue)
            return ExitCode.system
        }

        let parent = HeldLocks.inherited.holder(of: options.keys, on: redlock.databases)
        let jobs = Jobs(options.job, log: log)
        // Until the command starts, a signal ends the wait, even between two leases.
        let running = MainThread.start {
            options.isForever
                ? await runForever(jobs, options: options, redlock: redlock, log: log)
                : await run(jobs, options: options, redlock: redlock, log: log)
        }
        MainLoop.shared.handleSignals { signal in
            if !jobs.handle(signal) { running.cancel() }
        }
        let outcome: Outcome
        do { outcome = try await running.value } catch { outcome = .notStarted(error) }
        await redlock.shutdown()
        return exitCode(outcome, job: jobs.current, log: log, options: options, heldByParent: parent)
    }

    enum Outcome {
        /// The command ran to its end under the lock.
        case done(Job.Outcome)
        /// The lock was lost, or the nodes do not remember that the command is done.
        case lost(RedlockError, Job.Outcome)
        case notStarted(any Error)
        /// The run is another machine's, or it is too late for it.
        case skipped(exitCode: Int32)
    }

    /// Acquires the lock and runs the command. If the lease expires right before the start, it is acquired again,
    /// until the same deadline.
    @MainThread
    static func run(
        _ jobs: Jobs, options: RunOptions, redlock: Redlock, log: EventLog
    ) async -> Outcome {
        log.beginWait(
            for: options.resource, on: redlock,
            heldByParent: HeldLocks.inherited.holder(of: options.keys, on: redlock.databases))
        do {
            if let once = options.once {
                return try await runOnce(jobs, once: once, options: options, redlock: redlock, log: log)
            }
            let deadline = redlock.deadline(after: options.wait)
            while true {
                let lease = try await redlock.acquire(
                    options.resource, options.kind, ttl: options.ttl, until: deadline, renewal: .scoped)
                if let outcome = await run(jobs.current, under: lease, options: options, redlock: redlock, log: log) {
                    return outcome
                }
                try await redlock.giveUp(lease, until: deadline)
            }
        } catch {
            return .notStarted(await redlock.namingHolder(in: error))
        }
    }

    /// Runs the command under the lease; nil if the lease expired before the start.
    @MainThread
    private static func run(
        _ job: Job, under lease: Lease, options: RunOptions, redlock: Redlock, log: EventLog
    ) async -> Outcome? {
        do {
            let outcome = try await execute(job, under: lease, options: options, redlock: redlock)
            return await finish(lease, after: job, outcome: outcome, options: options, log: log)
        } catch is Job.LeaseExpired {
            return nil
        } catch {
            await lease.release()
            return .notStarted(error)
        }
    }

    /// Runs the command, and ends it if the lease is lost.
    ///
    /// - Parameter variables: For its environment, as `NAME=value`.
    /// - Throws: The same as ``Job/run(environment:validity:)``.
    @MainThread
    static func execute(
        _ job: Job, under lease: Lease, adding variables: [String] = [], options: RunOptions, redlock: Redlock
    ) async throws -> Job.Outcome {
        let watch = MainThread.start {
            if let loss = await lease.waitForLoss() { job.endBecauseLost(loss.description) }
        }
        let renewals = MainThread.start {
            await job.log.watchRenewals(ttl: options.ttl, maximumHold: options.configuration.maximumHold)
        }
        defer { for task in [watch, renewals] { task.cancel() } }
        var variables = variables
        if let permit = lease.permit { variables.append("\(permitVariable)=\(permit)") }
        if let token = lease.fencingTokenIfAny { variables.append("\(Job.fencingVariable)=\(token)") }
        var environment = variables.map { [UInt8]($0.utf8) }
        let names = options.resource.all.map(\.bytes).joined(separator: [UInt8(ascii: "\n")])
        environment.append([UInt8]("\(resourceVariable)=".utf8) + names)
        environment.append(HeldLocks.inherited.adding(options.keys, on: redlock.databases).variable)
        var outcome = try await job.run(environment: environment, validity: { lease.isValid ? lease.remaining : .zero })
        outcome.stoppedInTime = lease.loss != nil && lease.wasExclusive(until: .now)
        return outcome
    }

    /// Releases the lease after the command has run.
    @MainThread
    private static func finish(
        _ lease: Lease, after job: Job, outcome: Job.Outcome, options: RunOptions, log: EventLog
    ) async -> Outcome {
        // Only the release depends on this, so it need not come at the start of the command.
        lease.beginWork(options.kind)
        let code = outcome.termination != nil ? ExitCode.lost : outcome.exitCode
        let watch = options.minimumHold != nil ? watchRelease(job, exitCode: code, log: log) : nil
        defer { watch?.cancel() }
        do {
            try await lease.releaseAfterWork()
        } catch {
            return .lost(error, outcome)
        }
        if lease.isMinimumHoldLost {
            log.warning(
                "too few nodes confirmed the hold for --at-least: another process may get it earlier",
                event: RedlockError.Code.notRecorded.rawValue)
        }
        guard outcome.termination != nil else { return .done(outcome) }
        return .lost(lossWhileStopped(of: lease.resource), outcome)
    }

    /// Why a command was ended although the client had not noted a loss yet.
    static func lossWhileStopped(of resource: Resource) -> RedlockError {
        RedlockError(.lost, "the lease expired, or nearly did, while the command was suspended", resource: resource)
    }

    /// Prints a line if the nodes take long to store a minimum hold or a run's result, and ends the program if it is asked to end.
    @MainThread
    static func watchRelease(_ job: Job, exitCode: Int32, log: EventLog) -> Task<
        Void, any Error
    > {
        MainThread.start {
            for round in 0... {
                await MainThread.sleep(until: .now + EventLog.noticeDelay)
                try Task.checkCancellation()
                if job.isAskedToEnd { break }
                guard round == 0 else { continue }
                log.warning(
                    "the command has ended; waiting for the nodes to record that",
                    event: "waiting")
            }
            log.failure(
                "the command has ended, but too few nodes have recorded that: another process may run it again",
                code: RedlockError.Code.notRecorded.rawValue)
            Ending.end(exitCode)
        }
    }
}

// MARK: - Exit codes

extension RunCommand {
    @MainThread
    private static func exitCode(
        _ outcome: Outcome, job: Job, log: EventLog, options: RunOptions, heldByParent parent: HeldLocks.Holder?
    ) -> Int32 {
        switch outcome {
        case .done(let outcome):
            // An outer `redlock run` takes the exit code 0 for its run's success.
            let isScheduled = options.once != nil || environmentVariable(runVariable) != nil
            guard isScheduled, outcome.exitCode == 0, let signal = outcome.interruption else {
                return outcome.exitCode
            }
            let advice =
                options.job.trustsExitCode ? "" : "; if the command always finishes its work, use --trust-exit-code"
            log.failure(
                "'\(options.resource)' is not done: the command exited with 0, but signal \(signal) had asked it to end",
                code: "interrupted",
                hint: options.once == nil
                    ? ""
                    : "the next process that asks for the run runs it again" + advice
            )
            return ExitCode.signal(signal)
        case .skipped(let exitCode): return exitCode
        case .lost(let error, let outcome):
            log.failure(
                error.description, code: error.code.rawValue,
                hint: error.code == .lost ? hint(for: outcome) : "")
            return ExitCode.lost
        case .notStarted(let error as Job.StartError):
            log.failure(error.description, code: "commandNotStarted")
            return error.exitCode
        case .notStarted(let error):
            if let signal = job.signalBeforeStart { Ending.end(by: signal) }
            guard let error = error as? RedlockError else {
                log.failure("\(error)", code: "failed")
                return ExitCode.system
            }
            // With `--conflict-exit-code 0` a conflict is no failure, so cron must not send a mail about it.
            if error.code == .heldByAnother, options.conflictExitCode == 0, log.format == .quiet { return 0 }
            let hint = error.code == .heldByAnother ? parent.map(\.hint) : nil
            log.failure(
                error.description, code: error.code.rawValue,
                hint: hint ?? log.hint(for: error.code))
            switch error.code {
            case .heldByAnother: return options.conflictExitCode
            case .unavailable, .expired, .accessDenied: return ExitCode.unavailable
            case .invalidArgument: return ExitCode.usage
            case .attemptsExhausted: return ExitCode.attemptsExhausted
            default: return ExitCode.system
            }
        }
    }

    private static func hint(for outcome: Job.Outcome) -> String {
        guard !outcome.stoppedInTime || outcome.termination?.notPermitted == .restOfGroup else {
            return "the command ended before the lock expired; its work may be unfinished"
        }
        let after = "it may have run beside another holder"
        guard let termination = outcome.termination else { return "the command had ended by itself; \(after)" }
        switch termination.notPermitted {
        case .nobody:
            return "the command was ended; \(after)"
        case .command:
            let tenths = Int(((ContinuousClock.now - termination.start) / .milliseconds(100)).rounded())
            return
                "the command could not be ended; it ended by itself \(tenths / 10).\(tenths % 10) s after that, with exit code "
                + "\(outcome.exitCode); \(after)"
        case .restOfGroup:
            return "the command was ended, but not all of its descendants; \(after)"
        }
    }
}
