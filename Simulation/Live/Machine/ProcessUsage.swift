internal import RedlockPlatform

/// The number of open file descriptors and the resident memory of a process.
struct ProcessUsage: Sendable {
    let id: pid_t
    let descriptors: Int
    let residentBytes: Int64

    /// Nil if the process does not exist or may not be inspected.
    init?(_ id: pid_t) {
        self.id = id
        guard let names = Files.names(in: "/proc/\(id)/fd") else { return nil }
        descriptors = names.count
        let words = Files.text(of: "/proc/\(id)/statm")?.split(separator: " ") ?? []
        guard words.count > 1, let pages = Int64(words[1]) else { return nil }
        residentBytes = pages * Int64(sysconf(Int32(_SC_PAGESIZE)))
    }
}
