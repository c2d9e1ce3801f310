import RedlockPlatform

/// The state machine for one run of the command. It has no side effects: ``ChildRunner`` reports the events, and
/// performs the actions.
///
/// The command should behave the same with and without the lock, and no work may continue after the lock is released or
/// lost. Three rules ensure both:
///
/// 1. A signal cancels the wait for the lock. Once the command runs, signals normally go only to the command, so that
///    it can stop its workers in its own order. After the command has exited, signals go to its orphans.
/// 2. The lock is held until the descendants have exited too. After a stop request, each orphan gets one SIGTERM and
///    unlimited time to exit. If the lock is lost, all descendants get SIGTERM, and SIGKILL after the grace period.
///    Daemons outlive only a success, and are otherwise stopped in the same way, as is all that `--forever` leaves.
/// 3. The run ends with one ``Verdict``, which is a success only if all of the work is complete.
struct Supervisor {
    enum Phase {
        case waiting
        case running
        /// The command has exited, and its descendants may still run.
        case draining(Exit, Remains, since: ContinuousClock.Instant)
        case done(Verdict)
    }

    /// How long to wait for the command or its descendants to exit before printing a "waiting" message.
    static let noticeDelay = Duration.seconds(3)
    /// The time that descendants get to exit by themselves after the command has exited. Helpers such as `tee` exit as
    /// soon as their input is closed.
    static let settlingTime = Duration.milliseconds(500)
    /// The time limit for repeating SIGKILL. The signal is repeated because a process may fork just before it arrives.
    /// The limit is needed because a process that hangs in the kernel never exits.
    static let killTimeout = Duration.seconds(3)
    static let terminationSignals = [SIGHUP, SIGINT, SIGQUIT, SIGTERM]
    /// The signals that request a stop. SIGHUP and SIGQUIT are excluded, because they often mean something else, such
    /// as a reload or a thread dump.
    private static let stopSignals = [SIGINT, SIGTERM]
    /// The signals that ask a service to reload or to reopen its log. With `--forever`, they cancel the wait for the
    /// lock only if they come from the terminal.
    private static let serviceSignals = [SIGHUP, SIGUSR1, SIGUSR2, SIGALRM]

    let rules: Rules
    private(set) var phase = Phase.waiting
    /// The signal that asked this program to terminate, if any. Once this is set, the command is not started.
    private(set) var stopRequest: Int32?
    /// Whether any of the command's processes were still running at the end of the run, because SIGKILL did not
    /// terminate them in time.
    private(set) var hasSurvivors = false
    private var received: Set<Signal> = []
    private var isLockLost = false
    /// The exit status to report instead of 0 when the work may be incomplete. It is set when the command has exited
    /// and this program sends a signal to the remaining descendants.
    private var cutShortExit: Exit?
    private var killTime: ContinuousClock.Instant?
    /// The time at which SIGKILL was first sent. This can be later than the planned `killTime`, if this program was
    /// paused.
    private var firstKill: ContinuousClock.Instant?
    private var noticeTime: ContinuousClock.Instant?

    init(_ rules: Rules) { self.rules = rules }

    /// Whether the command should be started again. Applies only with a schedule or `--forever`.
    var startsAgain: Bool {
        guard case .done(let verdict) = phase, stopRequest == nil else { return false }
        return verdict.startsAgain(asLeader: rules.isLeader)
    }

    mutating func handle(_ event: Event, at now: ContinuousClock.Instant) -> [Action] {
        switch event {
        case .started:
            phase = .running
            return []
        case .received(let signal):
            return receive(signal, at: now)
        case .exited(let exit, let remains, let hadTerminal):
            phase = .draining(exit, remains, since: now)
            noticeTime = now + Self.noticeDelay
            guard let key = key(thatCaused: exit, hadTerminal: hadTerminal) else { return [] }
            received.insert(Signal(number: key.number, isFromTerminal: true))
            return [.keep(key)]
        case .checked(let remains):
            return drain(remains, at: now) + dueActions(at: now)
        case .lockLost(let expiry):
            guard needsLock else { return [] }
            // A `--forever` command that exited before the lock was lost must not restart. So leave `isLockLost` false,
            // and only stop the descendants.
            if case .draining = phase, rules.isLeader { return beginGracePeriod(at: now, until: expiry) }
            isLockLost = true
            return beginGracePeriod(at: now, until: expiry)
        case .watchdogDied:
            guard needsLock else { return [] }
            cutShortExit = .code(ExitCode.signal(SIGKILL))
            return beginGracePeriod(at: now, until: now)
        }
    }
}

// MARK: - Signals

extension Supervisor {
    private mutating func receive(_ signal: Signal, at now: ContinuousClock.Instant) -> [Action] {
        let forward = Action.forward(signal.number, to: recipients(of: signal))
        guard signal.number != SIGWINCH else { return needsLock ? [forward] : [] }
        // If the user presses Ctrl-C or Ctrl-\ while no command is running, `keep` records the key press. This program
        // later kills itself with the key's signal.
        let keep: [Action] = signal.isKey ? [.keep(TerminalKey(number: signal.number, missedThisGroup: false))] : []
        received.insert(signal)
        switch phase {
        case .waiting where endsWait(signal):
            stopRequest = signal.number
            return keep + [.endWait]
        case .done where endsWait(signal):
            stopRequest = signal.number
            return keep
        case .waiting, .done:
            received.remove(signal)
            return []
        case .running:
            guard stopRequest == nil, Self.stopSignals.contains(signal.number) else { return [forward] }
            stopRequest = signal.number
            // Print no "waiting for the command to stop" message after Ctrl-C, because interactive programs handle that
            // key as normal input.
            guard !signal.isKey else { return [forward] }
            noticeTime = now + Self.noticeDelay
            return [forward, .check(at: now + Self.noticeDelay)]
        case .draining(_, let remains, _):
            if signal.isKey || Self.stopSignals.contains(signal.number) { stopRequest = signal.number }
            // Mark the work as incomplete, because the forwarded signal may interrupt descendants that are still
            // working.
            if remains != .nothing { cutShortExit = .signal(signal.number) }
            return keep + [forward]
        }
    }

    private func endsWait(_ signal: Signal) -> Bool {
        !rules.isLeader || signal.isFromTerminal || !Self.serviceSignals.contains(signal.number)
    }

    private func recipients(of signal: Signal) -> Recipients {
        // Forward terminal signals to the command's whole process group, as the terminal would do without `redlock`.
        if signal.isFromTerminal { return .group }
        if rules.signalsAll, Self.stopSignals.contains(signal.number) { return .all }
        return if case .running = phase { .command } else { .orphans }
    }

    /// Returns the key press (Ctrl-C or Ctrl-\) that killed the command, if any. While the command has the terminal,
    /// this program cannot see key presses, so it infers them from the exit status.
    private func key(thatCaused exit: Exit, hadTerminal: Bool) -> TerminalKey? {
        guard case .signal(let number) = exit, TerminalKey.signals.contains(number) else { return nil }
        let hasSeenKey = received.contains(Signal(number: number, isFromTerminal: true))
        let wasSentByProcess = hasReceived(number) && !hasSeenKey
        // A command can die of SIGINT or SIGQUIT without any key press. For example, some commands handle SIGTERM by
        // killing themselves with SIGINT.
        let hasOtherCause = wasSentByProcess || hasReceived(SIGTERM) || isLockLost
        guard hadTerminal ? !hasOtherCause : hasSeenKey else { return nil }
        return TerminalKey(number: number, missedThisGroup: hadTerminal)
    }

    private func hasReceived(_ number: Int32) -> Bool { received.contains { $0.number == number } }
}

// MARK: - Descendants

extension Supervisor {
    /// Whether any process is still running for which the lock must be held.
    private var needsLock: Bool {
        switch phase {
        case .waiting, .done, .draining(_, .nothing, _): return false
        case .running: return true
        case .draining(let exit, let remains, _):
            if rules.isLeader || isLockLost || stopRequest != nil { return true }
            return !rules.releasesAtExit && (remains == .work || verdict(for: exit) != .succeeded)
        }
    }

    private mutating func drain(_ remains: Remains, at now: ContinuousClock.Instant) -> [Action] {
        guard case .draining(let exit, _, let exitTime) = phase else { return [] }
        phase = .draining(exit, remains, since: exitTime)
        // If the command died of a signal that this program also received, treat that signal as a stop request.
        if let fatal = received.first(where: { ExitCode.signal($0.number) == exit.shellCode }) {
            stopRequest = fatal.number
        }
        guard needsLock, !hasGivenUpKilling(at: now) else {
            hasSurvivors = needsLock
            phase = .done(verdict(for: exit))
            return []
        }
        // Descendants normally get `settlingTime` to finish their work. Skip that wait if `--signal-all` has signalled
        // them, because they may then exit with their work unfinished.
        let wereSignalled = rules.signalsAll && stopRequest != nil
        guard wereSignalled || exitTime + Self.settlingTime <= now else { return [] }
        if let stopRequest {
            cutShortExit = .signal(stopRequest)
            if remains == .work { return [.terminateOrphans] }
        } else if rules.isLeader {
            // The `--forever` command has exited, and its leftover processes must be terminated. Report that as a
            // failure, with exit code 143 (128 + SIGTERM). A real death by SIGTERM would look like a clean stop to
            // systemd.
            cutShortExit = .code(ExitCode.signal(SIGTERM))
        } else if remains == .work {
            return []
        }
        return beginGracePeriod(at: now)
    }

    private mutating func beginGracePeriod(at now: ContinuousClock.Instant, until limit: ContinuousClock.Instant? = nil)
        -> [Action]
    {
        let end = min(now + rules.grace, limit ?? now + rules.grace)
        // A grace period that has begun can only get shorter.
        let earlier = killTime
        killTime = min(end, earlier ?? end)
        guard now < end else { return [.killAll] }
        return earlier == nil ? [.terminateAll, .check(at: end)] : []
    }

    /// Whether to give up on processes that have survived SIGKILL for `killTimeout`. Always false with `--forever`,
    /// because the command must not restart while its old processes are still running.
    private func hasGivenUpKilling(at now: ContinuousClock.Instant) -> Bool {
        guard let firstKill, !rules.isLeader else { return false }
        return firstKill + Self.killTimeout <= now
    }

    private mutating func dueActions(at now: ContinuousClock.Instant) -> [Action] {
        var actions: [Action] = []
        // Send SIGKILL once the grace period is over, even in the `done` phase. If this program was paused, it may have
        // reached that phase without ever sending SIGKILL.
        if let killTime, killTime <= now {
            firstKill = firstKill ?? now
            actions.append(.killAll)
        }
        if needsLock, let time = noticeTime, time <= now {
            noticeTime = nil
            actions.append(.report(delay))
        }
        return actions
    }

    private var delay: Delay {
        if killTime != nil { return .gracePeriod }
        if case .running = phase { return .commandStopping }
        return stopRequest == nil ? .descendantsWorking : .descendantsStopping
    }
}

// MARK: - The verdict

extension Supervisor {
    private func verdict(for exit: Exit) -> Verdict {
        guard !isLockLost else { return .lost }
        let interruption = stopRequest ?? Self.terminationSignals.last(where: hasReceived)
        switch exit {
        case .code(0):
            if let cutShortExit { return .cutShort(cutShortExit) }
            guard let interruption, !rules.trustsExitCode else { return .succeeded }
            return .unconfirmed(signal: interruption)
        case .signal(let number) where hasReceived(number):
            return .interrupted(exit)
        default:
            // Treat death by SIGKILL as a failure, even if this program received SIGTERM. That SIGTERM may only be a
            // consequence: when the OOM killer kills the command, systemd sends SIGTERM to the service's other
            // processes.
            let wasKilled = exit.shellCode == ExitCode.signal(SIGKILL)
            guard interruption == nil || wasKilled else { return .interrupted(.code(exit.shellCode)) }
            return .failed(exitCode: exit.shellCode)
        }
    }
}
