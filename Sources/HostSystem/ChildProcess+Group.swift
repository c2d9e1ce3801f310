internal import PrintableText

extension ChildProcess {
    /// A process of the child's group.
    package struct Member: Sendable, CustomStringConvertible {
        /// Its process id and its name: `4711 (sleep)`.
        package let description: String
        /// Whether it has ended, and only its status is left for its parent.
        package let hasEnded: Bool
        package let isStopped: Bool
    }

    /// The processes of the child's group, as far as /proc shows them.
    package var members: [Member] {
        (Folder.names(in: "/proc") ?? []).filter { Int($0) != nil }.compactMap { process in
            guard let stat = Folder.text(of: "/proc/\(process)/stat"), let end = stat.lastIndex(of: ")") else {
                return nil
            }
            // From the second field of proc_pid_stat(5) on: 3 is the state, 5 the group, 20 the number of threads.
            let fields = stat[end...].split(separator: " ")
            guard fields.count > 18, Int32(fields[3]) == id else { return nil }
            return Member(
                description: stat[...end].printable, hasEnded: fields[1] == "Z" && fields[18] == "1",
                isStopped: fields[1] == "T")
        }
    }
}
