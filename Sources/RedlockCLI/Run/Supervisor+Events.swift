import RedlockPlatform

// The inputs and outputs of the supervisor.

extension Supervisor {
    struct Rules: Sendable {
        /// The delay between SIGTERM and SIGKILL. It applies when the lock is lost, to the daemons of a run that has
        /// not succeeded, and when a `--forever` child process exits by itself. A forwarded SIGTERM does not start this
        /// timer.
        var grace: Duration
        /// `--forever`: the child process is a leader, a service that runs for as long as it holds the lock. When a
        /// leader exits, its descendants are terminated, so that leftover workers cannot keep the lock held.
        var isLeader = false
        /// `--release-at-exit`: release the lock when the child process exits, even if descendants are still running.
        var releasesAtExit = false
        /// `--signal-all`: SIGTERM and SIGINT are forwarded to all descendants. Other signals are not, because a reload
        /// signal would kill worker processes.
        var signalsAll = false
        /// Whether the child process's exit code 0 counts as a success even after a termination signal.
        var trustsExitCode = true
    }

    struct Signal: Hashable, Sendable {
        let number: Int32
        /// Whether the terminal sent the signal, directly or through a shell or an outer `redlock run`.
        var isFromTerminal = false

        var isKey: Bool { isFromTerminal && TerminalKey.signals.contains(number) }
    }

    /// Describes whether the child process or any of its descendants is still running.
    enum Remains: Sendable {
        case nothing
        /// Only daemons are left: processes that have detached themselves, as gpg-agent does.
        case daemons
        case work
    }

    enum Event: Sendable {
        case started
        case received(Signal)
        /// The child process has exited. `hadTerminal` is true if its process group was in the foreground.
        case exited(Exit, leaving: Remains, hadTerminal: Bool = false)
        /// Reports which processes are still running. Sent in response to each ``Action/check(at:)``, and periodically
        /// after the child process has exited.
        case checked(Remains)
        /// The lock is lost. The grace period ends at `expiry` at the latest.
        case lockLost(expiry: ContinuousClock.Instant)
        /// The watchdog has died, so nothing would stop the work if this program died too.
        case watchdogDied
    }

    enum Action: Hashable, Sendable {
        /// Stop waiting for the lock.
        case endWait
        case forward(Int32, to: Recipients)
        /// Send SIGTERM to each orphan (a descendant whose parent has exited), at most once per process.
        case terminateOrphans
        case terminateAll
        case killAll
        case check(at: ContinuousClock.Instant)
        /// Remember that Ctrl-C or Ctrl-\ was pressed. This program later kills itself with SIGINT or SIGQUIT,
        /// regardless of the child's exit status.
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
