import CRedlockProcess
import RedlockHost
import RedlockPlatform
import RedlockText

/// The child process of `redlock run` and all its descendants.
///
/// Signalling the child's process group is not enough, because programs such as `timeout` and `setsid` leave the group.
/// So the command runs below a `Watchdog`, which adopts orphaned descendants. This program can therefore find all
/// descendants in /proc. It is a subreaper too, in case the watchdog dies.
///
/// There are two limits. Without /proc, only the process group is known. In a sandbox that forbids subreapers, orphans
/// outside the group cannot be tracked.
final class Descendants {
    struct Member: CustomStringConvertible {
        fileprivate let id: pid_t
        fileprivate var parent: pid_t
        fileprivate let group: pid_t
        fileprivate let session: pid_t
        fileprivate let name: Substring
        /// Whether the process is a zombie.
        let hasEnded: Bool
        let isStopped: Bool

        var description: String { "\(id) (\(String(name).printable))" }

        fileprivate init?(_ process: some StringProtocol) {
            guard let stat = Files.text(of: "/proc/\(process)/stat"), let start = stat.firstIndex(of: "("),
                let end = stat.lastIndex(of: ")")
            else { return nil }
            // The indices are 1: state, 2: parent, 3: process group, 4: session, 18: number of threads. Add 2 to get
            // the field numbers of proc_pid_stat(5).
            let fields = stat[end...].split(separator: " ")
            guard fields.count > 18, let id = pid_t(stat.prefix { $0 != " " }), let parent = pid_t(fields[2]),
                let group = pid_t(fields[3]), let session = pid_t(fields[4])
            else { return nil }
            self.id = id
            self.parent = parent
            self.group = group
            self.session = session
            name = stat[start..<end].dropFirst()
            hasEnded = fields[1] == "Z" && fields[18] == "1"
            isStopped = fields[1] == "T"
        }
    }

    /// The children that this process already had: from a shell that ran `exec redlock`, or daemons of an earlier
    /// attempt.
    private let inheritedChildren = Set(Descendants.all().filter { $0.parent == getpid() }.map(\.id))

    private let adoptsOrphans = cprocess_adopt_orphans()
    /// A pipe that all descendants inherit. Daemons close the pipe, while background work keeps it open. If the pipe
    /// could not be created, no descendant is treated as a daemon.
    private let pipe = InheritedPipe()
    /// The processes that have already been sent SIGTERM. Many programs abort their work on a second SIGTERM.
    private var terminated: Set<pid_t> = []
    /// Whether this program has reaped the watchdog.
    private var isWatchdogGone = false

    let watchdog: Watchdog
    var command: ChildProcess { watchdog.command }

    /// Starts the child process. `start` gets the pipe's descriptor, which the child must inherit.
    init(starting start: (Int32?) throws -> Watchdog) throws {
        watchdog = try start(pipe?.writeEnd)
        pipe?.closeWriteEnd()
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
        guard !exchange(&isWatchdogGone, with: true) else { return }
        watchdog.process.signal(SIGKILL)
        watchdog.process.wait()
    }

    /// Returns all processes in /proc. As a shortcut, returns an empty list if this program has no children.
    private static func all() -> [Member] {
        guard ChildProcess.hasAny else { return [] }
        return (Files.names(in: "/proc") ?? []).filter { Int($0) != nil }.compactMap { Member($0) }
    }

    /// Returns all processes except watchdogs, including those of nested runs. The children of a watchdog count as
    /// children of its owner.
    private func allButWatchdogs() -> [Member] {
        var all = Self.all()
        let start = all.partition { $0.id == watchdog.process.id && !isWatchdogGone || $0.name == Watchdog.name }
        let owners = Dictionary(all[start...].map { ($0.id, $0.parent) }) { first, _ in first }
        return all[..<start].map { member in
            var member = member
            member.parent = owners[member.parent] ?? member.parent
            return member
        }
    }

    /// Returns the child process and its descendants, as found in /proc.
    ///
    /// - Parameter isSkipped: Returns true for a process whose descendants should be omitted.
    func members(skippingBelow isSkipped: (Member) -> Bool = { _ in false }) -> [Member] {
        let children = Dictionary(grouping: allButWatchdogs(), by: \.parent)
        var found = children[getpid(), default: []].filter { !inheritedChildren.contains($0.id) }
        var index = 0
        while index < found.count {
            if !isSkipped(found[index]) { found += children[found[index].id] ?? [] }
            index += 1
        }
        return found
    }

    /// The kind of descendants that are still running: working processes, only daemons, or none.
    ///
    /// If any descendant exists, the scan of /proc finds at least one, even while processes fork and exit. One
    /// descendant is always a direct child of the watchdog, and stays in /proc until the watchdog reaps it.
    var remains: Supervisor.Remains {
        // A descendant that cannot be found in /proc is still detected if it keeps the inherited pipe open.
        guard !command.hasGroup, pipe?.isAtEnd != false else { return .work }
        guard !watchdog.isFinished else { return .nothing }
        return isWatchdogGone ? scanForRemains() : watchdog.withoutReaping(scanForRemains) ?? .work
    }

    /// Descendants are daemons if they have closed the inherited pipe, left this Unix session and redirected their
    /// output, as gpg-agent and ssh's control master do.
    private func scanForRemains() -> Supervisor.Remains {
        let found = members()
        guard !found.isEmpty else { return .nothing }
        let session = Member("self")?.session
        guard pipe != nil, found.allSatisfy({ $0.session != session }) else { return .work }
        let output = OutputStreams()
        guard !found.contains(where: { output.areHeld(by: $0.id) }) else { return .work }
        // A worker that has just forked and exited seems to have no output. A second scan finds its child.
        return members().count == found.count ? .daemons : .work
    }

    /// The descendants whose parents have exited, as pid arguments for kill(2). Falls back to the child's process group
    /// if orphans cannot be identified.
    private var orphans: [pid_t] {
        guard adoptsOrphans, Member("self") != nil else { return [-command.id] }
        return members { _ in true }.filter { !$0.hasEnded }.map(\.id)
    }

    /// Sends a signal to the given processes.
    ///
    /// - Throws: `notPermitted` if a recipient runs as another user and this program lacks permission to signal it.
    func signal(_ number: Int32, to recipients: Supervisor.Recipients) throws(ChildProcess.SignalFailure) {
        switch recipients {
        case .command where watchdog.hasCommandExited: break
        case .command: if kill(command.id, number) != 0, errno == EPERM { throw .notPermitted }
        case .group: try command.signalGroup(number)
        case .orphans: for orphan in orphans { signal(number, toOrphan: orphan) }
        case .all: try signalAll(number)
        }
    }

    /// Sends SIGTERM to each orphan (a descendant whose parent has exited) that has not received it yet. If an orphan
    /// exits without stopping its own children, they become orphans, and the next call signals them.
    func terminateOrphans() {
        for orphan in orphans where !terminated.contains(orphan) { signal(SIGTERM, toOrphan: orphan) }
    }

    private func signal(_ number: Int32, toOrphan orphan: pid_t) {
        kill(orphan, number)
        guard number == SIGTERM else { return }
        // Send SIGCONT too, because a suspended process cannot handle SIGTERM until it is continued.
        kill(orphan, SIGCONT)
        terminated.insert(orphan)
    }

    /// Signals the child's process group and all descendants outside that group.
    private func signalAll(_ number: Int32) throws(ChildProcess.SignalFailure) {
        // Skip the processes that a nested `redlock` will signal, so that none is signalled twice. A nested `redlock`
        // forwards SIGTERM to its direct children, and suspends or continues all of its descendants.
        let name = Member("self")?.name
        var recipients = members { $0.name == name && ![SIGTERM, SIGKILL].contains(number) }
        if number == SIGTERM {
            terminated.formUnion(recipients.map(\.id))
            let nested = recipients.filter { $0.name == name }.map(\.id)
            recipients.removeAll { nested.contains($0.parent) }
        }
        let others = recipients.filter { $0.group != command.id && !$0.hasEnded }
        let spared = others.filter { kill($0.id, number) != 0 && errno == EPERM }
        if number == SIGKILL {
            // Killing a whole group catches a child that was forked after the scan. A zombie still shows its group.
            for group in Set(recipients.map(\.group)).subtracting([0, 1, getpgrp()]) { kill(-group, SIGKILL) }
        }
        do { try command.signalGroup(number) } catch .gone {}
        if !spared.isEmpty, number == SIGKILL { throw .notPermitted }
    }
}
