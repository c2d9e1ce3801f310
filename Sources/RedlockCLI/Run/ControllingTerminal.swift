import RedlockPlatform

/// The terminal from which this program was started.
///
/// The child process starts in the background, in its own process group. This program's group stays in the foreground,
/// so that Ctrl-C also reaches the calling script, or a pager in the same pipeline. If the child tries to use the
/// terminal, the kernel suspends the child with SIGTTIN or SIGTTOU. Only then does the child move to the foreground.
/// The terminal moves back in the same way, when another program of the pipeline uses it.
@MainThread
final class ControllingTerminal {
    /// The descriptor of /dev/tty; nil if there is no terminal, as in a service or a cron job.
    private let descriptor: Int32?
    /// The processes that may forward SIGHUP when the terminal hangs up: the parent and the session leader.
    private let shells = [getppid(), getsid(0)]
    /// The terminal's modes before the child got it.
    private var modes: termios?

    init() {
        let opened = unsafe open("/dev/tty", O_RDWR | O_CLOEXEC)
        descriptor = opened >= 0 ? opened : nil
    }

    var exists: Bool { descriptor != nil }

    private var hasHungUp: Bool { descriptor.map { tcgetpgrp($0) < 0 } ?? false }

    /// Whether the signal comes from the terminal, directly or through a shell or an outer `redlock run`.
    func hasSent(_ signal: ReceivedSignal) -> Bool {
        guard !signal.isFromTerminal, !signal.isKey else { return true }
        let isRelayed = shells.contains(signal.sender) || HeldLocks.inherited.hasHolder(signal.sender)
        return signal.number == SIGHUP && hasHungUp && isRelayed
    }

    /// Whether this program's process group is currently in the foreground. The shell can move it to the background at
    /// any time.
    var isInForeground: Bool { belongs(to: getpgrp()) }

    /// Whether `group` is currently the terminal's foreground process group.
    func belongs(to group: pid_t) -> Bool {
        descriptor.map { tcgetpgrp($0) == group } ?? false
    }

    /// Makes `group` the foreground process group. Does nothing unless this program is in the foreground.
    func give(to group: pid_t) {
        guard isInForeground, let descriptor else { return }
        var current = termios()
        if modes == nil, unsafe tcgetattr(descriptor, &current) == 0 { modes = current }
        tcsetpgrp(descriptor, group)
    }

    /// Moves this program's group back to the foreground, if `group` is the foreground group.
    ///
    /// - Parameter restoringModes: Whether to undo the child's changes, such as a hidden echo. Shells do that for a job
    ///   that a signal has killed, but they see only this program's status.
    func takeBack(from group: pid_t, restoringModes: Bool = false) {
        guard let descriptor, belongs(to: group) else { return }
        tcsetpgrp(descriptor, getpgrp())
        if restoringModes, var modes { unsafe tcsetattr(descriptor, TCSANOW, &modes) }
    }
}
