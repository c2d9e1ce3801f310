internal import RedlockPlatform

/// Watches the sockets and a timer, and runs turns. Only the thread that is in a turn touches the state of the loop.
///
/// The loop has a thread of its own, which waits for the sockets and the timer. A thread that requests a turn while no
/// other is in one runs the turn itself, so that its command is sent without waking another thread. If the loop's
/// thread wakes meanwhile, the caller serves the sockets for it. When the loop is busy, requests gather for the loop's
/// thread instead: one turn for all of them, and one write to each node.
///
/// A `Poller` watches the sockets, not Dispatch: on Linux, a Dispatch source loses events or corrupts memory when the
/// peer of its socket hangs up (swift-corelibs-libdispatch #949 and #833).
@safe package final class EventLoop: @unchecked Sendable {
    package enum Interest {
        case read
        case readAndWrite
    }

    /// Identifies a watch. IDs are never reused, so an event that arrives after its socket was closed matches no watch.
    package struct WatchID: Hashable {
        fileprivate let number: UInt64
    }

    private struct Watch {
        let descriptor: Int32
        let handler: (_ writable: Bool) -> Void
    }

    /// Most bytes of one read from a socket.
    private static let readBytes = 16_384
    /// Most events of one turn. The others wait for the next turn.
    private static let eventsPerTurn = 64
    /// How often a caller's thread serves the sockets in one turn before it leaves them to the loop's thread.
    static let passesPerCaller = 8

    package let time: TimeSource
    private let poller: Poller
    let gate = TurnGate()
    /// Nil once the loop has stopped. Actions that will never run must not be kept, because they may hold a reference
    /// to the loop.
    private let actions = Locked<[@Sendable () -> Void]?>([])

    // All properties below are used in a turn only.
    /// Holds the bytes of one read, until the next read.
    package let readBuffer: UnsafeMutableRawBufferPointer
    /// Holds the plaintext of one TLS record, until the next is decrypted.
    private var plaintextBuffer: UnsafeMutableRawBufferPointer?
    private var watches: [UInt64: Watch] = [:]
    private var lastWatch = Poller.timerExpiry
    /// When the timer expires. Nil if it is not set or has expired.
    private var timerDeadline: Int64?
    /// For `onTimer`: what arrived at the sockets by this time has been served. In nanoseconds of the time source.
    package private(set) var servedAt: Int64 = 0
    private var onTurn: () -> Void = {}
    private var onTimer: () -> Void = {}
    private var isBusy = false
    private var turnThread: ThreadID?

    /// An error of the operating system, usually that no descriptor is left.
    package struct SystemError: Error, CustomStringConvertible {
        package var description: String
    }

    package init(time: TimeSource = .machine) throws(SystemError) {
        guard let poller = Poller() else {
            throw SystemError(description: "a descriptor for the event loop: \(describeError(errno))")
        }
        self.time = time
        self.poller = poller
        unsafe readBuffer = .allocate(byteCount: Self.readBytes, alignment: 1)
    }

    deinit {
        unsafe readBuffer.deallocate()
        unsafe plaintextBuffer?.deallocate()
        poller.destroy()
    }
}

// MARK: - Turns

extension EventLoop {
    /// Starts the loop's thread, which keeps the loop alive until ``stop()``.
    ///
    /// - Parameters:
    ///   - onTimer: Called in a turn after the time that ``wake(at:)`` set, when the sockets have been served.
    ///   - onTurn: Called at the end of every turn, and again if another request or event has arrived meanwhile.
    package func start(onTimer: @escaping () -> Void, onTurn: @escaping () -> Void) throws(SystemError) {
        self.onTimer = onTimer
        self.onTurn = onTurn
        do throws(ThreadError) {
            try startThread("redlock-loop") { [self] in run() }
            if case .manual(let time) = time { time.register(self) }
        } catch {
            // The handlers refer to the owner of this loop: break the cycle.
            self.onTimer = {}
            self.onTurn = {}
            throw SystemError(description: error.description)
        }
    }

    /// Requests a turn. If no thread is in one, the turn runs on this thread at once, with this `onTurn`. Otherwise the
    /// thread that is in a turn, or the loop's thread, does the work.
    ///
    /// If the loop's thread wakes while this thread is in the turn, this thread serves the sockets for it, and then
    /// calls `onTurn` again. A busy loop does not do that.
    package func requestTurn(_ onTurn: () -> Void) {
        switch gate.requestEntry(onThisThread: true) {
        case .entered:
            turnThread = .current
            runTurn(onTurn, isOwnThread: false)
        case .wake:
            poller.wake()
        case .occupied, .alreadyWoken:
            break
        }
    }

    /// Requests a turn on another thread. Does nothing after ``stop()``.
    package func requestTurnOnAnotherThread() {
        if gate.requestEntry(onThisThread: false) == .wake { poller.wake() }
    }

    /// Runs an action in a turn on another thread. May be called from any thread. Does nothing after ``stop()``.
    package func perform(_ action: @escaping @Sendable () -> Void) {
        actions.withLock { $0?.append(action) }
        requestTurnOnAnotherThread()
    }

    /// Sets whether the loop is busy, so that requests gather for its thread. Call this in a turn.
    package func setBusy(_ isBusy: Bool) {
        self.isBusy = isBusy
    }

    package func preconditionInTurn() {
        // Reading this without a lock is safe: only a thread that is in a turn can find its own ID here.
        precondition(turnThread == .current, "the event loop is used outside of a turn")
    }

    /// Stops the loop at the end of this turn, and releases the handlers.
    package func stop() {
        preconditionInTurn()
        precondition(watches.isEmpty, "a socket is still being watched")
        gate.stop()
        actions.withLock { $0 = nil }
        onTimer = {}
        onTurn = {}
        if case .manual(let time) = time { time.forget(self) }
        poller.wake()
    }

    /// Runs a turn to its end.
    ///
    /// A caller serves the sockets if the loop's thread has woken for them and waits. Usually the first nodes have
    /// answered before the caller has sent to all. If the caller gets its own answer here, its task need not be woken,
    /// and may not even have been suspended.
    ///
    /// - Parameter isOwnThread: Whether this is the loop's thread.
    private func runTurn(_ onTurn: () -> Void, isOwnThread: Bool) {
        var passes = isOwnThread ? 0 : Self.passesPerCaller
        while true {
            for action in takeActions() { action() }
            onTurn()
            if passes > 0, !isBusy, gate.isAwaited, serveReadyEvents() {
                passes -= 1
                continue
            }
            turnThread = nil
            switch gate.leave(isBusy: isBusy, mayStay: isOwnThread) {
            case .again: turnThread = .current
            case .wake: return poller.wake()
            case .left: return
            }
        }
    }

    private func takeActions() -> [@Sendable () -> Void] {
        actions.withLock { actions in
            guard let taken = actions else { return [] }
            actions = []
            return taken
        }
    }

    private func run() {
        unsafe withEventBuffer { buffer in
            while true {
                var events = unsafe wait(buffer, blocks: true)
                switch gate.enter() {
                case .entered: break
                // The thread that was in the turn may have served these events.
                case .enteredLate: unsafe events = wait(buffer, blocks: false)
                case .stopped: return
                }
                turnThread = .current
                unsafe serve(events, buffer)
                runTurn(onTurn, isOwnThread: true)
            }
        }
    }

    /// Serves the sockets on a caller's thread. Returns false if there was no event.
    private func serveReadyEvents() -> Bool {
        unsafe withEventBuffer { buffer in
            let events = unsafe wait(buffer, blocks: false)
            unsafe serve(events, buffer)
            return !events.isEmpty
        }
    }

    private typealias Events = UnsafeMutableBufferPointer<Poller.Event>

    private func withEventBuffer<Result>(_ body: (Events) -> Result) -> Result {
        unsafe withUnsafeTemporaryAllocation(of: Poller.Event.self, capacity: Self.eventsPerTurn, body)
    }

    private func wait(_ buffer: Events, blocks: Bool) -> Events {
        unsafe Events(rebasing: buffer[..<poller.wait(buffer, blocks: blocks)])
    }

    /// - Parameter buffer: The buffer that holds the events. It is used again if the timer has expired.
    private func serve(_ events: Events, _ buffer: Events) {
        guard unsafe serveSockets(events) else { return }
        servedAt = time.nanoseconds
        // Replies may have arrived while this process was paused. Read them before the timer counts them as timed out.
        _ = unsafe serveSockets(wait(buffer, blocks: false))
        onTimer()
    }

    /// Returns whether the timer has expired.
    private func serveSockets(_ events: Events) -> Bool {
        var hasExpired = false
        for index in events.indices {
            let event = unsafe Poller.meaning(of: events[index])
            switch event.number {
            case Poller.wakeUp:
                poller.takeWakeUp()
            case Poller.timerExpiry:
                poller.takeTimerExpiry()
                timerDeadline = nil
                hasExpired = true
            case let number:
                guard let watch = watches[number] else { continue }
                // A hang-up or an error counts as readable and writable: the next read or write reports it.
                watch.handler(event.isWritable)
            }
        }
        return hasExpired
    }
}

// MARK: - Sockets

extension EventLoop {
    package var plaintext: UnsafeMutableRawBufferPointer {
        if let buffer = unsafe plaintextBuffer { return unsafe buffer }
        let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: Self.readBytes, alignment: 1)
        unsafe plaintextBuffer = unsafe buffer
        return unsafe buffer
    }
}

extension EventLoop {
    /// Watches a socket until ``unwatch(_:)``. The handler should always read. `writable` is true if the socket can be
    /// written or has failed.
    package func watch(
        _ descriptor: Int32, _ interest: Interest, handler: @escaping (_ writable: Bool) -> Void
    ) throws(SystemError) -> WatchID {
        preconditionInTurn()
        lastWatch += 1
        watches[lastWatch] = Watch(descriptor: descriptor, handler: handler)
        guard poller.add(descriptor, as: lastWatch, writes: interest == .readAndWrite) else {
            let error = SystemError(description: "a watch of a socket: \(describeError(errno))")
            watches.removeValue(forKey: lastWatch)
            throw error
        }
        return WatchID(number: lastWatch)
    }

    package func change(_ watch: WatchID, to interest: Interest) {
        guard let descriptor = watches[watch.number]?.descriptor else { return }
        let isChanged = poller.change(descriptor, as: watch.number, writes: interest == .readAndWrite)
        precondition(isChanged, "a watch of a socket: \(describeError(errno))")
    }

    /// Stops watching a socket. Call this before you close the socket.
    package func unwatch(_ watch: WatchID) {
        guard let descriptor = watches.removeValue(forKey: watch.number)?.descriptor else { return }
        let isRemoved = poller.remove(descriptor)
        precondition(isRemoved, "a watch of a socket: \(describeError(errno))")
    }
}

// MARK: - Timer

extension EventLoop {
    /// Sets the timer, so that `onTimer` is called at this time or earlier. It may be earlier because the timer is not
    /// set again for a later time: one early wake-up costs less than a system call for each change.
    ///
    /// - Parameter time: Nanoseconds of the loop's time source.
    package func wake(at time: Int64) {
        if let timerDeadline, timerDeadline <= time { return }
        timerDeadline = time
        if case .manual(let source) = self.time {
            // A time that has come must not wait until somebody moves the clock.
            if time <= source.nanoseconds { perform { [self] in timerIsDue() } }
            return source.wake(self, at: time)
        }
        poller.setTimer(at: time)
    }
}

extension EventLoop {
    /// Called by a manual clock at the time that ``wake(at:)`` set.
    func timerIsDue() {
        timerDeadline = nil
        servedAt = time.nanoseconds
        onTimer()
    }
}

/// The system's message for an error number.
package func describeError(_ number: Int32) -> String {
    unsafe withUnsafeTemporaryAllocation(of: CChar.self, capacity: 128) { buffer in
        // This is the POSIX variant: it is thread-safe, fills the buffer and returns a status.
        unsafe strerror_r(number, buffer.baseAddress!, buffer.count) == 0
            ? unsafe String(cString: buffer.baseAddress!) : "error \(number)"
    }
}
