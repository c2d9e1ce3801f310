import CRedlockProcess
import RedlockPlatform

/// The standard output and error that the command inherits. A process that still writes to either is no daemon.
///
/// Many workers close all other descriptors and start their own session, as Python's `subprocess` can. Unlike a daemon,
/// they keep their output. A daemon may have opened the same log, or /dev/null, by itself, so open files are compared,
/// and not only their paths.
enum OutputStreams {
    /// An open file, as /proc shows it.
    private struct Stream: Equatable {
        let path: String
        let flags: Int32

        /// Returns nil if the descriptor is closed or hidden.
        init?(_ descriptor: Int32, of process: pid_t) {
            let lines = Files.text(of: "/proc/\(process)/fdinfo/\(descriptor)")?.split(separator: "\n")
            guard let path = Files.destination(ofLink: "/proc/\(process)/fd/\(descriptor)"),
                let line = lines?.first(where: { $0.hasPrefix("flags:") }),
                let flags = Int32(line.filter(\.isNumber), radix: 8)
            else { return nil }
            self.path = path
            // Close-on-exec belongs to the descriptor, and not to the open file.
            self.flags = flags & ~O_CLOEXEC
        }
    }

    private static let descriptors = [STDOUT_FILENO, STDERR_FILENO]

    /// Whether the process may have one of the streams as its own output or error.
    ///
    /// That is assumed of another user's process, whose descriptors are hidden. A process of this user that hides them
    /// guards secrets, as gpg-agent does, and is no worker.
    static func mayBeHeld(by process: pid_t) -> Bool {
        guard Files.destination(ofLink: "/proc/\(process)/exe") != nil else {
            return users(of: process) != users(of: getpid())
        }
        return descriptors.contains { theirs in
            guard let stream = Stream(theirs, of: process) else { return false }
            return descriptors.contains { ours in
                Stream(ours, of: getpid()) == stream && !cprocess_is_other_file(process, theirs, ours)
            }
        }
    }

    private static func users(of process: pid_t) -> Substring? {
        Files.text(of: "/proc/\(process)/status")?.split(separator: "\n").first { $0.hasPrefix("Uid:") }
    }
}
