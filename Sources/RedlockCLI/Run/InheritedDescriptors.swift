import RedlockHost
import RedlockPlatform

/// Decides whether the descriptors that COMMAND inherits allow a second attempt in the same process.
///
/// A failed attempt may have consumed its input, so that a retry finds nothing to do and succeeds. It may also have written half of a
/// dump, to which a retry would append. So *a retry needs every descriptor to be a device, an empty input, or the log*, which is
/// whatever standard error is. cron and systemd start their jobs that way.
struct InheritedDescriptors: Sendable {
    /// Without /dev/fd, the numbers below this one are tried.
    private static let searchLimit: Int32 = 1_024

    private let numbers: [Int32]
    /// The inputs that were not empty and closed from the start.
    private let inputs: [Int32]

    /// Call it before any connection is opened.
    init() {
        let candidates = Folder.names(in: "/dev/fd")?.compactMap { Int32($0) } ?? Array(0..<Self.searchLimit)
        numbers = candidates.sorted().filter { fcntl($0, F_GETFD) & FD_CLOEXEC == 0 }
        inputs = numbers.filter { ($0 == STDIN_FILENO || Self.isReadOnly($0)) && Self.mayCarryData($0) }
    }

    /// Whether an input is a file, or a pipe that has data or has ended. A leader that starts again would miss its beginning.
    /// The outputs of a leader are streams, to which it may append.
    var hasSpentInput: Bool { inputs.contains { Self.events(of: $0) != 0 } }

    /// Why this process must not repeat the attempt that is about to begin; nil if it may.
    var obstacleToRetry: String? {
        switch numbers.first(where: Self.mayCarryData) {
        case nil: nil
        case STDIN_FILENO: "standard input cannot be replayed for a retry. If COMMAND does not read it, add </dev/null"
        case STDOUT_FILENO:
            "a retry would append to the output of the failed attempt. Move the redirection into COMMAND; if the output is a log, add 2>&1"
        case let number?:
            "a retry would reuse the inherited descriptor \(number). Move the redirection into COMMAND; if COMMAND does not use it, add \(number)<&-"
        }
    }

    private static func mayCarryData(_ descriptor: Int32) -> Bool {
        let file = status(of: descriptor)
        let log = status(of: STDERR_FILENO)
        if descriptor != STDIN_FILENO, file.st_dev == log.st_dev, file.st_ino == log.st_ino { return false }
        switch file.st_mode & S_IFMT {
        case S_IFCHR: return false
        case S_IFREG: return file.st_size > 0 || !isReadOnly(descriptor)
        // Only a pipe that is empty and closed reports nothing but the hang-up.
        default: return file.st_mode != InheritedPipe.mode && events(of: descriptor) != POLLHUP
        }
    }

    private static func isReadOnly(_ descriptor: Int32) -> Bool { fcntl(descriptor, F_GETFL) & O_ACCMODE == O_RDONLY }

    private static func events(of descriptor: Int32) -> Int16 {
        var entry = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        _ = unsafe poll(&entry, 1, 0)
        return entry.revents
    }

    private static func status(of descriptor: Int32) -> stat {
        var file = stat()
        unsafe fstat(descriptor, &file)
        return file
    }
}
