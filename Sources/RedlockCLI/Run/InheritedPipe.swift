import RedlockPlatform

/// A pipe whose write end COMMAND inherits, as it inherits the locked file under flock(1). A daemon closes the descriptors that it has
/// inherited, and background work keeps them.
final class InheritedPipe {
    /// Shell scripts use the descriptors up to 9, and a login shell of bash does not pass on those up to 19.
    private static let lowestDescriptor: Int32 = 20

    /// A pipe without permissions. An inner `redlock run` knows by this mode that the pipe carries no data.
    static let mode = S_IFIFO

    private let readEnd: Int32
    private var writeEnd: Int32?

    /// Nil if this process has too few descriptors.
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

    /// Call it when COMMAND has started.
    func closeWriteEnd() {
        if let end = writeEnd.take() { close(end) }
    }

    /// Whether no process has the write end any more.
    var isAtEnd: Bool {
        var entry = pollfd(fd: readEnd, events: Int16(POLLIN), revents: 0)
        _ = unsafe poll(&entry, 1, 0)
        return entry.revents & Int16(POLLHUP) != 0
    }
}
