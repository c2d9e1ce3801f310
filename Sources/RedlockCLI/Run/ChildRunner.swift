import Redlock
import RedlockHost
import RedlockPlatform

/// Runs the command as a child process and tracks its ``Descendants``. Reports process events to the ``Supervisor``,
/// and performs the actions that the supervisor returns.
@MainThread
final class ChildRunner {
    /// The environment variable with the command's fencing token.
    static let fencingVariable = "REDLOCK_FENCING_TOKEN"
    /// The shortest and longest interval between checks for processes that outlive the child process. The interval
    /// grows, because each check may read all of /proc.
    private static let checkIntervals = Duration.milliseconds(10) ... .milliseconds(200)

    private let options: RunOptions
    private let log: EventLog
    private let terminal = ControllingTerminal()
    private(set) var supervisor: Supervisor
    /// The state of the running command; nil before the command starts and after the supervisor's ``Verdict``.
    private var run: Run?
    /// A callback that cancels the wait for the lock.
    var endWait: () -> Void = {}

    private struct Run {
        let descendants: Descendants
        let jobControl: JobControl
        let lease: Lease
        /// Resumed when the command has exited.
        var exit: CheckedContinuation<Void, Never>?
        var couldStopAll = true

        var command: pid_t { descendants.watchdog.command }
    }

    /// The result of running the command.
    struct End: Sendable {
        let verdict: Verdict
        /// The hint to print if the lock was lost. Explains how the loss affected the command's work.
        let lossHint: String
    }

    init(_ options: RunOptions, log: EventLog) {
        self.options = options
        self.log = log
        supervisor = Supervisor(options.rules)
    }

    /// Resets the supervisor for another run of the command, unless a request to stop has arrived meanwhile.
    func prepareNextRun() {
        if supervisor.stopRequest == nil { supervisor = Supervisor(options.rules) }
    }

    /// Starts the command, stops it if the lease is lost, and waits for the supervisor's ``Verdict``.
    ///
    /// - Parameter environment: Environment variables for the command, in addition to the inherited ones.
    /// - Throws: `ChildProcess.SpawnError`; `CancellationError` if a signal arrived before the start; `RedlockError`
    ///   with the code `expired` if the lease ended before the start.
    func run(under lease: Lease, environment: [[UInt8]]) async throws -> End {
        // Handle pending signals first: a signal that arrived while the lock was being acquired is meant for `redlock`,
        // not for the command.
        MainLoop.shared.takePendingSignals()
        guard supervisor.stopRequest == nil else { throw CancellationError() }
        guard lease.isValid else {
            throw RedlockError(.expired, "the lease ended before the command could start", resource: lease.resource)
        }
        let command = try start(under: lease, environment: environment)
        let watch = MainThread.start { await self.watch(lease) }
        MainThread.start { [descendants = run?.descendants] in
            while descendants?.noteStrangers() == true {
                await MainThread.sleep(until: .now + Self.checkIntervals.upperBound)
            }
        }
        defer {
            watch.cancel()
            run?.descendants.dismissWatchdog()
            run = nil
        }
        log.commandStarted(command)
        await withCheckedContinuation { run?.exit = $0 }
        let verdict = await drain()
        return End(verdict: verdict, lossHint: lossHint(for: verdict, lease: lease))
    }

    private func start(under lease: Lease, environment: [[UInt8]]) throws -> pid_t {
        var conditions = ChildProcess.Conditions()
        conditions.input = .inherited
        conditions.output = .inherited
        conditions.errors = .inherited
        conditions.family = .ownGroup
        conditions.environment = environment
        // Do not pass on the inherited variables that describe the lock of an outer `redlock run`.
        conditions.withoutVariables = [
            Self.fencingVariable, RunCommand.permitVariable, RunCommand.runVariable, RunCommand.attemptVariable,
        ]
        conditions.signals = RedlockCommand.start.inherited
        conditions.deathSignal = SIGKILL
        let descendants = try Descendants { pipe in
            conditions.withheld = options.descriptors.others.filter { $0 != pipe }
            return try Watchdog(running: options.command, conditions: conditions, until: lease.validUntil)
        }
        lease.trackValidity { [watchdog = descendants.watchdog] in watchdog.setDeadline($0) }
        let jobControl = JobControl(descendants, terminal: terminal) { self.stopIfLost(lease) }
        run = Run(descendants: descendants, jobControl: jobControl, lease: lease)
        handle(.started)
        return descendants.watchdog.command
    }

    private func watch(_ lease: Lease) async {
        guard await lease.waitForLoss() != nil, !Task.isCancelled else { return }
        stopIfLost(lease)
    }

    /// Stops the command and its descendants if the lease is lost or has expired. Returns whether that is the case.
    @discardableResult
    private func stopIfLost(_ lease: Lease) -> Bool {
        guard lease.loss != nil || lease.validUntil <= .now else { return false }
        // Check the processes before reporting the loss: if this program was paused, the command may have finished in
        // the meantime.
        reap()
        check()
        handle(.lockLost(expiry: lease.validUntil))
        return true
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
        if run?.couldStopAll == false || supervisor.hasSurvivors {
            return "the command could not be stopped completely; \(overlap)"
        }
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
        case SIGTTIN, SIGTTOU: run?.jobControl.pipelineWantsTerminal()
        default:
            // The effect of Ctrl-C or Ctrl-\ depends on whether the child process has exited, so check that first. Its
            // SIGCHLD may still be pending, because the kernel delivers SIGINT and SIGQUIT before SIGCHLD.
            if signal.isKey { reap() }
            handle(.received(.init(number: signal.number, isFromTerminal: terminal.hasSent(signal))))
        }
    }

    /// Reaps all exited children, and handles the command's exit or suspension.
    private func reap() {
        guard let run else { return ChildProcess.reapOthers(than: nil) }
        if run.descendants.reap() {
            log.warning("the watchdog process has died; killing the command and its descendants", event: "watchdogDied")
            handle(.watchdogDied)
        }
        if run.descendants.watchdog.pollExpiry() { handle(.lockLost(expiry: .now)) }
        guard run.exit != nil else { return }
        switch run.descendants.pollCommand() {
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
        handle(.exited(exit, leaving: run.descendants.remains, hadTerminal: terminal.belongs(to: run.command)))
        terminal.takeBack(from: run.command, restoringModes: exit.shellCode > ExitCode.signal(0))
        log.commandEnded(exitCode: exit.shellCode)
        self.run?.exit.take()?.resume()
    }

    private func check() {
        guard let remains = run?.descendants.remains else { return }
        // Handle pending signals before reporting which processes are left. systemd sends SIGTERM to all processes at
        // once, so descendants can die while our own SIGTERM is still pending. They would then seem to have finished
        // their work.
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
        case .terminateAll:
            if case .draining(_, .daemons, _) = supervisor.phase {
                log.stopping(daemons: run?.descendants.members() ?? [])
            }
            stopAll { try $0.terminateAll() }
        case .killAll: stopAll { try $0.signal(SIGKILL, to: .all) }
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
            // Send SIGCONT too, because a suspended command cannot handle the signal until it is continued.
            if Supervisor.terminationSignals.contains(number) { try run.descendants.signal(SIGCONT, to: .group) }
        } catch .notPermitted where number != SIGWINCH {
            log.warning(
                "signal \(number) was not forwarded: the command (process \(run.command)) runs as another user, "
                    + "and redlock has no permission to signal it",
                event: "signalNotForwarded")
        } catch {}
    }

    private func stopAll(by stop: (Descendants) throws -> Void) {
        guard let run else { return }
        do { try stop(run.descendants) } catch {
            guard run.couldStopAll, let loss = run.lease.loss else { return }
            self.run?.couldStopAll = false
            log.warning(
                "\(loss); the command (process \(run.command)) or a descendant is still running WITHOUT the lock: "
                    + "it runs as another user, and redlock has no permission to signal it",
                event: "commandCannotBeEnded")
        }
    }
}
