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
    static func mayBeHeld(by process: ProcessEntry) -> Bool {
        guard Files.destination(ofLink: "/proc/\(process.id)/exe") != nil else { return !process.isOfThisUser }
        return descriptors.contains { theirs in
            guard let stream = Stream(theirs, of: process.id) else { return false }
            return descriptors.contains { ours in
                Stream(ours, of: getpid()) == stream && !cprocess_is_other_file(process.id, theirs, ours)
            }
        }
    }

    /// Where the kernel does not compare open files, replaces this program's /dev/null by one that differs from any
    /// daemon's in a flag without effect. The caller's open file is not touched.
    static func distinguishNull() {
        for descriptor in descriptors where fcntl(descriptor, F_GETFD) & FD_CLOEXEC == 0 {
            guard ProcessEntry.isAvailable, let stream = Stream(descriptor, of: getpid()), stream.path == "/dev/null"
            else { continue }
            let copy = unsafe open(stream.path, stream.flags | O_DSYNC | O_CLOEXEC)
            guard copy >= 0 else { continue }
            if !cprocess_is_other_file(getpid(), copy, descriptor) { dup2(copy, descriptor) }
            close(copy)
        }
    }
}
