import CRedlockProcess
import Redlock
import RedlockHost
import RedlockPlatform

/// The command and its ``Descendants``, as processes. It tells the ``Supervisor`` what happens to them, and does what that decides.
@MainThread
final class ChildRunner {
    /// The lease expired right before the command was to start.
    struct LeaseExpired: Error {}

    /// The environment variable with the command's fencing token.
    static let fencingVariable = "REDLOCK_FENCING_TOKEN"
    /// The intervals at which the descendants are checked after the command has exited. They grow, because a check may read all of /proc.
    private static let checkIntervals = Duration.milliseconds(10) ... .milliseconds(200)

    private let options: RunOptions
    private let log: EventLog
    private let terminal = ControllingTerminal()
    private(set) var supervisor: Supervisor
    /// Nil before the start and after the verdict.
    private var run: Run?
    /// Ends the wait for the lock.
    var endWait: () -> Void = {}

    private struct Run {
        let descendants: Descendants
        let jobControl: JobControl
        let lease: Lease
        /// Resumed when the command has exited.
        var exit: CheckedContinuation<Void, Never>?
        var couldStopAll = true

        var command: ChildProcess { descendants.command }
    }

    /// The end of a run.
    struct End: Sendable {
        let verdict: Verdict
        /// What a loss of the lock means for the work.
        let lossHint: String
    }

    init(_ options: RunOptions, log: EventLog) {
        self.options = options
        self.log = log
        supervisor = Supervisor(options.rules)
    }

    func prepareNextRun() { supervisor = Supervisor(options.rules) }

    /// Starts the command, stops it if the lease is lost, and waits for the verdict.
    ///
    /// - Parameter environment: Variables for the command, in addition to this program's own.
    /// - Throws: `ChildProcess.SpawnError`; ``LeaseExpired``; `CancellationError` if a signal came before the start.
    func run(under lease: Lease, environment: [[UInt8]]) async throws -> End {
        // A signal that came with the grant was meant for this program.
        MainLoop.shared.takePendingSignals()
        guard supervisor.stopRequest == nil else { throw CancellationError() }
        guard lease.isValid else { throw LeaseExpired() }
        let command = try start(under: lease, environment: environment)
        let tether = cprocess_tether(command.id)
        let watch = MainThread.start { await self.watch(lease) }
        defer {
            watch.cancel()
            cprocess_untether(tether)
            run = nil
        }
        log.commandStarted(command.id)
        await withCheckedContinuation { run?.exit = $0 }
        let verdict = await drain()
        return End(verdict: verdict, lossHint: lossHint(for: verdict, lease: lease))
    }

    private func start(under lease: Lease, environment: [[UInt8]]) throws -> ChildProcess {
        var conditions = ChildProcess.Conditions()
        conditions.input = .inherited
        conditions.output = .inherited
        conditions.errors = .inherited
        conditions.family = .ownGroup
        conditions.environment = environment
        // An inherited fencing token belongs to another lock.
        conditions.withoutVariables = [Self.fencingVariable]
        conditions.signals = RedlockCommand.start.inherited
        conditions.deathSignal = SIGKILL
        let descendants = try Descendants { try ChildProcess(options.command, conditions: conditions) }
        let jobControl = JobControl(
            descendants, terminal: terminal,
            isOutOfTime: { [options] in
                !options.mayOutlastLock && (!lease.isValid || lease.remaining <= options.rules.grace)
            },
            kill: { self.handle(.outOfTime) })
        run = Run(descendants: descendants, jobControl: jobControl, lease: lease)
        handle(.started)
        return descendants.command
    }

    private func watch(_ lease: Lease) async {
        guard await lease.waitForLoss() != nil, !Task.isCancelled else { return }
        // If this program was paused, the work may have ended by itself meanwhile.
        reap()
        check()
        handle(.lockLost)
    }

    private func drain() async -> Verdict {
        var interval = Self.checkIntervals.lowerBound
        while true {
            check()
            if case .done(let verdict) = supervisor.phase { return verdict }
            await MainThread.sleep(until: .now + interval)
            interval = min(interval * 1.25, Self.checkIntervals.upperBound)
        }
    }

    private func lossHint(for verdict: Verdict, lease: Lease) -> String {
        let overlap = "it may have overlapped with another holder"
        if run?.couldStopAll == false { return "the command could not be stopped completely; \(overlap)" }
        if lease.loss != nil, lease.wasExclusive(until: .now) {
            return "the command ended before the lock expired; its work may be unfinished"
        }
        return verdict == .lost
            ? "the command was terminated; \(overlap)" : "the command had already exited; \(overlap)"
    }
}

// MARK: - Events

extension ChildRunner {
    /// Handles a signal that this program has received.
    func receive(_ signal: ReceivedSignal) {
        switch signal.number {
        case SIGCHLD: reap()
        case SIGTSTP:
            guard let run else { return _ = ProcessStart.stop(withGroup: false) }
            if run.exit != nil { run.jobControl.askCommandToSuspend() } else { run.jobControl.suspendWithOrphans() }
        default:
            // The kernel delivers a key before the SIGCHLD of a command that has just exited.
            if signal.isKey { reap() }
            handle(.received(.init(number: signal.number, isFromTerminal: terminal.hasSent(signal))))
        }
    }

    /// Collects the status of all children. The command may have exited, or been suspended.
    private func reap() {
        guard let run, run.exit != nil else { return ChildProcess.reapOthers(than: nil) }
        ChildProcess.reapOthers(than: run.command)
        switch run.command.poll() {
        case nil: break
        case .stopped(let signal): run.jobControl.commandWasSuspended(by: signal)
        case .exited(let code): commandExited(.code(code), in: run)
        case .signalled(let number): commandExited(.signal(number), in: run)
        case .unknown:
            log.warning("the command has ended, but its exit code is unknown", event: "exitCodeUnknown")
            commandExited(.code(ExitCode.system), in: run)
        }
    }

    private func commandExited(_ exit: Exit, in run: Run) {
        // Children that ended after the command were left for this call.
        ChildProcess.reapOthers(than: nil)
        handle(.exited(exit, leaving: run.descendants.remains, hadTerminal: terminal.belongs(to: run.command.id)))
        terminal.takeBack(from: run.command.id)
        log.commandEnded(exitCode: exit.shellCode)
        self.run?.exit.take()?.resume()
    }

    private func check() {
        guard let remains = run?.descendants.remains else { return }
        // A service manager signals all processes at once, and the others may be quicker than this program.
        MainLoop.shared.takePendingSignals()
        handle(.checked(remains))
    }
}

// MARK: - Actions

extension ChildRunner {
    private func handle(_ event: Supervisor.Event) {
        for action in supervisor.handle(event, at: .now) { perform(action) }
    }

    private func perform(_ action: Supervisor.Action) {
        switch action {
        case .endWait: endWait()
        case .forward(let number, let recipients): forward(number, to: recipients)
        case .terminateOrphans: run?.descendants.terminateOrphans()
        // A suspended process does not handle SIGTERM before it continues.
        case .terminateAll: for number in [SIGTERM, SIGCONT] { stopAll(by: number) }
        case .killAll: stopAll(by: SIGKILL)
        case .keep(let key): key.keep()
        case .report(let delay):
            log.waiting(delay, members: run?.descendants.members() ?? [], signalsAll: options.rules.signalsAll)
        case .check(let time):
            MainThread.start {
                await MainThread.sleep(until: time)
                self.check()
            }
        }
    }

    private func forward(_ number: Int32, to recipients: Supervisor.Recipients) {
        guard let run else { return }
        do throws(ChildProcess.SignalFailure) {
            try run.descendants.signal(number, to: recipients)
            // A suspended command handles the signal only after it continues.
            if Supervisor.terminationSignals.contains(number) { try run.command.signalGroup(SIGCONT) }
        } catch .notPermitted where number != SIGWINCH {
            log.warning(
                "signal \(number) was not forwarded: the command (process \(run.command.id)) runs as another user, "
                    + "and redlock has no permission to signal it",
                event: "signalNotForwarded")
        } catch {}
    }

    private func stopAll(by number: Int32) {
        guard let run else { return }
        do { try run.descendants.signal(number, to: .all) } catch {
            guard run.couldStopAll, let loss = run.lease.loss else { return }
            self.run?.couldStopAll = false
            log.warning(
                "\(loss); the command (process \(run.command.id)) or a descendant is still running WITHOUT the lock: "
                    + "it runs as another user, and redlock has no permission to signal it",
                event: "commandCannotBeEnded")
        }
    }
}
