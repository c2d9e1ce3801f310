import CRedlockProcess
import RedlockHost
import RedlockPlatform

/// COMMAND and all processes that it has started.
///
/// A signal to its process group misses those that have left the group, as `timeout` and `setsid` do. This program is a subreaper,
/// so all of them stay its descendants, and /proc shows them. Without /proc, only the group is known. In a sandbox that
/// forbids subreapers, a process is lost from sight once it is outside the group and its parent has ended.
final class Descendants {
    struct Member: CustomStringConvertible {
        fileprivate let id: pid_t
        fileprivate let parent: pid_t
        fileprivate let group: pid_t
        fileprivate let session: pid_t
        fileprivate let name: Substring
        /// Whether the process is a zombie.
        let hasEnded: Bool
        let isStopped: Bool

        var description: String { "\(id) (\(String(name).printable))" }

        fileprivate init?(_ process: some StringProtocol) {
            guard let stat = Folder.text(of: "/proc/\(process)/stat"), let start = stat.firstIndex(of: "("),
                let end = stat.lastIndex(of: ")")
            else { return nil }
            // From the second field of proc_pid_stat(5) on: 3 is the state, 4 the parent, 5 the group, 6 the session, 20 the number of threads.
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

    /// The children that this program had before COMMAND, from a shell that became this program by `exec`.
    private let inheritedChildren = Set(Descendants.all().filter { $0.parent == getpid() }.map(\.id))

    private let adoptsOrphans = cprocess_adopt_orphans()
    /// Without it, no descendant counts as a daemon.
    private let pipe = InheritedPipe()
    /// The processes that have had their SIGTERM. Many programs take a second one as an order to drop their work.
    private var terminated: Set<pid_t> = []

    let command: ChildProcess

    init(starting start: () throws -> ChildProcess) throws {
        command = try start()
        pipe?.closeWriteEnd()
    }

    /// All processes; none if this program has no child, because that is quick to find out.
    private static func all() -> [Member] {
        guard ChildProcess.hasAny else { return [] }
        return (Folder.names(in: "/proc") ?? []).filter { Int($0) != nil }.compactMap { Member($0) }
    }

    /// - Parameter isSkipped: Whether to leave out the descendants of a process.
    func members(skippingBelow isSkipped: (Member) -> Bool = { _ in false }) -> [Member] {
        let children = Dictionary(grouping: Self.all(), by: \.parent)
        var found = children[getpid(), default: []].filter { !inheritedChildren.contains($0.id) }
        var index = 0
        while index < found.count {
            if !isSkipped(found[index]) { found += children[found[index].id] ?? [] }
            index += 1
        }
        return found
    }

    /// While a descendant is left, this program has a child, which stays in /proc until it is reaped. So processes that
    /// fork and end during the search cannot hide the rest.
    var remains: Supervisor.Remains {
        guard !command.hasGroup else { return .work }
        let members = members()
        // A process that is lost from sight still shows by the pipe.
        guard !members.isEmpty else { return pipe?.isAtEnd == false ? .work : .nothing }
        // A daemon has closed the pipe and left the session, as gpg-agent and ssh's control master do.
        let session = Member("self")?.session
        return pipe?.isAtEnd == true && members.allSatisfy { $0.session != session } ? .daemons : .work
    }

    /// The descendants whose parents have ended, as arguments of kill(2). If they cannot be found, the group stands for them.
    private var orphans: [pid_t] {
        guard adoptsOrphans, Member("self") != nil else { return [-command.id] }
        return members { _ in true }.filter { !$0.hasEnded }.map(\.id)
    }

    /// - Throws: `notPermitted` if a process runs as a user whom this one may not signal.
    func signal(_ number: Int32, to recipients: Supervisor.Recipients) throws(ChildProcess.SignalFailure) {
        switch recipients {
        case .command: if kill(command.id, number) != 0, errno == EPERM { throw .notPermitted }
        case .group: try command.signalGroup(number)
        case .orphans: for orphan in orphans { signal(number, toOrphan: orphan) }
        case .all: try signalAll(number)
        }
    }

    /// Sends SIGTERM to each orphan that has had none. An orphan stops its own children, or leaves them as orphans for the next call.
    func terminateOrphans() {
        for orphan in orphans where !terminated.contains(orphan) { signal(SIGTERM, toOrphan: orphan) }
    }

    private func signal(_ number: Int32, toOrphan orphan: pid_t) {
        kill(orphan, number)
        guard number == SIGTERM else { return }
        // A stopped process does not handle SIGTERM before it continues.
        kill(orphan, SIGCONT)
        terminated.insert(orphan)
    }

    /// Signals the command's group, and the descendants outside of it.
    private func signalAll(_ number: Int32) throws(ChildProcess.SignalFailure) {
        // A nested `redlock` stops and continues all of its descendants by itself, and passes SIGTERM on to its children.
        let name = Member("self")?.name
        var recipients = members { $0.name == name && ![SIGTERM, SIGKILL].contains(number) }
        if number == SIGTERM {
            terminated.formUnion(recipients.map(\.id))
            let nested = recipients.filter { $0.name == name }.map(\.id)
            recipients.removeAll { nested.contains($0.parent) }
        }
        let others = recipients.filter { $0.group != command.id && !$0.hasEnded }
        let spared = others.filter { kill($0.id, number) != 0 && errno == EPERM }
        do { try command.signalGroup(number) } catch  where error == .gone {} catch { throw error }
        if !spared.isEmpty, number == SIGKILL { throw .notPermitted }
    }
}
