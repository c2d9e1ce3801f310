import RedlockHost
import RedlockPlatform

/// Ctrl-Z, `fg` and the hand-over of the terminal.
///
/// A shell expects this program to be suspended when the command is, but a suspended program renews no lock. So all descendants
/// are suspended first, and they continue only if enough of the lease is left. Otherwise they are killed.
@MainThread
final class JobControl {
    /// The time from SIGTSTP to SIGSTOP, for processes that do not stop by themselves. An inner `redlock run` must be done
    /// before the outer one stops it.
    private static let stopTime = Duration.milliseconds(800 >> HeldLocks.inherited.depth)

    private let descendants: Descendants
    private let terminal: ControllingTerminal
    /// Whether less than the grace period is left of the lease, so that the command could not handle a SIGTERM under the lock.
    private let isOutOfTime: () -> Bool
    private let kill: () -> Void
    /// This program has received SIGTSTP, and waits until the command is suspended.
    private var isSuspendWanted = false

    init(
        _ descendants: Descendants, terminal: ControllingTerminal, isOutOfTime: @escaping () -> Bool,
        kill: @escaping () -> Void
    ) {
        self.descendants = descendants
        self.terminal = terminal
        self.isOutOfTime = isOutOfTime
        self.kill = kill
    }

    /// Handles SIGTSTP while the command runs. The command decides whether to stop.
    func askCommandToSuspend() {
        isSuspendWanted = true
        try? descendants.command.signalGroup(SIGTSTP)
    }

    /// Handles SIGTSTP after the command has exited.
    func suspendWithOrphans() {
        guard suspendDescendants() else { return }
        _ = ProcessStart.stop(withGroup: false)
        killIfOutOfTime()
        try? descendants.signal(SIGCONT, to: .all)
    }

    /// If the command wants the terminal and this program's group has it, the command gets it. If job control has suspended the
    /// command, this program is suspended too.
    func commandWasSuspended(by signal: Int32) {
        let group = descendants.command.id
        let wantsTerminal = signal == SIGTTIN || signal == SIGTTOU
        if wantsTerminal, terminal.isInForeground { return terminal.give(to: group) }
        let hasTerminal = terminal.belongs(to: group)
        // Some programs react to SIGTSTP by stopping themselves with SIGSTOP. Otherwise a user sent the SIGSTOP; then
        // the holder's work is not done, and the lock is kept.
        let isJobControl = wantsTerminal || signal == SIGTSTP || hasTerminal
        guard terminal.exists || isSuspendWanted, isJobControl else { return }
        isSuspendWanted = false
        guard suspendDescendants() else { return }
        terminal.takeBack(from: group)
        // An outer `redlock run` may have the terminal, and hands it to a group that is stopped for it.
        let asksOuter = wantsTerminal && HeldLocks.inherited.depth > 0
        let hasStopped = ProcessStart.stop(withGroup: hasTerminal || asksOuter, by: asksOuter ? signal : SIGTSTP)
        killIfOutOfTime()
        if hasTerminal { terminal.give(to: group) }
        // If no shell could continue this program, the kernel has not stopped it. In that case do not continue a
        // command that waits for the terminal: it would be stopped again at once.
        if hasStopped || !wantsTerminal { try? descendants.signal(SIGCONT, to: .all) }
    }

    private func hasWork() -> Bool {
        ChildProcess.reapOthers(than: descendants.command)
        return descendants.remains != .nothing
    }

    private func killIfOutOfTime() {
        if isOutOfTime(), hasWork() { kill() }
    }

    /// Returns false if that is not permitted, or if the descendants have ended or were killed.
    private func suspendDescendants() -> Bool {
        do {
            // A member may have to stop processes of another group first, as an inner `redlock run` does.
            try descendants.signal(SIGTSTP, to: .all)
            // Nothing else runs on this thread meanwhile, so the wait ends before the lock expires.
            let deadline = ContinuousClock.now + Self.stopTime
            while .now < deadline, !isOutOfTime(),
                descendants.members().contains(where: { !$0.isStopped && !$0.hasEnded })
            { usleep(5_000) }
            guard hasWork(), !isOutOfTime() else {
                killIfOutOfTime()
                return false
            }
            try descendants.signal(SIGSTOP, to: .all)
            return true
        } catch {
            return false
        }
    }
}
