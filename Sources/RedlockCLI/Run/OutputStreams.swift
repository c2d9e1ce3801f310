import RedlockPlatform

/// The standard output and error that the command inherits. A process that still writes to either is no daemon.
///
/// Many workers close all other descriptors and start their own session, as Python's `subprocess` can. Unlike a daemon,
/// they keep their output.
struct OutputStreams {
    /// An open file, as /proc shows it.
    private struct Stream: Hashable {
        let path: String
        let flags: Substring
    }

    private static let descriptors = [STDOUT_FILENO, STDERR_FILENO]

    private let streams: Set<Stream>

    /// Marks the streams by setting `O_NONBLOCK` on those that are files or /dev/null, where the flag has no effect.
    ///
    /// A daemon may have opened the same log, or /dev/null, by itself. The flag appears only in the processes that share
    /// this program's open file. It stays set, because another `redlock` may be relying on it.
    init() {
        for descriptor in Self.descriptors {
            var file = stat()
            guard unsafe fstat(descriptor, &file) == 0,
                file.st_mode & S_IFMT == S_IFREG || Self.path(of: descriptor, in: "self") == "/dev/null"
            else { continue }
            _ = fcntl(descriptor, F_SETFL, fcntl(descriptor, F_GETFL) | O_NONBLOCK)
        }
        streams = Self.streams(of: "self")
    }

    /// Whether the process has one of the streams as its own output or error. False if /proc does not show that.
    func areHeld(by process: pid_t) -> Bool { !Self.streams(of: "\(process)").isDisjoint(with: streams) }

    private static func streams(of process: String) -> Set<Stream> {
        Set(
            descriptors.compactMap { descriptor in
                let lines = Files.text(of: "/proc/\(process)/fdinfo/\(descriptor)")?.split(separator: "\n")
                guard let flags = lines?.first(where: { $0.hasPrefix("flags:") }) else { return nil }
                return Stream(path: path(of: descriptor, in: process), flags: flags)
            })
    }

    private static func path(of descriptor: Int32, in process: String) -> String {
        Files.destination(ofLink: "/proc/\(process)/fd/\(descriptor)") ?? ""
    }
}
