import RedlockPlatform

/// A pipe that shows whether the child process has left background work running. The child and its descendants inherit
/// the write end, as they would inherit the locked file under flock(1). Background work keeps that end open, but a
/// daemon closes it.
final class InheritedPipe {
    /// The lowest descriptor number for the write end. Lower numbers are unsafe: shell scripts use 0 to 9, and the
    /// children of a bash login shell do not inherit 10 to 19.
    private static let lowestDescriptor: Int32 = 20

    /// The pipe's file mode: a FIFO with no permission bits. A nested `redlock run` recognizes the pipe by this mode,
    /// and so does not mistake it for one that carries data.
    static let mode = S_IFIFO

    private let readEnd: Int32
    private(set) var writeEnd: Int32?

    /// Creates the pipe. Returns nil if this process has run out of file descriptors.
    init?() {
        var ends: [Int32] = [0, 0]
        guard unsafe pipe(&ends) == 0 else { return nil }
        defer { close(ends[1]) }
        readEnd = ends[0]
        fchmod(readEnd, Self.mode & ~S_IFMT)
        _ = fcntl(readEnd, F_SETFD, FD_CLOEXEC)
        let copy = fcntl(ends[1], F_DUPFD, Self.lowestDescriptor)
        guard copy >= 0 else { return nil }
        writeEnd = copy
    }

    deinit {
        closeWriteEnd()
        close(readEnd)
    }

    /// Closes this process's copy of the write end. Call this after the child process has started.
    func closeWriteEnd() {
        if let end = writeEnd.take() { close(end) }
    }

    /// Whether all processes have closed the write end.
    var isAtEnd: Bool {
        var entry = pollfd(fd: readEnd, events: Int16(POLLIN), revents: 0)
        _ = unsafe poll(&entry, 1, 0)
        return entry.revents & Int16(POLLHUP) != 0
    }
}
