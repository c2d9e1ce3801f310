import RedlockPlatform

/// The terminal from which this program was started.
///
/// The command is a process group of its own. It gets the terminal only when it asks for it, and the kernel stops it
/// for asking. Until then this program's group has the terminal. So the terminal's keys reach this program and
/// everything that was started with it, such as a pager behind it or the script around it.
struct ControllingTerminal: Sendable {
    /// Nil if there is no terminal, as in a service or a cron job.
    private let descriptor: Int32?
    /// The processes that pass the hang-up of the terminal on.
    private let shells = [getppid(), getsid(0)]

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

    /// Whether this program is in the foreground now. The shell may have put it into the background meanwhile.
    var isInForeground: Bool { belongs(to: getpgrp()) }

    /// Whether this process group is in the foreground now.
    func belongs(to group: pid_t) -> Bool {
        descriptor.map { tcgetpgrp($0) == group } ?? false
    }

    /// Gives the terminal to a process group, if this program has it.
    func give(to group: pid_t) {
        guard isInForeground, let descriptor else { return }
        tcsetpgrp(descriptor, group)
        // The group may have asked for the terminal before it had it, and the kernel may have stopped it for that.
        kill(-group, SIGCONT)
    }

    /// Takes the terminal back, if the group has it.
    func takeBack(from group: pid_t) {
        guard let descriptor, belongs(to: group) else { return }
        tcsetpgrp(descriptor, getpgrp())
    }
}
