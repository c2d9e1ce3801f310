import CRedlockProcess
import RedlockHost
import RedlockPlatform

/// The command of `redlock run` and all its descendants.
///
/// Signalling the command's process group is not enough, because programs such as `timeout` and `setsid` leave the
/// group. So the command runs below a `Watchdog`, which adopts orphans. The rule: *work is what descends from the
/// watchdog, and no ID is signalled that may have been reused* (``ProcessEntry/signal(_:)``). This program is a
/// subreaper too, and takes the watchdog's place if that dies.
final class Descendants {
    /// Whether all descendants can be found. Without /proc, or where subreapers are forbidden, signals go to the
    /// command's process group instead.
    private let areVisible: Bool = cprocess_adopt_orphans() && ProcessEntry.isAvailable

    /// The children of this process that are no work: those of a shell that ran `exec redlock`, and their orphans.
    private var strangers: Set<pid_t> =
        ChildProcess.hasAny ? Set(ProcessEntry.all().filter { $0.parent == getpid() }.map(\.id)) : []
    /// A pipe that all descendants inherit. Daemons close the pipe, while background work keeps it open. If the pipe
    /// could not be created, no descendant is treated as a daemon.
    private let pipe = InheritedPipe()
    /// The processes that have already been sent SIGTERM. Many programs abort their work on a second SIGTERM.
    private var terminated: Set<pid_t> = []
    /// Whether this program has reaped the watchdog.
    private var isWatchdogGone = false

    let watchdog: Watchdog

    /// Starts the command. `start` gets the pipe's descriptor, which the command must inherit.
    init(starting start: (Int32?) throws -> Watchdog) throws {
        OutputStreams.distinguishNull()
        watchdog = try start(pipe?.writeEnd)
        pipe?.closeWriteEnd()
    }

    /// Notes the orphans that this program has adopted from strangers, which it could not tell from work after the
    /// watchdog's death. Returns false if there can be none.
    func noteStrangers() -> Bool {
        guard !strangers.isEmpty, !isWatchdogGone else { return false }
        let children = Set(ProcessEntry.children(of: getpid()).map(\.id))
        let watchdog = watchdog.process.id
        if children.contains(watchdog), ProcessEntry(watchdog)?.hasEnded == false {
            strangers = children.subtracting([watchdog])
        }
        return true
    }

    /// Reaps the children of this program, and continues the watchdog if it is stopped. Returns true once if the
    /// watchdog has died and left descendants behind.
    func reap() -> Bool {
        ChildProcess.reapOthers(than: isWatchdogGone ? nil : watchdog.process)
        guard !isWatchdogGone else { return false }
        switch watchdog.process.poll() {
        case nil: break
        case .stopped: watchdog.process.signal(SIGCONT)
        case .exited, .signalled, .unknown: isWatchdogGone = true
        }
        return isWatchdogGone && !(watchdog.isFinished && watchdog.hasCommandExited)
    }

    /// Returns the command's status if it has exited, or has stopped since the last call. Otherwise returns nil. The
    /// kernel kills the command if the watchdog dies.
    func pollCommand() -> ChildProcess.Status? {
        watchdog.pollCommand() ?? (isWatchdogGone ? .signalled(SIGKILL) : nil)
    }

    /// Ends the watchdog. The descendants that are left keep running.
    func dismissWatchdog() {
        if !exchange(&isWatchdogGone, with: true) { watchdog.dismiss() }
    }
}

// MARK: - Finding them

extension Descendants {
    /// The process from which all work descends; nil if none is left.
    private var root: pid_t? { watchdog.isFinished ? nil : isWatchdogGone ? getpid() : watchdog.process.id }

    /// Returns the command and its descendants, parents first. The watchdog of a nested run is left out, and its
    /// children count as children of its owner.
    ///
    /// - Parameter isSkipped: Returns true for a process whose descendants should be omitted.
    func members(skippingBelow isSkipped: (ProcessEntry) -> Bool = { _ in false }) -> [ProcessEntry] {
        guard let root else { return [] }
        var all = Dictionary(grouping: ProcessEntry.all(), by: \.parent)
        let visible = Set(all[root, default: []].map(\.id))
        all[root, default: []] += ProcessEntry.children(of: root).filter { !visible.contains($0.id) }
        func children(of parent: pid_t) -> [ProcessEntry] {
            all[parent, default: []].flatMap { $0.name == Watchdog.name ? children(of: $0.id) : [$0] }.map { child in
                var child = child
                child.parent = parent
                return child
            }
        }
        var found = children(of: root).filter(isWork)
        var index = 0
        while index < found.count {
            if !isSkipped(found[index]) { found += children(of: found[index].id) }
            index += 1
        }
        return found
    }

    private func isWork(_ childOfRoot: ProcessEntry) -> Bool {
        !isWatchdogGone || !strangers.contains(childOfRoot.id)
    }

    /// The kind of descendants that are still running: working processes, only daemons, or none.
    ///
    /// If any descendant exists, the scan of /proc finds at least one, even while processes fork and exit. One
    /// descendant is always a direct child of the watchdog, and stays in /proc until the watchdog reaps it.
    var remains: Supervisor.Remains {
        // A descendant that cannot be found in /proc is still detected if it keeps the inherited pipe open.
        guard !watchdog.hasGroup, pipe?.isAtEnd != false else { return .work }
        guard !watchdog.isFinished else { return .nothing }
        guard !isWatchdogGone else { return members().isEmpty ? .nothing : .work }
        return watchdog.withoutReaping(hasOnlyDaemons) == true ? .daemons : .work
    }

    /// Descendants are daemons if they have closed the inherited pipe, left this Unix session and redirected their
    /// output, as gpg-agent and ssh's control master do. Without /proc, all are work.
    private func hasOnlyDaemons() -> Bool {
        let found = members()
        let session = getsid(0)
        guard pipe != nil, !found.isEmpty, found.allSatisfy({ $0.session != session }),
            !found.contains(where: { !$0.hasEnded && OutputStreams.mayBeHeld(by: $0) })
        else { return false }
        // A worker that has just forked and exited seems to have no output. A second scan finds its child.
        return members().count == found.count
    }
}

// MARK: - Signalling them

extension Descendants {
    /// Sends a signal to the given processes.
    ///
    /// - Throws: `notPermitted` if a recipient runs as another user and this program lacks permission to signal it.
    func signal(_ number: Int32, to recipients: Supervisor.Recipients) throws(ChildProcess.SignalFailure) {
        do throws(ChildProcess.SignalFailure) {
            switch recipients {
            case .command:
                try ChildProcess.signal(number, to: watchdog.command) { !watchdog.hasCommandExited && !isWatchdogGone }
            case .group: try watchdog.signalGroup(number)
            case .orphans: signalOrphans(number)
            case .all where number == SIGKILL: try killAll()
            case .all: try signalAll(number)
            }
        } catch .gone {}
    }

    /// Sends SIGTERM to each orphan (a descendant whose parent has exited) that has not received it yet. If an orphan
    /// exits without stopping its own children, they become orphans, and the next call signals them.
    func terminateOrphans() { signalOrphans(SIGTERM, except: terminated) }

    /// Sends SIGTERM to the command's group, and to each other descendant that has not received it yet.
    func terminateAll() throws(ChildProcess.SignalFailure) {
        try signalAll(SIGTERM, except: terminated)
        // A suspended process cannot handle SIGTERM until it is continued.
        try signalAll(SIGCONT)
    }

    private func signalOrphans(_ number: Int32, except done: Set<pid_t> = []) {
        let numbers = number == SIGTERM ? [SIGTERM, SIGCONT] : [number]
        if areVisible {
            let orphans = members { _ in true }.filter { !done.contains($0.id) }
            for number in numbers { for orphan in orphans { orphan.signal(number) } }
            if number == SIGTERM { terminated.formUnion(orphans.map(\.id)) }
        } else if !done.contains(-watchdog.command) {
            for number in numbers { try? watchdog.signalGroup(number) }
            if number == SIGTERM { terminated.insert(-watchdog.command) }
        }
    }

    private func killAll() throws(ChildProcess.SignalFailure) {
        if !isWatchdogGone {
            watchdog.requestKill()
        } else if let root {
            // A script that keeps starting itself anew is faster than a scan of /proc, but not faster than this list.
            for child in ProcessEntry.children(of: root) where isWork(child) { child.signal(SIGKILL) }
        }
        let spared = members().filter { !$0.signal(SIGKILL) }
        do { try watchdog.signalGroup(SIGKILL) } catch .gone {}
        if !spared.isEmpty { throw .notPermitted }
    }

    /// Signals the command's process group and all descendants outside that group.
    private func signalAll(_ number: Int32, except done: Set<pid_t> = []) throws(ChildProcess.SignalFailure) {
        // Skip the processes that a nested `redlock` will signal, so that none is signalled twice. A nested `redlock`
        // forwards SIGTERM to its direct children, and suspends or continues all of its descendants.
        let name = ProcessEntry(getpid())?.name
        var recipients = members { $0.name == name && number != SIGTERM }
        if number == SIGTERM {
            terminated.formUnion(recipients.map(\.id))
            let nested = recipients.filter { $0.name == name }.map(\.id)
            recipients.removeAll { nested.contains($0.parent) || done.contains($0.id) }
        }
        for recipient in recipients where recipient.group != watchdog.command { recipient.signal(number) }
        do { try watchdog.signalGroup(number) } catch .gone {}
    }
}
