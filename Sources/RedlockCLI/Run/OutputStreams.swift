import RedlockHost
import RedlockPlatform

/// The standard output and error that the command inherits. A process that still writes to either is no daemon.
///
/// Many workers close all other descriptors and start their own session, as Python's `subprocess` can. Unlike a daemon,
/// they keep their output.
struct OutputStreams {
    /// An open file, as /proc shows it.
    private struct Stream: Hashable {
        let path: [CChar]
        let flags: Substring
    }

    private static let descriptors = [STDOUT_FILENO, STDERR_FILENO]

    /// Prepares the streams. Call this before the command starts.
    ///
    /// Daemons redirect their output to /dev/null, and so do many cron lines. To tell the two apart, the command gets a
    /// /dev/null that is opened with `O_SYNC`, which has no effect there.
    init() {
        let null = "/dev/null"
        for descriptor in Self.descriptors where fcntl(descriptor, F_GETFD) == 0 {
            guard Self.path(of: descriptor, in: "self") == Array(null.utf8CString.dropLast()) else { continue }
            let marked = unsafe open(null, O_RDWR | O_SYNC | O_CLOEXEC)
            dup2(marked, descriptor)
            close(marked)
        }
    }

    /// Whether the process has one of the streams as its own output or error. False if /proc does not show that.
    func areHeld(by process: pid_t) -> Bool {
        !Self.streams(of: "\(process)").isDisjoint(with: Self.streams(of: "self"))
    }

    private static func streams(of process: String) -> Set<Stream> {
        Set(
            descriptors.compactMap { descriptor in
                let lines = Folder.text(of: "/proc/\(process)/fdinfo/\(descriptor)")?.split(separator: "\n")
                guard let flags = lines?.first(where: { $0.hasPrefix("flags:") }) else { return nil }
                return Stream(path: path(of: descriptor, in: process), flags: flags)
            })
    }

    private static func path(of descriptor: Int32, in process: String) -> [CChar] {
        var path = [CChar](repeating: 0, count: Int(PATH_MAX))
        let length = unsafe readlink("/proc/\(process)/fd/\(descriptor)", &path, path.count)
        return Array(path.prefix(max(length, 0)))
    }
}
