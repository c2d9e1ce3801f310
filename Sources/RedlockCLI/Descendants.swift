import RedlockHost
import RedlockPlatform

/// COMMAND and all processes that it has started.
///
/// A signal to its process group misses those that have left the group, as `timeout` and `setsid` do. This program is a subreaper,
/// so all of them stay its descendants, and /proc shows them. Without /proc, only the group is known.
struct Descendants {
    struct Member: CustomStringConvertible {
        fileprivate let id: pid_t
        fileprivate let parent: pid_t
        fileprivate let group: pid_t
        fileprivate let name: Substring
        /// Whether the process is a zombie.
        let hasEnded: Bool
        let isStopped: Bool

        var description: String { "\(id) (\(String(name).printable))" }

        fileprivate init?(_ process: some StringProtocol) {
            guard let stat = Folder.text(of: "/proc/\(process)/stat"), let start = stat.firstIndex(of: "("),
                let end = stat.lastIndex(of: ")")
            else { return nil }
            // From the second field of proc_pid_stat(5) on: 3 is the state, 4 the parent, 5 the group, 20 the number of threads.
            let fields = stat[end...].split(separator: " ")
            guard fields.count > 18, let id = pid_t(stat.prefix { $0 != " " }), let parent = pid_t(fields[2]),
                let group = pid_t(fields[3])
            else { return nil }
            self.id = id
            self.parent = parent
            self.group = group
            name = stat[start..<end].dropFirst()
            hasEnded = fields[1] == "Z" && fields[18] == "1"
            isStopped = fields[1] == "T"
        }
    }

    /// The children that this program had before COMMAND, from a shell that became this program by `exec`.
    private let inheritedChildren = Set(Self.all().filter { $0.parent == getpid() }.map(\.id))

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

    /// While a descendant is left, this program has a child, which stays in /proc until its status is collected. So processes that
    /// fork and end during the search cannot hide the rest.
    func anyRemain(of command: ChildProcess) -> Bool { command.hasGroup || !members().isEmpty }

    /// Signals the command's group, and the descendants outside of it. A nested `redlock` passes the signal on by itself.
    ///
    /// - Throws: `notPermitted` if a process runs as a user whom this one may not signal.
    func signal(_ number: Int32, of command: ChildProcess) throws(ChildProcess.SignalFailure) {
        let name = Member("self")?.name
        let others = members { $0.name == name && number != SIGKILL }.filter { $0.group != command.id && !$0.hasEnded }
        let spared = others.filter { kill($0.id, number) != 0 && errno == EPERM }
        do { try command.signalGroup(number) } catch  where error == .gone {} catch { throw error }
        if !spared.isEmpty, number == SIGKILL { throw .notPermitted }
    }
}
