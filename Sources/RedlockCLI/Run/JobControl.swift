import RedlockHost
import RedlockPlatform

/// Implements shell job control for `redlock run`: Ctrl-Z, `fg`, and passing the terminal to the command.
///
/// When the command is suspended, the shell expects this program to be suspended too. That stops lock renewal, so this
/// program suspends all descendants first. After `fg`, the descendants resume, unless the lease has expired. Then
/// they are killed first.
@MainThread
final class JobControl {
    /// The maximum delay between SIGTSTP and SIGSTOP, during which processes can suspend themselves. A nested
    /// `redlock run` halves the delay, so that it can stop its own descendants before it receives SIGSTOP.
    private static let stopTime = Duration.milliseconds(800 >> HeldLocks.inherited.depth)

    private let descendants: Descendants
    private let terminal: ControllingTerminal
    /// Stops the descendants if the lock is lost, and returns whether it is.
    private let stopIfLockIsLost: () -> Bool
    /// Whether this program has received SIGTSTP and is waiting for the command to suspend.
    private var isSuspendWanted = false

    init(_ descendants: Descendants, terminal: ControllingTerminal, stopIfLockIsLost: @escaping () -> Bool) {
        self.descendants = descendants
        self.terminal = terminal
        self.stopIfLockIsLost = stopIfLockIsLost
    }

    /// Forwards SIGTSTP to the running command, which decides whether to suspend itself.
    func askCommandToSuspend() {
        isSuspendWanted = true
        try? descendants.signal(SIGTSTP, to: .group)
    }

    /// Handles SIGTSTP after the command has exited.
    func suspendWithOrphans() {
        guard suspendDescendants() else { return }
        _ = ProcessStart.stop(withGroup: false)
        _ = stopIfLockIsLost()
        try? descendants.signal(SIGCONT, to: .all)
    }

    /// Called when another member of this program's group has used the terminal, so that the kernel has suspended the
    /// members that do not block the signal. If one of them is a calling script, the shell may see that first, and take
    /// the terminal; `fg` then continues the job.
    func pipelineWantsTerminal() {
        guard terminal.belongs(to: descendants.watchdog.command) else { return }
        terminal.takeBack(from: descendants.watchdog.command)
        kill(0, SIGCONT)
    }

    /// Called when the command has been suspended.
    ///
    /// - If the command needs the terminal and this program is in the foreground, gives the terminal to the command.
    /// - Otherwise, if the cause is shell job control (such as Ctrl-Z), suspends this program too.
    func commandWasSuspended(by signal: Int32) {
        let group = descendants.watchdog.command
        let wantsTerminal = signal == SIGTTIN || signal == SIGTTOU
        let hasTerminal = terminal.belongs(to: group)
        // A nested `redlock run` may just have given the terminal back to the command's group.
        if wantsTerminal, terminal.isInForeground || hasTerminal {
            terminal.give(to: group)
            try? descendants.signal(SIGCONT, to: .group)
            return
        }
        // Suspend this program only if shell job control suspended the command. While the command has the terminal, any
        // stop signal counts, because some programs turn Ctrl-Z into SIGSTOP.
        let isJobControl = wantsTerminal || signal == SIGTSTP || hasTerminal
        guard terminal.exists || isSuspendWanted, isJobControl else { return }
        isSuspendWanted = false
        guard suspendDescendants() else { return }
        terminal.takeBack(from: group)
        // Suspend this program's group as the kernel would have done without it. The shell, or an outer `redlock run`,
        // then knows that the job needs the terminal.
        let hasStopped = ProcessStart.stop(
            withGroup: hasTerminal || wantsTerminal, by: wantsTerminal ? signal : SIGTSTP)
        _ = stopIfLockIsLost()
        if hasTerminal, descendants.watchdog.hasGroup { terminal.give(to: group) }
        // If this program failed to suspend itself, no shell will give it the terminal. A command that needs the
        // terminal would then stop again at once, so leave it suspended.
        if hasStopped || !wantsTerminal { try? descendants.signal(SIGCONT, to: .all) }
    }

    /// Whether all descendants are suspended, or the watchdog has confirmed that none is left.
    private var hasSettled: Bool {
        let living = descendants.members().filter { !$0.hasEnded }
        return living.isEmpty ? descendants.remains == .nothing : living.allSatisfy(\.isStopped)
    }

    /// Suspends the command and all descendants, or stops them if the lock is lost. Returns true only if they were
    /// suspended.
    private func suspendDescendants() -> Bool {
        do {
            // Send SIGTSTP first because, unlike SIGSTOP, it can be caught. A descendant such as a nested `redlock run`
            // needs that chance to suspend its own children.
            try descendants.signal(SIGTSTP, to: .all)
            // This loop blocks the main thread, which normally handles a lost lock. So the loop checks the lease
            // itself.
            let deadline = ContinuousClock.now + Self.stopTime
            while .now < deadline, !stopIfLockIsLost(), !hasSettled { usleep(5_000) }
            guard descendants.remains != .nothing, !stopIfLockIsLost() else { return false }
            try descendants.signal(SIGSTOP, to: .all)
            return true
        } catch {
            return false
        }
    }
}
