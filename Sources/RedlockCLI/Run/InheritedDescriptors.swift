import RedlockPlatform

/// Decides whether `redlock run` can safely retry the command, given the file descriptors that the command inherits.
///
/// A failed attempt may have consumed its input, so that a retry finds nothing to do and succeeds. Or the attempt may
/// have written half of its output, and a retry would append to that half. So *a retry is allowed only if every
/// descriptor is a device, an empty input, or the log* (the destination of standard error). Jobs started by cron or
/// systemd meet this condition.
struct InheritedDescriptors: Sendable {
    /// If /dev/fd cannot be listed, all descriptors below this number are probed instead.
    private static let searchLimit: Int32 = 1_024

    private let numbers: [Int32]
    /// The input descriptors that may carry data. Character devices, such as terminals, do not count.
    private let inputs: [Int32]

    /// Records the inherited descriptors. Must run before any connection is opened.
    init() {
        let candidates = Files.names(in: "/dev/fd")?.compactMap { Int32($0) } ?? Array(0..<Self.searchLimit)
        numbers = candidates.sorted().filter { fcntl($0, F_GETFD) & FD_CLOEXEC == 0 }
        inputs = numbers.filter { ($0 == STDIN_FILENO || Self.isReadOnly($0)) && Self.mayCarryData($0) }
    }

    /// The numbers under which this process or a client library may have opened a descriptor since. The system assigns
    /// the lowest free number, so they are all small.
    var others: [Int32] { Array(Set(0..<Self.searchLimit).subtracting(numbers)) }

    /// Whether the child process may have consumed input that cannot be read again. If so, `--forever` does not restart
    /// the child.
    ///
    /// An input counts if `poll` reports it as ready: a file, a pipe with data, or a closed pipe.
    var hasSpentInput: Bool { inputs.contains { Self.events(of: $0) != 0 } }

    /// A message that explains which inherited descriptor makes a retry unsafe; nil if a retry is safe.
    var obstacleToRetry: String? {
        switch numbers.first(where: Self.mayCarryData) {
        case nil: nil
        case STDIN_FILENO: "standard input cannot be replayed for a retry. If COMMAND does not read it, add </dev/null"
        case STDOUT_FILENO:
            "a retry would append to the output of the failed attempt. Move the redirection into COMMAND; if the output is a log, add 2>&1"
        case let number?:
            "a retry would reuse the inherited descriptor \(number). Move the redirection into COMMAND; if COMMAND does not use it, close it (in bash: \(number)<&-)"
        }
    }

    private static func mayCarryData(_ descriptor: Int32) -> Bool {
        let file = status(of: descriptor)
        let log = status(of: STDERR_FILENO)
        if descriptor != STDIN_FILENO, file.st_dev == log.st_dev, file.st_ino == log.st_ino { return false }
        switch file.st_mode & S_IFMT {
        case S_IFCHR: return false
        case S_IFREG: return file.st_size > 0 || !isReadOnly(descriptor)
        // Two kinds of pipe carry no data: the `InheritedPipe` that an outer `redlock run` passes down, and an empty
        // pipe with no writer (`poll` reports only POLLHUP).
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
