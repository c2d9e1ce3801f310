import CRedlockProcess
import RedlockHost
import RedlockPlatform

/// The command and its ``Descendants``. It is started once, gets signals, and is waited for.
///
/// A program with workers stops them in its own order, so *while the lock is healthy, a signal goes only to the command*, as under tini and
/// Docker. When the command has ended, its orphans take its place, and each gets one SIGTERM if a stop was requested.
/// The end of the lock stops all descendants at once.
@MainThread
final class Job {
    struct StartError: Error, CustomStringConvertible {
        let cause: ChildProcess.SpawnError

        var description: String { cause.description }
        var exitCode: Int32 {
            if cause.isOutOfResources { return ExitCode.system }
            return cause.number == ENOENT ? ExitCode.notFound : ExitCode.cannotExecute
        }
    }

    /// The lease expired right before the command was to start.
    struct LeaseExpired: Error {}

    /// The settings for the command from the arguments of `redlock run`.
    struct Settings: Sendable {
        let command: [[UInt8]]
        /// The time from SIGTERM to SIGKILL, if the lock is lost.
        let grace: Duration
        /// Whether the grace period lasts beyond the lock.
        let mayOutlastLock: Bool
        let descendantPolicy: DescendantPolicy
        /// Whether SIGTERM goes to all descendants, and other signals to the whole group.
        let signalsAll: Bool
        /// Whether the exit code 0 means that the work is complete, even after a signal.
        let trustsExitCode: Bool
    }

    /// What becomes of the command's descendants when the command has ended by itself.
    enum DescendantPolicy: Sendable {
        /// They work on, under the lock. Daemons are left running after a success, and get SIGTERM after a failure.
        case awaited
        /// They get SIGTERM, and SIGKILL after the grace period.
        case ended
        /// They work on, without the lock.
        case left
    }

    /// How the command ended.
    struct Outcome: Sendable {
        /// The command's exit code, as a shell would report it.
        let exitCode: Int32
        /// How the command was ended because the lock was lost; nil if it ran to its end.
        let termination: Termination?
        /// A signal that may have cut the work short.
        let interruption: Int32?
        /// Whether INT or QUIT ended the command: it died of the signal, stopped gracefully, or ended right after it.
        let wasEndedByUser: Bool
        /// Whether it ended after a loss, while the nodes still kept other clients out.
        var stoppedInTime = false
    }

    /// The attempt to end the command because the lock is lost.
    struct Termination: Sendable {
        let start: ContinuousClock.Instant
        /// The processes that could not be ended, because this user may not signal them.
        var notPermitted = Spared.nobody
    }

    /// Processes that could not be ended.
    enum Spared: Sendable {
        case nobody
        /// All processes of the command's group. The command ended by itself.
        case command
        /// The processes of the group that were left when the command had ended.
        case restOfGroup
    }

    /// The end of the command's own process. Its descendants may still run.
    private struct CommandEnd {
        let exitCode: Int32
        let time: ContinuousClock.Instant
        /// The key that killed the command, if any.
        let key: TerminalKey?
    }

    private enum State {
        /// Next state: `running`.
        case waiting
        /// Next state: `ended`.
        case running(ChildProcess)
        /// The rest of the group may run on. Next state: `over`.
        case ended(ChildProcess, ChildProcess.Status)
        case over
    }

    /// The environment variable with the command's fencing token.
    static let fencingVariable = "REDLOCK_FENCING_TOKEN"
    /// The interval at which the command's group is checked after the command itself has ended. Nothing reports the
    /// end of the group's other members.
    private static let groupInterval = Duration.milliseconds(20)
    /// How long a stop or the rest of the group may take before a line says so.
    private static let noticeDelay = Duration.seconds(3)
    /// For how long SIGKILL is repeated.
    private static let killTimeout = Duration.milliseconds(500)
    /// If the command ends within this time after a signal, it counts as ended by the signal.
    private static let reactionTime = Duration.seconds(1)
    /// The time from SIGTSTP to SIGSTOP, for processes that do not stop by themselves. An inner `redlock run` must be done
    /// before the outer one stops it.
    private static let stopTime = Duration.milliseconds(800 >> HeldLocks.inherited.depth)
    private static let terminationSignals = [SIGHUP, SIGINT, SIGQUIT, SIGTERM]

    private let settings: Settings
    let log: EventLog
    private let terminal: ControllingTerminal
    private var descendants = Descendants()
    private var state = State.waiting
    private var validity: () -> Duration = { .zero }
    private var termination: Termination?
    /// When the rest of the group gets SIGKILL; nil if it may run on.
    private var killTime: ContinuousClock.Instant?
    /// The signals that may have cut the work short, each with the time when it last came.
    private var interruptions: [Int32: ContinuousClock.Instant] = [:]
    /// The caller that is resumed when the command has ended.
    private var waiting: CheckedContinuation<Void, Never>?
    /// This program has got SIGTSTP, and waits until the command is suspended.
    private var isSuspendWanted = false
    /// The signals that came from a key. A later `kill` changes nothing, because a wrapper may pass the same key on.
    private var keySignals: Set<Int32> = []
    /// Whether a key, QUIT or HUP counts as a request to stop. Unlike TERM, these have other meanings for a command that survives them.
    private var hasEndedOnRequest = false
    private var failedAfter: Duration?
    /// A signal that came before the command was started.
    private(set) var signalBeforeStart: ReceivedSignal?

    init(_ settings: Settings, terminal: ControllingTerminal, log: EventLog) {
        self.terminal = terminal
        self.settings = settings
        self.log = log
    }

    private var runningChild: ChildProcess? {
        guard case .running(let child) = state else { return nil }
        return child
    }

    /// The command, while processes of its group may run.
    private var leader: ChildProcess? {
        switch state {
        case .running(let child), .ended(let child, _): child
        case .waiting, .over: nil
        }
    }

    /// Whether the command has ended by itself with an error, within this time of its start.
    func hasFailed(within time: Duration) -> Bool { failedAfter.map { $0 < time } ?? false }

    var isAskedToEnd: Bool { interruptions[SIGTERM] != nil || interruptions[SIGINT] != nil }
    private var isStopping: Bool { isAskedToEnd || hasEndedOnRequest }
    var hasStarted: Bool { if case .waiting = state { false } else { true } }
    var isOver: Bool { if case .over = state { true } else { false } }
}

// MARK: - Running

extension Job {
    /// Starts the command and waits until it has ended, and then for the rest of its group.
    ///
    /// - Parameters:
    ///   - environment: Variables for the command, in addition to this program's own.
    ///   - validity: How long the lock is still held. It is called right before the start, and before the command continues after a stop.
    /// - Throws: ``StartError``; ``LeaseExpired``; `CancellationError` if a signal came before the start.
    func run(environment: [[UInt8]], validity: @escaping () -> Duration) async throws -> Outcome {
        self.validity = validity
        // A signal that came with the grant was meant for this program.
        MainLoop.shared.takePendingSignals()
        if signalBeforeStart != nil { throw CancellationError() }
        guard validity() > .zero else { throw LeaseExpired() }
        let startTime = ContinuousClock.now
        let child = try start(environment)
        let tether = cprocess_tether(child.id)
        defer { cprocess_untether(tether) }
        log.commandStarted(child.id)
        await withCheckedContinuation { continuation in
            waiting = continuation
            // The command may have ended, and its SIGCHLD may have been taken, before the continuation was stored.
            pollCommand()
        }
        guard case .ended(_, let status) = state else { preconditionFailure("the command has not ended") }
        if status != .exited(0), termination == nil, interruptions.isEmpty { failedAfter = .now - startTime }
        return await finish(child, status: status)
    }

    private func start(_ environment: [[UInt8]]) throws -> ChildProcess {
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
        // Orphans stay descendants of this program.
        cprocess_adopt_orphans()
        descendants.pipe = InheritedPipe()
        defer { descendants.pipe?.closeWriteEnd() }
        do throws(ChildProcess.SpawnError) {
            let child = try ChildProcess(settings.command, conditions: conditions)
            state = .running(child)
            return child
        } catch {
            throw StartError(cause: error)
        }
    }

    /// Takes the terminal back after the command has ended, and applies the policy for its descendants.
    private func finish(_ child: ChildProcess, status: ChildProcess.Status) async -> Outcome {
        // A service manager signals all processes at once, and the command may be quicker than this program.
        MainLoop.shared.takePendingSignals()
        let key = terminalKey(thatKilled: child, status: status)
        terminal.takeBack(from: child.id)
        if let key, !mayHaveCaused(key) { TerminalKey.unhandled = key }

        let code = Self.exitCode(for: status)
        if status == .unknown {
            log.warning("the command has ended, and its exit code is not known", event: "exitCodeUnknown")
        }
        log.commandEnded(exitCode: code)

        let end = CommandEnd(exitCode: code, time: .now, key: key)
        // With `--forever`, a command that dies of HUP has crashed, and is started again.
        let hasHungUp = status == .signalled(SIGHUP) && settings.descendantPolicy != .ended
        hasEndedOnRequest = wasCausedByUser(end) || hasHungUp
        if settings.descendantPolicy == .ended, !isStopping, termination == nil {
            terminateDescendants(of: child)
            killTime = end.time + settings.grace
        }
        await waitForDescendants(of: child, hasFailed: code != 0)

        // Signals that came during the wait count for the outcome too.
        MainLoop.shared.takePendingSignals()
        state = .over
        // The exit code says nothing about a signal that came later, and reached only descendants.
        let isTrusted = settings.trustsExitCode && code == 0
        let signals = interruptions.filter { !isTrusted || $0.value > end.time }.keys
        return Outcome(
            exitCode: code, termination: termination, interruption: signals.max(),
            wasEndedByUser: wasCausedByUser(end))
    }

    private static func exitCode(for status: ChildProcess.Status) -> Int32 {
        switch status {
        case .exited(let code): code
        case .signalled(let number): ExitCode.signal(number)
        case .unknown: ExitCode.system
        case .stopped: preconditionFailure("a stopped command has not ended")
        }
    }

    private func wasCausedByUser(_ end: CommandEnd) -> Bool {
        end.key != nil || wasCaused(end, by: SIGINT) || wasCaused(end, by: SIGQUIT)
    }

    /// Whether this signal came, and the command died of it, stopped gracefully, or did not outlive it by the reaction time.
    private func wasCaused(_ end: CommandEnd, by signal: Int32) -> Bool {
        guard let signalTime = interruptions[signal] else { return false }
        // A job exits with 0 when it is done, also after the QUIT of a thread dump. A service does so only on request.
        let isGraceful = end.exitCode == 0 && settings.descendantPolicy == .ended
        return isGraceful || end.exitCode == ExitCode.signal(signal) || end.time - signalTime < Self.reactionTime
    }

    /// Whether a signal of this program, and no key, may have killed the command. Some commands turn TERM into INT.
    private func mayHaveCaused(_ key: TerminalKey) -> Bool {
        let wasSentByProcess = interruptions[key.number] != nil && !keySignals.contains(key.number)
        return key.missedThisGroup && (wasSentByProcess || termination != nil || interruptions[SIGTERM] != nil)
    }

    private func terminalKey(thatKilled child: ChildProcess, status: ChildProcess.Status) -> TerminalKey? {
        guard case .signalled(let number) = status, number == SIGINT || number == SIGQUIT else { return nil }
        if terminal.belongs(to: child.id) { return TerminalKey(number: number, missedThisGroup: true) }
        return keySignals.contains(number) ? TerminalKey(number: number, missedThisGroup: false) : nil
    }
}

// MARK: - The end of the lock

extension Job {
    /// Ends the command because the lock is lost: SIGTERM to all descendants, and SIGKILL when the grace period is
    /// over.
    ///
    /// - Parameter loss: The reason for the loss. It is printed at once if the command cannot be ended.
    func endBecauseLost(_ loss: String) {
        // If this program was paused, the work may have ended by itself meanwhile.
        pollCommand()
        guard let child = leader, termination == nil, needsLock else { return }
        let now = ContinuousClock.now
        termination = Termination(start: now)
        killTime = killTime ?? now + settings.grace
        guard runningChild != nil else { return terminateDescendants(of: child) }
        signalAfterLoss(SIGTERM, to: child, loss: loss)
        // A stopped process does not handle SIGTERM before it continues.
        signalAfterLoss(SIGCONT, to: child, loss: loss)
        MainThread.start {
            await MainThread.sleep(until: now + self.settings.grace)
            if self.runningChild != nil { self.signalAfterLoss(SIGKILL, to: child, loss: loss) }
        }
    }

    private func signalAfterLoss(_ number: Int32, to child: ChildProcess, loss: String) {
        do throws(ChildProcess.SignalFailure) {
            try descendants.signal(number, of: child)
        } catch .notPermitted {
            guard termination?.notPermitted == .nobody else { return }
            termination?.notPermitted = .command
            log.warning(
                "\(loss); the command (process \(child.id)) runs on WITHOUT the lock: it runs as another user, and redlock "
                    + "may not signal it",
                event: "commandCannotBeEnded")
        } catch {}
    }
}

// MARK: - The rest of the group

extension Job {
    private func terminateDescendants(of child: ChildProcess) {
        for number in [SIGTERM, SIGCONT] { try? descendants.signal(number, of: child) }
    }

    /// Whether the command runs, or descendants that the lock covers.
    private var needsLock: Bool {
        guard case .ended(let child, let status) = state else { return runningChild != nil }
        guard descendants.anyRemain(of: child) else { return false }
        guard termination == nil, !isStopping else { return true }
        return switch settings.descendantPolicy {
        case .awaited: status != .exited(0) || !descendants.areDaemons(of: child)
        case .ended: true
        case .left: false
        }
    }

    /// Waits until no descendant needs the lock, or until they have been killed after its loss. With `--forever` it always
    /// waits, because the next run must not start beside them.
    private func waitForDescendants(of child: ChildProcess, hasFailed: Bool) async {
        var noticeTime: ContinuousClock.Instant? = .now + Self.noticeDelay
        var areAbandoned = false
        var hasCutWork = false
        while needsLock {
            // What looks like daemons may be the workers of a parent that has crashed.
            areAbandoned = areAbandoned || hasFailed && descendants.areDaemons(of: child)
            let terminatesOrphans = isStopping || areAbandoned
            if terminatesOrphans, descendants.terminateOrphans(of: child), !hasFailed, !hasCutWork {
                hasCutWork = true
                // The exit code 0 says nothing about their work.
                interruptions[SIGTERM] = .now
                log.warning(
                    "the command has stopped; the processes that it has left have been sent SIGTERM",
                    event: "orphansTerminated")
            }
            if let killTime, killTime <= .now {
                killDescendants(of: child)
                // A process may have forked just before the signal, so that is repeated. One that hangs in the kernel never ends.
                if settings.descendantPolicy != .ended, killTime + Self.killTimeout <= .now { return }
            }
            if let time = noticeTime, time <= .now {
                noticeTime = nil
                log.waiting(
                    "the command has ended; waiting for its descendants", members: descendants.members(), advice: advice
                )
            }
            // These checks read all of /proc.
            let isCostly = !child.hasGroup || terminatesOrphans && noticeTime == nil
            let interval = Self.groupInterval * (isCostly ? 10 : 1)
            let nextDeadline = max(killTime ?? .now + interval, ContinuousClock.now + Self.groupInterval)
            await MainThread.sleep(until: min(.now + interval, nextDeadline))
        }
    }

    /// The option with which the present wait might not be needed.
    private var advice: String? {
        guard killTime == nil else { return nil }
        guard isStopping else { return "The lock is held until then, unless you use --release-at-exit" }
        return settings.signalsAll
            ? nil
            : "Workers may be finishing their tasks. Use --signal-all only if a shell script holds the signal back"
    }

    private func reportIfStopIsSlow() {
        MainThread.start { [self] in
            await MainThread.sleep(until: .now + Self.noticeDelay)
            guard runningChild != nil else { return }
            log.waiting("waiting for the command to stop", members: descendants.members(), advice: advice)
        }
    }

    private func killDescendants(of child: ChildProcess) {
        do throws(ChildProcess.SignalFailure) {
            try descendants.signal(SIGKILL, of: child)
        } catch .notPermitted where termination != nil && termination?.notPermitted != .restOfGroup {
            termination?.notPermitted = .restOfGroup
            log.warning(
                "descendants of the command run on WITHOUT the lock: they run as another user, and redlock "
                    + "may not signal them",
                event: "commandCannotBeEnded")
        } catch {}
    }
}

// MARK: - Signals

extension Job {
    /// Handles a signal that this program received.
    ///
    /// - Returns: False if the signal ends the wait for the lock.
    func handle(_ signal: ReceivedSignal) -> Bool {
        switch signal.number {
        case SIGCHLD: pollCommand()
        case SIGTSTP: handleStopRequest()
        default: return forward(signal)
        }
        return true
    }

    private func forward(_ signal: ReceivedSignal) -> Bool {
        if signal.isKey {
            // The kernel delivers these signals before the SIGCHLD of a command that has just ended.
            pollCommand()
            if runningChild == nil { TerminalKey.keep(signal) }
        }
        switch state {
        case .waiting:
            guard signal.number != SIGWINCH else { return true }
            signalBeforeStart = signal
            return false
        case .over:
            interruptions[signal.number] = .now
            return true
        case .running(let child), .ended(let child, _):
            pass(signal, to: child)
            return true
        }
    }

    private func pass(_ signal: ReceivedSignal, to child: ChildProcess) {
        let number = signal.number
        if [SIGTERM, SIGINT].contains(number), !signal.isKey, !isAskedToEnd { reportIfStopIsSlow() }
        // After the end of the command, no exit code shows whether another signal has killed a worker.
        let mayInterrupt = runningChild == nil ? number != SIGWINCH : Self.terminationSignals.contains(number)
        if mayInterrupt { interruptions[number] = .now }
        // A shell starts its background processes with the keys ignored, so only a TERM ends them.
        if runningChild == nil, signal.isKey { hasEndedOnRequest = true }
        if signal.isKey { keySignals.insert(number) }
        do throws(ChildProcess.SignalFailure) {
            try deliver(signal, to: child)
            // A stopped command handles the signal only after it continues.
            if Self.terminationSignals.contains(number) { try child.signalGroup(SIGCONT) }
        } catch .notPermitted where number != SIGWINCH {
            log.warning(
                "signal \(number) was not passed on: the command (process \(child.id)) runs as another user, and "
                    + "redlock may not signal it",
                event: "signalNotForwarded")
        } catch {}
    }

    private func deliver(_ signal: ReceivedSignal, to child: ChildProcess) throws(ChildProcess.SignalFailure) {
        // Without this program, the terminal and its shell would signal the command's whole group.
        let isForGroup = signal.isFromTerminal || signal.isKey || signal.number == SIGHUP && terminal.hasHungUp
        if settings.signalsAll, signal.number == SIGTERM {
            try descendants.signal(SIGTERM, of: child)
        } else if settings.signalsAll && child.hasGroup || isForGroup {
            try child.signalGroup(signal.number)
        } else if runningChild == nil {
            descendants.signalOrphans(signal.number, of: child)
        } else if kill(child.id, signal.number) != 0, errno == EPERM {
            throw .notPermitted
        }
    }

    /// Checks the command: it may have ended, or been stopped at the terminal.
    private func pollCommand() {
        guard let child = runningChild else {
            // The command is not running, so any child of this process is another one.
            return ChildProcess.reapOthers(than: nil)
        }
        ChildProcess.reapOthers(than: child)
        guard waiting != nil, let status = child.poll() else { return }
        if case .stopped(let signal) = status { return handleStop(child, by: signal) }
        state = .ended(child, status)
        // Children behind the command were left for this call.
        ChildProcess.reapOthers(than: nil)
        waiting.take()?.resume()
    }

    /// Handles a stopped command. If the command wants the terminal and this program's group has it, the command gets
    /// it. If job control stopped the command, this program stops with it, as the shell expects.
    private func handleStop(_ child: ChildProcess, by signal: Int32) {
        let wantsTerminal = signal == SIGTTIN || signal == SIGTTOU
        if wantsTerminal, terminal.isInForeground { return terminal.give(to: child.id) }
        let hasTerminal = terminal.belongs(to: child.id)
        // Some programs react to SIGTSTP by stopping themselves with SIGSTOP. Otherwise a user sent the SIGSTOP; then
        // the holder's work is not done, and the lock is kept.
        let isJobControl = wantsTerminal || signal == SIGTSTP || hasTerminal
        guard terminal.exists || isSuspendWanted, isJobControl else { return }
        isSuspendWanted = false
        guard stopGroup(of: child) else { return }
        terminal.takeBack(from: child.id)
        // An outer `redlock run` may have the terminal, and hands it to a group that is stopped for it.
        let asksOuter = wantsTerminal && HeldLocks.inherited.depth > 0
        let hasStopped = ProcessStart.stop(withGroup: hasTerminal || asksOuter, by: asksOuter ? signal : SIGTSTP)
        if isOutOfTime { killGroup() }
        if hasTerminal { terminal.give(to: child.id) }
        // If no shell could continue this program, the kernel has not stopped it. In that case do not continue a
        // command that waits for the terminal: it would be stopped again at once.
        if hasStopped || !wantsTerminal { try? descendants.signal(SIGCONT, of: child) }
    }

    /// Whether the command or the rest of its group is still there.
    private func hasWork() -> Bool {
        ChildProcess.reapOthers(than: runningChild)
        return leader.map(descendants.anyRemain) ?? false
    }

    /// Whether less than the grace period is left of the lock, so that the group could not handle a SIGTERM under it.
    private var isOutOfTime: Bool { validity() <= settings.grace && !settings.mayOutlastLock }

    /// Kills a group that stops or is stopped, instead of ending it in order.
    private func killGroup() {
        guard hasWork() else { return }
        termination = termination ?? Termination(start: .now)
        killTime = .now
        if let leader { try? descendants.signal(SIGKILL, of: leader) }
    }

    /// Stops the whole group, because no process may work while the lock is not renewed. False if that is not
    /// permitted, or if the group has ended, or was killed because there was no time for it.
    private func stopGroup(of child: ChildProcess) -> Bool {
        do throws(ChildProcess.SignalFailure) {
            // A member may have to stop processes of another group first, as an inner `redlock run` does.
            try descendants.signal(SIGTSTP, of: child)
            // Nothing else runs on this thread meanwhile, so the wait ends before the lock expires.
            let deadline = ContinuousClock.now + Self.stopTime
            while .now < deadline, !isOutOfTime,
                descendants.members().contains(where: { !$0.isStopped && !$0.hasEnded })
            { usleep(5_000) }
            guard hasWork(), !isOutOfTime else {
                killGroup()
                return false
            }
            try descendants.signal(SIGSTOP, of: child)
            return true
        } catch {
            return error != .notPermitted
        }
    }

    /// Handles Ctrl-Z, or a SIGTSTP from elsewhere: the command decides whether to stop. If it stops, this program
    /// stops too.
    private func handleStopRequest() {
        guard let child = runningChild else {
            if let leader, !stopGroup(of: leader) { return }
            _ = ProcessStart.stop(withGroup: false)
            if isOutOfTime { killGroup() }
            if let leader { try? descendants.signal(SIGCONT, of: leader) }
            return
        }
        isSuspendWanted = true
        try? child.signalGroup(SIGTSTP)
    }
}
