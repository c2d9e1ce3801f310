/// A queue of text for a descriptor that may block forever, such as a pipe that nobody reads or a terminal after
/// Ctrl-S.
///
/// The queue's own thread writes the text, so that the thread that adds a line never waits. Lines that do not fit are
/// dropped. When the queue has capacity again, the number of dropped lines is printed.
package final class OutputQueue: Sendable {
    /// The largest number of bytes that may wait to be written.
    package static let limitBytes = 262_144

    private struct State {
        var waiting: [UInt8] = []
        /// The number of lines dropped since the last accepted one.
        var dropped = 0
        /// The number of bytes that the writer has taken and not yet written.
        var beingWritten = 0
        var problem: WriteProblem?
    }

    private let descriptor: Int32
    private let state = Monitor(State())
    private let droppedLine: @Sendable (Int) -> String

    /// Starts the thread of the queue.
    ///
    /// - Parameter droppedLine: Returns the line that says how many lines were dropped.
    /// - Throws: ``ThreadError`` if the system refuses a thread.
    package init(to descriptor: Int32, droppedLine: @escaping @Sendable (Int) -> String) throws(ThreadError) {
        self.descriptor = descriptor
        self.droppedLine = droppedLine
        try startThread("redlock-output") { [self] in writeForever() }
    }

    /// The problem of the first write that had one.
    var problem: WriteProblem? { state.update { $0.problem } }

    /// Adds text that ends with a line break.
    ///
    /// - Parameter isLast: Whether nothing follows. The last text is accepted even if the queue is full.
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

    /// Waits until everything is written.
    ///
    /// - Parameter limit: The longest time to wait, in nanoseconds.
    package func flush(atMost limit: Int64) {
        state.update { reportDropped(&$0) }
        _ = state.wait(atMost: limit) { $0.waiting.isEmpty && $0.beingWritten == 0 ? () : nil }
    }

    private func reportDropped(_ state: inout State) {
        guard state.dropped > 0 else { return }
        state.waiting += (droppedLine(state.dropped) + "\n").utf8
        state.dropped = 0
    }

    private func writeForever() {
        while true {
            let bytes = state.wait { state in
                guard !state.waiting.isEmpty else { return nil as [UInt8]? }
                defer { state.waiting = [] }
                state.beingWritten = state.waiting.count
                return state.waiting
            }
            let latest = problem == .unread ? nil : writeBlocking(bytes ?? [], to: descriptor)
            state.update { state in
                state.beingWritten = 0
                state.problem = state.problem ?? latest
            }
        }
    }
}

package enum WriteProblem: Hashable, Sendable {
    /// The reader has left.
    case unread
    /// The rest was not written because of this `errno`, such as a full disk.
    case failed(Int32)
}

/// Writes all bytes, however long that takes.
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
            // Another process that shares the descriptor made it non-blocking.
            var entry = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
            _ = unsafe poll(&entry, 1, -1)
        // A socket is reset if its reader leaves bytes unread.
        case EPIPE, ECONNRESET: return .unread
        case let number: return .failed(number)
        }
    }
    return nil
}
