import RedlockPlatform

// The inputs and outputs of the supervisor.

extension Supervisor {
    struct Rules: Sendable {
        /// The delay between SIGTERM and SIGKILL after the lock is lost, or after a `--forever` command exits by
        /// itself. A SIGTERM that is only forwarded does not start this timer.
        var grace: Duration
        /// `--forever`: the command is a leader, a service that runs for as long as it holds the lock. When a leader
        /// exits, its descendants are terminated. Otherwise the workers of a crashed leader would keep the lock held,
        /// and no other machine could take over.
        var isLeader = false
        /// `--release-at-exit`: the lock is released when the command exits, even if descendants are still running.
        var releasesAtExit = false
        /// `--signal-all`: SIGTERM and SIGINT are forwarded to all descendants. Other signals are not, because a reload
        /// signal would kill worker processes.
        var signalsAll = false
        /// Whether exit code 0 counts as a success even if a termination signal arrived while the command was running.
        var trustsExitCode = true
    }

    struct Signal: Hashable, Sendable {
        let number: Int32
        /// Whether the terminal sent the signal, directly or through a shell or an outer `redlock run`.
        var isFromTerminal = false

        var isKey: Bool { isFromTerminal && TerminalKey.signals.contains(number) }
    }

    /// The kind of processes that are still running, among the command and its descendants.
    enum Remains: Sendable {
        case nothing
        /// Only daemons are left: processes that have detached themselves, as gpg-agent does.
        case daemons
        case work
    }

    enum Event: Sendable {
        case started
        case received(Signal)
        /// The command's main process has exited. `hadTerminal` is true if its process group was in the foreground.
        case exited(Exit, leaving: Remains, hadTerminal: Bool = false)
        /// Reports which processes are still running. This event answers each ``Action/check(at:)``, and is also sent
        /// periodically after the command has exited.
        case checked(Remains)
        case lockLost
        /// The command is suspended, and the lease expires too soon for a graceful stop. All processes must be killed
        /// now.
        case outOfTime
    }

    enum Action: Hashable, Sendable {
        /// Stop waiting for the lock.
        case endWait
        case forward(Int32, to: Recipients)
        /// Send SIGTERM to each orphan that has not received it yet.
        case terminateOrphans
        case terminateAll
        case killAll
        case check(at: ContinuousClock.Instant)
        /// Remember that Ctrl-C or Ctrl-\ was pressed. This program then ends by killing itself with SIGINT or SIGQUIT,
        /// regardless of the command's result.
        case keep(TerminalKey)
        case report(Delay)
    }

    enum Recipients: Sendable {
        case command, orphans, group, all
    }

    /// The reason why this program is still waiting, for the message to the user.
    enum Delay: Sendable {
        case commandStopping, descendantsWorking, descendantsStopping, gracePeriod
    }
}
