import RedlockPlatform

// The inputs and outputs of the supervisor.

extension Supervisor {
    struct Rules: Sendable {
        /// The time from SIGTERM to SIGKILL, unless a signal has requested the stop.
        var grace: Duration
        /// `--forever`. The descendants of a leader do not outlive it, because they would hide its crash.
        var isLeader = false
        /// `--release-at-exit`: descendants may work on without the lock.
        var releasesAtExit = false
        /// `--signal-all`: SIGTERM and SIGINT go to all descendants. Other signals do not, because a reload would kill workers.
        var signalsAll = false
        /// Whether exit code 0 means that the command has completed its own work, even after a termination signal.
        var trustsExitCode = true
    }

    struct Signal: Hashable, Sendable {
        let number: Int32
        /// Whether the terminal sent the signal, directly or through a shell or an outer `redlock run`.
        var isFromTerminal = false

        var isKey: Bool { isFromTerminal && TerminalKey.signals.contains(number) }
    }

    /// What is still running of the command and its descendants.
    enum Remains: Sendable {
        case nothing
        /// Only processes that have detached themselves, as gpg-agent does.
        case daemons
        case work
    }

    enum Event: Sendable {
        case started
        case received(Signal)
        /// The command's own process has ended. `hadTerminal` is whether its group was in the foreground.
        case exited(Exit, leaving: Remains, hadTerminal: Bool = false)
        /// Comes at the time of each ``Action/check(at:)``, and regularly after the command has exited.
        case checked(Remains)
        case lockLost
        /// The command is suspended, and too little of the lease is left for a grace period.
        case outOfTime
    }

    enum Action: Hashable, Sendable {
        /// Stop waiting for the lock.
        case endWait
        case forward(Int32, to: Recipients)
        /// Send SIGTERM to each orphan that has had none.
        case terminateOrphans
        case terminateAll
        case killAll
        case check(at: ContinuousClock.Instant)
        /// Die of this key in the end, whatever the verdict is.
        case keep(TerminalKey)
        case report(Delay)
    }

    enum Recipients: Sendable {
        case command, orphans, group, all
    }

    /// Why this program has not ended yet.
    enum Delay: Sendable {
        case commandStopping, descendantsWorking, descendantsStopping, gracePeriod
    }
}
