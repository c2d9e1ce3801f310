import Redlock
import RedlockCommandSupport
import RedlockCore
import RedlockHost
import RedlockPlatform

/// `redlock run`: runs a command while the lock is held.
@MainThread
struct RunCommand {
    nonisolated static let subcommand = Subcommand(
        "run", operands: "RESOURCE... -- COMMAND [ARGUMENT...]",
        summary: "runs a command while holding the lock on RESOURCE", options: RunOptions.options,
        order: .optionsFirst,
        notes: RunOptions.notes,
        run: { await run(try RunOptions($0)) })

    enum Outcome {
        /// The child process ran. The error is non-nil if the lock was lost or the nodes did not record the success.
        case ran(ChildRunner.End, RedlockError?)
        case notStarted(any Error)
        /// No child process was started. The run is already done, is in progress in another process, or has missed its
        /// starting deadline.
        case skipped(exitCode: Int32)
    }

    /// The environment variable with the resource name. Multiple names are separated by newlines.
    private static let resourceVariable = "REDLOCK_RESOURCE"
    /// The environment variable with the permit number. Set only with `--permits`.
    static let permitVariable = "REDLOCK_PERMIT"

    let options: RunOptions
    let redlock: Redlock
    let log: EventLog
    let runner: ChildRunner

    /// The outer `redlock run` that holds the same lock, if any.
    var parent: HeldLocks.Holder? { HeldLocks.inherited.holder(of: options.keys, on: redlock.databases) }

    private static func run(_ options: RunOptions) async -> Int32 {
        let log = EventLog(format: options.format, isEndless: options.rules.isLeader)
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

        let command = RunCommand(options: options, redlock: redlock, log: log, runner: ChildRunner(options, log: log))
        let running = MainThread.start { try await command.run() }
        command.runner.endWait = running.cancel
        MainLoop.shared.handleSignals { command.runner.receive($0) }
        let outcome: Outcome
        do { outcome = try await running.value } catch { outcome = .notStarted(await redlock.namingHolder(in: error)) }
        await redlock.shutdown()
        Ending.end(command.report(outcome))
    }

    private func run() async throws -> Outcome {
        while true {
            log.beginWait(for: options.resource, on: redlock, heldByParent: parent)
            if let once = options.once { return try await runOnce(once) }
            let outcome = try await runUnderLock()
            guard options.rules.isLeader, runner.supervisor.startsAgain, case .ran(_, let loss?) = outcome else {
                return outcome
            }
            guard !options.descriptors.hasSpentInput else {
                log.warning(
                    "not starting the command again: its input cannot be read twice. Move the redirection into COMMAND",
                    event: "givesUp")
                return outcome
            }
            log.warning("\(loss); the command will restart once the lock is reacquired", event: "startsAgain")
            runner.prepareNextRun()
        }
    }

    /// Acquires the lock, runs the child process, and releases the lock. If the lease expires before the child starts,
    /// acquires the lock again within the original deadline.
    private func runUnderLock() async throws -> Outcome {
        try await redlock.acquireAndUse(
            options.resource, options.kind, ttl: options.ttl, waitingUpTo: options.wait, renewal: .scoped
        ) { lease -> Outcome? in
            do {
                let end = try await execute(under: lease)
                return .ran(end, await release(lease, after: end.verdict))
            } catch RedlockError.expired {
                return nil
            } catch {
                await lease.release()
                throw error
            }
        }
    }

    /// Runs the child process under `lease`, with environment variables that describe the lock.
    ///
    /// - Parameter variables: Additional environment variables, as `NAME=value`.
    /// - Throws: The errors of ``ChildRunner/run(under:environment:)``.
    func execute(under lease: Lease, adding variables: [String] = []) async throws -> ChildRunner.End {
        let renewals = MainThread.start {
            await log.watchRenewals(ttl: options.validity, maximumHold: options.configuration.maximumHold)
        }
        defer { renewals.cancel() }
        var variables = variables
        if let permit = lease.permit { variables.append("\(Self.permitVariable)=\(permit)") }
        if let token = lease.fencingTokenIfAny { variables.append("\(ChildRunner.fencingVariable)=\(token)") }
        var environment = variables.map { [UInt8]($0.utf8) }
        let names = options.resource.all.map(\.bytes).joined(separator: [UInt8(ascii: "\n")])
        environment.append([UInt8]("\(Self.resourceVariable)=".utf8) + names)
        environment.append(HeldLocks.inherited.adding(options.keys, on: redlock.databases).variable)
        return try await runner.run(under: lease, environment: environment)
    }

    /// Releases the lock. Returns the error if the lease was lost while the child process ran, otherwise nil.
    private func release(_ lease: Lease, after verdict: Verdict) async -> RedlockError? {
        lease.keepMinimumHold(options.kind)
        let watch = options.minimumHold != nil ? watchRelease(exit: verdict.exit) : nil
        defer { watch?.cancel() }
        do { try await lease.releaseAfterWork() } catch { return error }
        return nil
    }

    /// Starts a task that monitors the last write to the nodes: the run's success, or the hold for `--at-least`.
    ///
    /// If the nodes are slow, the task prints a warning. If a signal has also asked this program to stop, the task
    /// terminates the program with status `exit`.
    ///
    /// - Parameter votes: The nodes' votes on the last try of the write, if they are known.
    func watchRelease(exit: Exit, votes: Locked<[NodeVote]> = Locked([])) -> Task<Void, any Error> {
        MainThread.start {
            for round in 0... {
                await MainThread.sleep(until: .now + EventLog.noticeDelay)
                try Task.checkCancellation()
                if runner.supervisor.stopRequest != nil { break }
                guard round == 0 else { continue }
                log.waitingToRecord(votes: votes.withLock { $0 })
            }
            log.failure(
                "the command has ended, but too few nodes have recorded its completion: another process may run it again",
                code: RedlockError.Code.notRecorded.rawValue)
            Ending.end(exit)
        }
    }
}

// MARK: - The last line and the exit status

extension RunCommand {
    private func report(_ outcome: Outcome) -> Exit {
        switch outcome {
        case .ran(let end, nil):
            explain(end.verdict)
            return end.verdict.exit
        case .ran(let end, let error?):
            log.failure(error.description, code: error.code.rawValue, hint: error.code == .lost ? end.lossHint : "")
            return .code(ExitCode.lost)
        case .skipped(let exitCode):
            return .code(exitCode)
        case .notStarted(let error):
            return runner.supervisor.stopRequest.map(Exit.signal) ?? .code(reportFailureToStart(error))
        }
    }

    /// Prints an explanation if the child process exited with 0 but `redlock` reports the run as incomplete.
    private func explain(_ verdict: Verdict) {
        switch verdict {
        case .unconfirmed(let signal):
            log.failure(
                "run not recorded as complete: the command exited with 0 after signal \(signal)", code: "interrupted",
                hint:
                    "the next invocation will repeat the run; if the command always finishes its work, use --trust-exit-code"
            )
        case .cutShort:
            let hasDetached = options.rules.isLeader && runner.supervisor.stopRequest == nil
            log.failure(
                "the command exited with 0, but its remaining processes were signalled; their work may be incomplete",
                code: "interrupted",
                hint: hasDetached ? "with --forever, run the program in the foreground" : "")
        case .succeeded, .failed, .interrupted, .lost: break
        }
    }

    private func reportFailureToStart(_ error: any Error) -> Int32 {
        if let error = error as? ChildProcess.SpawnError {
            log.failure(error.description, code: "commandNotStarted")
            return error.exitCode
        }
        guard let error = error as? RedlockError else {
            log.failure("\(error)", code: "failed")
            return ExitCode.system
        }
        // With `--conflict-exit-code 0`, a held lock is not a failure. Print nothing, because cron would mail any
        // output.
        if error.code == .heldByAnother, options.conflictExitCode == 0, log.format == .quiet { return 0 }
        let hint = error.code == .heldByAnother ? parent.map(\.hint) : nil
        log.failure(error.description, code: error.code.rawValue, hint: hint ?? log.hint(for: error.code))
        switch error.code {
        case .heldByAnother: return options.conflictExitCode
        case .unavailable, .expired, .accessDenied: return ExitCode.unavailable
        case .invalidArgument: return ExitCode.usage
        case .attemptsExhausted: return ExitCode.attemptsExhausted
        default: return ExitCode.system
        }
    }
}

extension ChildProcess.SpawnError {
    var exitCode: Int32 {
        if isOutOfResources { return ExitCode.system }
        return number == ENOENT ? ExitCode.notFound : ExitCode.cannotExecute
    }
}
