import CRedlockProcess
import RedlockHost
import RedlockPlatform
import RedlockText

/// A process, as /proc has shown it at one moment.
struct ProcessEntry: CustomStringConvertible {
    /// False without /proc, and if it belongs to another namespace, where each ID means another process.
    static let isAvailable: Bool = cprocess_is_proc_ours()

    let id: pid_t
    var parent: pid_t
    let group: pid_t
    let session: pid_t
    let name: Substring
    /// Whether the process is a zombie.
    let hasEnded: Bool
    let isStopped: Bool
    /// Tells the process from a later one with its ID; nil if /proc hides the process.
    private let startTime: Substring?

    var description: String { "\(id) (\(String(name).printable))" }

    init?(_ id: pid_t) {
        guard Self.isAvailable, let stat = Files.text(of: "/proc/\(id)/stat"), let start = stat.firstIndex(of: "("),
            let end = stat.lastIndex(of: ")")
        else { return nil }
        // The indices are 1: state, 2: parent, 3: process group, 4: session, 18: number of threads, 20: start time. Add
        // 2 to get the field numbers of proc_pid_stat(5).
        let fields = stat[end...].split(separator: " ")
        guard fields.count > 20, let parent = pid_t(fields[2]), let group = pid_t(fields[3]),
            let session = pid_t(fields[4])
        else { return nil }
        self.id = id
        self.parent = parent
        self.group = group
        self.session = session
        name = stat[start..<end].dropFirst()
        hasEnded = fields[1] == "Z" && fields[18] == "1"
        isStopped = fields[1] == "T"
        startTime = fields[20]
    }

    /// A process that only its parent's list shows, as under the mount option `hidepid`.
    private init(hidden id: pid_t, parent: pid_t) {
        self.id = id
        self.parent = parent
        group = getpgid(id)
        session = getsid(id)
        (name, hasEnded, isStopped, startTime) = ("hidden", false, false, nil)
    }

    static func all() -> [ProcessEntry] {
        (Files.names(in: "/proc") ?? []).compactMap { pid_t($0).flatMap(ProcessEntry.init) }
    }

    /// The children of a process's main thread, also hidden ones. This is much faster than ``all()``, but some kernels
    /// lack the list.
    static func children(of id: pid_t) -> [ProcessEntry] {
        childIDs(of: id).map { ProcessEntry($0) ?? ProcessEntry(hidden: $0, parent: id) }.filter { $0.parent == id }
    }

    private static func childIDs(of id: pid_t) -> [pid_t] {
        guard isAvailable, let list = Files.text(of: "/proc/\(id)/task/\(id)/children") else { return [] }
        return list.split(separator: " ").compactMap { pid_t($0) }
    }

    /// Whether the process runs as this program's user.
    var isOfThisUser: Bool {
        func users(_ id: pid_t) -> Substring? {
            Files.text(of: "/proc/\(id)/status")?.split(separator: "\n").first { $0.hasPrefix("Uid:") }
        }
        return startTime == nil ? getuid() != 0 && signal(0) : users(id) == users(getpid())
    }

    /// Signals the process, unless it has exited. Returns false if it runs as a user whom this program may not signal.
    @discardableResult
    func signal(_ number: Int32) -> Bool {
        do {
            try ChildProcess.signal(number, to: id) {
                startTime == nil ? Self.childIDs(of: parent).contains(id) : ProcessEntry(id)?.startTime == startTime
            }
            return true
        } catch {
            return error == .gone || hasEnded
        }
    }
}
