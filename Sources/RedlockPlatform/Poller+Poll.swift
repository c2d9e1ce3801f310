#if !canImport(Glibc) || PORTABLE
/// Waits for sockets, a timer and a wake-up event, using `poll` and a pipe. Poller+Epoll.swift documents the members.
///
/// `poll` works on a copy of the socket list and the deadline. So each change wakes the waiting thread, which then
/// polls again.
public struct Poller {
    /// One result of a wait. It is `@unsafe` like `epoll_event`, so that callers compile with either poller.
    @unsafe package struct Event {
        fileprivate let number: UInt64
        fileprivate var isWritable = false
    }

    private struct State {
        var sockets: [(request: pollfd, number: UInt64)] = []
        var deadline: Int64?
        /// Whether a thread is blocked in `poll` with a copy of this state.
        var isAwaited = false
        /// The index at which the next scan for ready sockets starts. Rotates, so that no socket starves when the event
        /// buffer is full.
        var first = 0
    }

    /// The longest single `poll` wait while the timer is set. The timeout of `poll` may not advance while the machine
    /// is suspended, so one long wait could make the timer fire far too late.
    private static let longestWaitMilliseconds: Int64 = 1_000

    private let state = Locked(State())
    private let readEnd: Int32
    private let writeEnd: Int32

    package init?() {
        var ends: [Int32] = [-1, -1]
        guard unsafe pipe(&ends) == 0 else { return nil }
        for end in ends { setFlags(of: end, blocks: false) }
        readEnd = ends[0]
        writeEnd = ends[1]
    }

    package func destroy() {
        for end in [readEnd, writeEnd] { _ = close(end) }
    }

    package func add(_ descriptor: Int32, as number: UInt64, writes: Bool) -> Bool {
        let request = pollfd(fd: descriptor, events: Int16(writes ? POLLIN | POLLOUT : POLLIN), revents: 0)
        update { $0.sockets.append((request, number)) }
        return true
    }

    package func change(_ descriptor: Int32, as number: UInt64, writes: Bool) -> Bool {
        remove(descriptor) && add(descriptor, as: number, writes: writes)
    }

    package func remove(_ descriptor: Int32) -> Bool {
        update { $0.sockets.removeAll { $0.request.fd == descriptor } }
        return true
    }

    package func wait(_ buffer: UnsafeMutableBufferPointer<Event>, blocks: Bool) -> Int {
        let copy = state.withLock { state in
            if blocks { state.isAwaited = true }
            return state
        }
        var requests = copy.sockets.map(\.request) + [pollfd(fd: readEnd, events: Int16(POLLIN), revents: 0)]
        _ = unsafe poll(&requests, nfds_t(requests.count), blocks ? Self.milliseconds(until: copy.deadline) : 0)

        return state.withLock { state in
            if blocks { state.isAwaited = false }
            var count = 0
            func report(_ event: Event) {
                guard count < buffer.count else { return }
                unsafe buffer.initializeElement(at: count, to: event)
                count += 1
            }
            if requests[copy.sockets.count].revents != 0 { unsafe report(Event(number: Self.wakeUp)) }
            if Self.hasCome(state.deadline) { unsafe report(Event(number: Self.timerExpiry)) }
            for step in copy.sockets.indices where count < buffer.count {
                let index = (copy.first + step) % copy.sockets.count
                let events = requests[index].revents
                guard events != 0 else { continue }
                unsafe report(Event(number: copy.sockets[index].number, isWritable: events & ~Int16(POLLIN) != 0))
                state.first = index + 1
            }
            return count
        }
    }

    package func wake() {
        // Ignore a failed write: if the pipe is full, a wake-up is already pending.
        var byte: UInt8 = 0
        _ = unsafe write(writeEnd, &byte, 1)
    }

    package func takeWakeUp() {
        var bytes = [UInt8](repeating: 0, count: 256)
        while unsafe read(readEnd, &bytes, bytes.count) == bytes.count {}
    }

    package func setTimer(at time: Int64) {
        update { $0.deadline = time }
    }

    package func takeTimerExpiry() {
        state.withLock { if Self.hasCome($0.deadline) { $0.deadline = nil } }
    }

    package static func meaning(of event: Event) -> (number: UInt64, isWritable: Bool) {
        unsafe (event.number, event.isWritable)
    }

    private func update(_ change: (inout State) -> Void) {
        let wasAwaited = state.withLock { state in
            change(&state)
            defer { state.isAwaited = false }
            return state.isAwaited
        }
        if wasAwaited { wake() }
    }

    private static func hasCome(_ deadline: Int64?) -> Bool {
        deadline.map { $0 <= readClock(continuousClockID) } ?? false
    }

    private static func milliseconds(until deadline: Int64?) -> Int32 {
        guard let deadline else { return -1 }
        let now = readClock(continuousClockID)
        // Round up to whole milliseconds. Otherwise a remainder below 1 ms would become a zero timeout, and cause a
        // busy loop.
        return deadline <= now ? 0 : Int32(min((deadline - now - 1) / 1_000_000 + 1, longestWaitMilliseconds))
    }
}
#endif
