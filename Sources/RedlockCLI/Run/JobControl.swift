import RedlockHost
import RedlockPlatform

/// Implements shell job control for `redlock run`: Ctrl-Z, `fg`, and passing the terminal to the command.
///
/// When the command is suspended, the shell expects this program to be suspended too. But a suspended program cannot
/// renew the lock. So this program suspends all descendants before it suspends itself. When it resumes, it continues
/// them if enough of the lease is left, and otherwise kills them.
@MainThread
final class JobControl {
    /// The time that processes get to suspend themselves after SIGTSTP, before they are sent SIGSTOP. The time is
    /// halved for each level of nested `redlock run`, so that the inner one finishes before the outer one stops it.
    private static let stopTime = Duration.milliseconds(800 >> HeldLocks.inherited.depth)

    private let descendants: Descendants
    private let terminal: ControllingTerminal
    /// Whether the lease expires too soon for the usual delay between SIGTERM and SIGKILL (`--grace`). If so, the
    /// command must be killed at once. Always false if `--grace` allows the command to outlast the lock.
    private let isOutOfTime: () -> Bool
    private let kill: () -> Void
    /// Whether this program has received SIGTSTP and is waiting for the command to suspend.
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

    /// Forwards SIGTSTP to the running command, which decides whether to suspend itself.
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

    /// Called when the command has been suspended.
    ///
    /// - If the command needs the terminal and this program is in the foreground, gives the terminal to the command.
    /// - Otherwise, if the cause is shell job control (such as Ctrl-Z), suspends this program too.
    func commandWasSuspended(by signal: Int32) {
        let group = descendants.command.id
        let wantsTerminal = signal == SIGTTIN || signal == SIGTTOU
        if wantsTerminal, terminal.isInForeground { return terminal.give(to: group) }
        let hasTerminal = terminal.belongs(to: group)
        // Suspend this program too only if shell job control suspended the command. After a manual `kill -STOP`, keep
        // running and renewing the lock. SIGSTOP does count as job control if the command is in the foreground, because
        // some programs handle Ctrl-Z by sending themselves SIGSTOP.
        let isJobControl = wantsTerminal || signal == SIGTSTP || hasTerminal
        guard terminal.exists || isSuspendWanted, isJobControl else { return }
        isSuspendWanted = false
        guard suspendDescendants() else { return }
        terminal.takeBack(from: group)
        // If this program runs under another `redlock run`, only that outer process can hand over the terminal. To
        // request it, suspend our process group with the same SIGTTIN or SIGTTOU that suspended the command.
        let asksOuter = wantsTerminal && HeldLocks.inherited.depth > 0
        let hasStopped = ProcessStart.stop(withGroup: hasTerminal || asksOuter, by: asksOuter ? signal : SIGTSTP)
        killIfOutOfTime()
        if hasTerminal { terminal.give(to: group) }
        // Resume the descendants, with one exception: the command needs the terminal, but no shell can move this
        // program to the foreground (`hasStopped` is false). The kernel would just suspend the command again.
        if hasStopped || !wantsTerminal { try? descendants.signal(SIGCONT, to: .all) }
    }

    private func hasWork() -> Bool {
        ChildProcess.reapOthers(than: descendants.command)
        return descendants.remains != .nothing
    }

    private func killIfOutOfTime() {
        if isOutOfTime(), hasWork() { kill() }
    }

    /// Suspends the command and all descendants. Returns false if signalling them is not permitted, or if they have
    /// exited or were killed.
    private func suspendDescendants() -> Bool {
        do {
            // Send SIGTSTP first because, unlike SIGSTOP, it can be caught. A descendant such as a nested `redlock run`
            // needs that chance to suspend its own children.
            try descendants.signal(SIGTSTP, to: .all)
            // This wait blocks the main thread, which therefore cannot react to a lost lock. So stop waiting before the
            // lock expires.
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
