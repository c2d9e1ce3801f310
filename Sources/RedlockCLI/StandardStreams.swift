import RedlockPlatform

/// What the streams that COMMAND inherits mean for a second attempt in the same process.
enum StandardStreams {
    /// Whether an attempt may use up the standard input. A retry would then find nothing to do, and succeed. Schedulers give their
    /// jobs /dev/null, or a pipe that is empty and closed.
    static var hasInput: Bool {
        guard file(of: STDIN_FILENO).st_mode & S_IFMT != S_IFCHR else { return false }
        var entry = pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)
        _ = unsafe poll(&entry, 1, 0)
        return entry.revents != POLLHUP
    }

    /// Whether standard output may be data, such as a dump, which a retry would corrupt by appending to it. It is a log if it is shared
    /// with standard error, as under cron and systemd.
    static var outputMayBeData: Bool {
        var null = stat()
        unsafe stat("/dev/null", &null)
        let output = file(of: STDOUT_FILENO)
        let isLog = [file(of: STDERR_FILENO), null].contains {
            $0.st_dev == output.st_dev && $0.st_ino == output.st_ino
        }
        return !isLog && isatty(STDOUT_FILENO) == 0
    }

    /// ``ProcessStart`` has made sure that all three descriptors are open.
    private static func file(of descriptor: Int32) -> stat {
        var file = stat()
        unsafe fstat(descriptor, &file)
        return file
    }
}
