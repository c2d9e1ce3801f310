import RedlockHost
import RedlockPlatform

/// The standard output and error of the command. A process that still writes to either is no daemon.
///
/// Many workers close all other descriptors and start their own session, as Python's `subprocess` can. Unlike a daemon,
/// they keep their output. The command's streams are those that it has inherited from this program, and any that it was
/// seen with later, as after `exec >>log`.
struct OutputStreams {
    /// An open file, as /proc shows it.
    private struct Stream: Hashable {
        let path: String
        let flags: Substring
    }

    private static let descriptors = [STDOUT_FILENO, STDERR_FILENO]
    private static let null = "/dev/null"

    /// The command's own redirections, as last seen.
    private var redirections: Set<Stream> = []

    mutating func noteRedirections(of command: pid_t) {
        let inherited = Self.streams(of: "self").map(\.path)
        let streams = Self.streams(of: "\(command)")
        // An exiting process has no streams left. A redirection to /dev/null looks like that of any daemon.
        if !streams.isEmpty { redirections = streams.filter { !(inherited + [Self.null]).contains($0.path) } }
    }

    /// Whether the process has one of the streams as its own output or error. False if /proc does not show that.
    func areHeld(by process: pid_t) -> Bool {
        Self.markInheritedFiles()
        return !Self.streams(of: "\(process)").isDisjoint(with: redirections.union(Self.streams(of: "self")))
    }

    /// Sets `O_NONBLOCK` on inherited streams that are files or /dev/null, where the flag has no effect.
    ///
    /// A daemon may have opened the same log, or /dev/null, by itself. The flag appears only in the processes that share
    /// this program's open file.
    private static func markInheritedFiles() {
        for descriptor in descriptors {
            var file = stat()
            guard unsafe fstat(descriptor, &file) == 0,
                file.st_mode & S_IFMT == S_IFREG || path(of: descriptor, in: "self") == null
            else { continue }
            _ = fcntl(descriptor, F_SETFL, fcntl(descriptor, F_GETFL) | O_NONBLOCK)
        }
    }

    private static func streams(of process: String) -> Set<Stream> {
        Set(
            descriptors.compactMap { descriptor in
                let lines = Folder.text(of: "/proc/\(process)/fdinfo/\(descriptor)")?.split(separator: "\n")
                guard let flags = lines?.first(where: { $0.hasPrefix("flags:") }) else { return nil }
                return Stream(path: path(of: descriptor, in: process), flags: flags)
            })
    }

    private static func path(of descriptor: Int32, in process: String) -> String {
        var path = [CChar](repeating: 0, count: Int(PATH_MAX))
        let length = unsafe readlink("/proc/\(process)/fd/\(descriptor)", &path, path.count)
        return String(decoding: path.prefix(max(length, 0)).map(UInt8.init(bitPattern:)), as: UTF8.self)
    }
}
