/// Buffers output for a descriptor that may block forever, such as a pipe that nobody reads or a terminal after Ctrl-S.
///
/// The queue's own thread writes the text, so that the thread that adds a line never blocks. Lines that do not fit are
/// dropped. When the queue has capacity again, the number of dropped lines is printed.
package final class OutputQueue: Sendable {
    /// The maximum number of buffered bytes.
    package static let limitBytes = 262_144

    private struct State {
        var waiting: [UInt8] = []
        /// The number of lines dropped since the last accepted one.
        var dropped = 0
        /// The number of bytes that the writer thread has removed from `waiting` and is still writing.
        var beingWritten = 0
        var problem: WriteProblem?
    }

    private let descriptor: Int32
    private let state = Monitor(State())
    private let droppedLine: @Sendable (Int) -> String

    /// Creates the queue and starts its writer thread.
    ///
    /// - Parameter droppedLine: Returns the message that reports the given number of dropped lines.
    /// - Throws: ``ThreadError`` if the thread cannot be created.
    package init(to descriptor: Int32, droppedLine: @escaping @Sendable (Int) -> String) throws(ThreadError) {
        self.descriptor = descriptor
        self.droppedLine = droppedLine
        try startThread("redlock-output") { [self] in writeForever() }
    }

    /// The first write error; nil if no write has failed.
    var problem: WriteProblem? { state.update { $0.problem } }

    /// Appends text to the queue. The text must end with a line break.
    ///
    /// - Parameter isLast: Whether this is the final output, which is accepted even if the queue is full.
    package func add(_ text: String, isLast: Bool = false) {
        state.update { state in
            let bytes = text.utf8
            guard isLast || state.waiting.count + state.beingWritten + bytes.count <= Self.limitBytes else {
                state.dropped += 1
                return
            }
            reportDropped(&state)
            state.waiting += bytes
        }
    }

    /// Blocks until all buffered text is written.
    ///
    /// - Parameter limit: The timeout, in nanoseconds.
    package func flush(atMost limit: Int64) {
        state.update { reportDropped(&$0) }
        _ = state.wait(atMost: limit) { $0.waiting.isEmpty && $0.beingWritten == 0 ? () : nil }
    }

    private func reportDropped(_ state: inout State) {
        guard state.dropped > 0 else { return }
        state.waiting += (droppedLine(state.dropped) + "\n").utf8
        state.dropped = 0
    }

    /// Blocks until there is text, and takes all of it for writing. Never returns nil, because it has no timeout.
    private func takeWaiting() -> [UInt8]? {
        state.wait { state in
            guard !state.waiting.isEmpty else { return nil }
            defer { state.waiting = [] }
            state.beingWritten = state.waiting.count
            return state.waiting
        }
    }

    private func writeForever() {
        while let bytes = takeWaiting() {
            let latest = problem == .unread ? nil : writeBlocking(bytes, to: descriptor)
            state.update { state in
                state.beingWritten = 0
                state.problem = state.problem ?? latest
            }
        }
    }
}

package enum WriteProblem: Hashable, Sendable {
    /// The reader has closed its end of the pipe or socket.
    case unread
    /// The write failed with this `errno`, for example because the disk is full. The remaining bytes were not written.
    case failed(Int32)
}

/// Writes all bytes, blocking for as long as necessary. Returns nil on success.
package func writeBlocking(_ bytes: [UInt8], to descriptor: Int32) -> WriteProblem? {
    var rest = bytes[...]
    while !rest.isEmpty {
        let count = unsafe rest.withUnsafeBytes { unsafe write(descriptor, $0.baseAddress, $0.count) }
        if count > 0 {
            rest = rest.dropFirst(count)
            continue
        }
        switch errno {
        case EINTR: continue
        case EAGAIN:
            // Another process that shares the descriptor has made it non-blocking. Wait until the descriptor is
            // writable.
            var entry = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
            _ = unsafe poll(&entry, 1, -1)
        // A socket fails with ECONNRESET instead of EPIPE if the reader closed it with unread bytes.
        case EPIPE, ECONNRESET: return .unread
        case let number: return .failed(number)
        }
    }
    return nil
}
