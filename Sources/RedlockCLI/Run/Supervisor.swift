import RedlockPlatform

/// Decides what happens to one run of the command. It has no effects: ``ChildRunner`` reports the events, and performs the actions.
///
/// A program should behave under the lock as it does without it, and no work may go on after the lock. Three rules give both:
///
/// 1. A signal ends the wait for the lock. Later it goes only to the command, as under tini and Docker, because a program with
///    workers stops them in its own order. When the command has exited, its orphans take its place.
/// 2. The lock is held until the descendants have ended too. After a request to stop, each orphan gets one SIGTERM and takes its time.
///    If the lock is lost or a leader exits by itself, all descendants get SIGTERM, and SIGKILL after the grace period.
/// 3. The run ends with one ``Verdict``, which is a success only if all of the work is complete.
struct Supervisor {
    enum Phase {
        case waiting
        case running
        /// The command has exited, and its descendants may still run.
        case draining(Exit, Remains, since: ContinuousClock.Instant)
        case done(Verdict)
    }

    /// How long a stop or the descendants may take before a line says so.
    static let noticeDelay = Duration.seconds(3)
    /// How long descendants may take to end by themselves. Helpers such as `tee` end when the command's exit closes their input.
    static let settlingTime = Duration.milliseconds(500)
    /// For how long SIGKILL is repeated. A process may fork just before the signal, and one that hangs in the kernel never ends.
    static let killTimeout = Duration.seconds(3)
    static let terminationSignals = [SIGHUP, SIGINT, SIGQUIT, SIGTERM]
    /// HUP and QUIT often have other meanings, such as a reload or a thread dump.
    private static let stopSignals = [SIGINT, SIGTERM]
    /// A standby ignores these, because they ask a running service to reload, or to reopen its log.
    private static let serviceSignals = [SIGHUP, SIGUSR1, SIGUSR2, SIGALRM]

    let rules: Rules
    private(set) var phase = Phase.waiting
    /// The signal that has asked this program to end. The command is not started after that.
    private(set) var stopRequest: Int32?
    /// Whether processes that the lock has covered were still running at the verdict, because SIGKILL has not ended them.
    private(set) var hasSurvivors = false
    private var received: Set<Signal> = []
    private var isLockLost = false
    /// How this program ends in place of exit code 0, because it has signalled descendants that outlived the command.
    private var cutShortExit: Exit?
    private var killTime: ContinuousClock.Instant?
    /// When SIGKILL was first sent. It is later than `killTime` if this program was paused.
    private var firstKill: ContinuousClock.Instant?
    private var noticeTime: ContinuousClock.Instant?

    init(_ rules: Rules) { self.rules = rules }

    /// Whether the command is due to start again, if there is a schedule or `--forever`.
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
        case .lockLost:
            guard needsLock else { return [] }
            // A leader that has exited by itself must not start again.
            if case .draining = phase, rules.isLeader { return beginGracePeriod(at: now) }
            isLockLost = true
            return beginGracePeriod(at: now)
        case .outOfTime:
            isLockLost = true
            killTime = now
            return [.killAll]
        }
    }
}

// MARK: - Signals

extension Supervisor {
    private mutating func receive(_ signal: Signal, at now: ContinuousClock.Instant) -> [Action] {
        let forward = Action.forward(signal.number, to: recipients(of: signal))
        guard signal.number != SIGWINCH else { return needsLock ? [forward] : [] }
        // Only a running command can handle a key.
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
            // An interactive program takes Ctrl-C for part of its normal use.
            guard !signal.isKey else { return [forward] }
            noticeTime = now + Self.noticeDelay
            return [forward, .check(at: now + Self.noticeDelay)]
        case .draining(_, let remains, _):
            if signal.isKey || Self.stopSignals.contains(signal.number) { stopRequest = signal.number }
            // No exit code shows whether the signal kills an orphan.
            if remains != .nothing { cutShortExit = .signal(signal.number) }
            return keep + [forward]
        }
    }

    private func endsWait(_ signal: Signal) -> Bool {
        !rules.isLeader || signal.isFromTerminal || !Self.serviceSignals.contains(signal.number)
    }

    private func recipients(of signal: Signal) -> Recipients {
        // Without this program, the terminal would signal the command's whole group.
        if signal.isFromTerminal { return .group }
        if rules.signalsAll, Self.stopSignals.contains(signal.number) { return .all }
        return if case .running = phase { .command } else { .orphans }
    }

    /// The key that has killed the command, if any. While the command has the terminal, this program does not receive the keys.
    private func key(thatCaused exit: Exit, hadTerminal: Bool) -> TerminalKey? {
        guard case .signal(let number) = exit, TerminalKey.signals.contains(number) else { return nil }
        let hasSeenKey = received.contains(Signal(number: number, isFromTerminal: true))
        let wasSentByProcess = hasReceived(number) && !hasSeenKey
        // Some commands turn TERM into INT.
        let hasOtherCause = wasSentByProcess || hasReceived(SIGTERM) || isLockLost
        guard hadTerminal ? !hasOtherCause : hasSeenKey else { return nil }
        return TerminalKey(number: number, missedThisGroup: hadTerminal)
    }

    private func hasReceived(_ number: Int32) -> Bool { received.contains { $0.number == number } }
}

// MARK: - Descendants

extension Supervisor {
    /// Whether any process runs that the lock covers.
    private var needsLock: Bool {
        switch phase {
        case .waiting, .done, .draining(_, .nothing, _): return false
        case .running: return true
        case .draining(let exit, let remains, _):
            if rules.isLeader || isLockLost || stopRequest != nil { return true }
            // After a failure, what looks like daemons may be the workers of a crashed parent.
            return !rules.releasesAtExit && (remains == .work || exit != .code(0))
        }
    }

    private mutating func drain(_ remains: Remains, at now: ContinuousClock.Instant) -> [Action] {
        guard case .draining(let exit, _, let exitTime) = phase else { return [] }
        phase = .draining(exit, remains, since: exitTime)
        // Any signal that has ended the command was a request to stop.
        if let fatal = received.first(where: { ExitCode.signal($0.number) == exit.shellCode }) {
            stopRequest = fatal.number
        }
        guard needsLock, !hasGivenUpKilling(at: now) else {
            hasSurvivors = needsLock
            phase = .done(verdict(for: exit))
            return []
        }
        // With `--signal-all`, the descendants may be dying of the request.
        let wereSignalled = rules.signalsAll && stopRequest != nil
        guard wereSignalled || exitTime + Self.settlingTime <= now else { return [] }
        if let stopRequest {
            cutShortExit = .signal(stopRequest)
            return [.terminateOrphans]
        }
        guard rules.isLeader else { return remains == .daemons ? [.terminateOrphans] : [] }
        // Nobody has asked for this stop, and systemd would call a death by SIGTERM clean.
        cutShortExit = .code(ExitCode.signal(SIGTERM))
        return beginGracePeriod(at: now)
    }

    private mutating func beginGracePeriod(at now: ContinuousClock.Instant) -> [Action] {
        guard killTime == nil else { return [] }
        killTime = now + rules.grace
        return [.terminateAll, .check(at: now + rules.grace)]
    }

    /// A leader never gives up, because its next run must not start beside the processes of this one.
    private func hasGivenUpKilling(at now: ContinuousClock.Instant) -> Bool {
        guard let firstKill, !rules.isLeader else { return false }
        return firstKill + Self.killTimeout <= now
    }

    private mutating func dueActions(at now: ContinuousClock.Instant) -> [Action] {
        var actions: [Action] = []
        // This includes the last check, which may be the first after the grace period if this program was paused.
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
            // When the kernel kills a process for its memory, systemd sends SIGTERM to the rest of the unit.
            let wasKilled = exit.shellCode == ExitCode.signal(SIGKILL)
            guard interruption == nil || wasKilled else { return .interrupted(.code(exit.shellCode)) }
            return .failed(exitCode: exit.shellCode)
        }
    }
}
