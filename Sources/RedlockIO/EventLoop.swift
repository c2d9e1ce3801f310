internal import RedlockCore
internal import RedlockPlatform

/// One thread that waits for sockets and a timer. Only that thread touches the state of the loop, and of all links.
///
/// An iteration serves the sockets that are ready, then the timer, then the actions of other threads, and ends with `onIteration`.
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

    private struct Registration {
        let descriptor: Int32
        let handler: (_ writable: Bool) -> Void
    }

    /// Most bytes of one read from a socket.
    private static let readBytes = 16_384
    /// Most events of one iteration. The others wait for the next.
    private static let eventsPerIteration = 64

    package let time: TimeSource
    private let poller: Poller
    /// Whether the thread was woken and has not taken the actions yet, so that further requests need no system call.
    private let isWoken = Locked(false)
    /// Nil once the loop has stopped. Actions that will never run must not be kept, because they may hold a reference
    /// to the loop.
    private let actions = Locked<[@Sendable () -> Void]?>([])

    // All properties below are used on the loop's thread only.
    /// Holds the bytes of one read, until the next read.
    package let readBuffer: UnsafeMutableRawBufferPointer
    /// Holds the plaintext of one TLS record, until the next is decrypted.
    private var plaintextBuffer: UnsafeMutableRawBufferPointer?
    private var watches: [UInt64: Registration] = [:]
    private var lastWatch = Poller.timerExpiry
    /// When the timer expires. Nil if it is not set or has expired.
    private var timerDeadline: Int64?
    private var delayedActions: [(time: Int64, action: () -> Void)] = []
    /// For `onTimer`: what arrived at the sockets by this time has been served. In nanoseconds of the time source.
    package private(set) var servedAt: Int64 = 0
    private var onIteration: () -> Void = {}
    private var onTimer: () -> Void = {}
    private var isStopped = false
    private var thread: ThreadID?

    /// An error of the operating system, usually that no descriptor is left.
    package struct SystemError: Error, CustomStringConvertible {
        package var description: String
    }

    package init(time: TimeSource = .machine) throws(SystemError) {
        guard let poller = Poller() else {
            throw SystemError(description: "cannot create the event loop: \(describeError(errno))")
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

// MARK: - Iterations

extension EventLoop {
    /// Starts the loop's thread, which keeps the loop alive until ``stop()``.
    ///
    /// - Parameters:
    ///   - onTimer: Called after the time that ``wake(at:)`` set, when the sockets have been served.
    ///   - onIteration: Called at the end of every iteration.
    package func start(onTimer: @escaping () -> Void, onIteration: @escaping () -> Void) throws(SystemError) {
        self.onTimer = onTimer
        self.onIteration = onIteration
        do throws(ThreadError) {
            try startThread("redlock-loop") { [self] in run() }
            if case .manual(let time) = time { time.register(self) }
        } catch {
            // The handlers refer to the owner of this loop: break the cycle.
            self.onTimer = {}
            self.onIteration = {}
            throw SystemError(description: error.description)
        }
    }

    /// Causes an iteration, from any thread.
    package func wakeNow() {
        if !isWoken.withLock({ exchange(&$0, with: true) }) { poller.wake() }
    }

    /// Runs an action on the loop's thread. May be called from any thread. Does nothing after ``stop()``.
    package func perform(_ action: @escaping @Sendable () -> Void) {
        actions.withLock { $0?.append(action) }
        wakeNow()
    }

    /// Blocks the calling thread until the loop has ended an iteration with all earlier actions. The loop must be running.
    package func blockUntilIterationEnds() {
        let hasEnded = Monitor(false)
        perform { [self] in perform { hasEnded.update { $0 = true } } }
        _ = hasEnded.wait { $0 ? () : nil }
    }

    package func preconditionOnLoop() {
        precondition(thread == .current, "the event loop was accessed from the wrong thread")
    }

    /// Stops the loop at the end of this iteration, and releases the handlers.
    package func stop() {
        preconditionOnLoop()
        precondition(watches.isEmpty, "a socket is still being watched")
        isStopped = true
        actions.withLock { $0 = nil }
        onTimer = {}
        onIteration = {}
        delayedActions = []
        if case .manual(let time) = time { time.forget(self) }
    }

    private func takeActions() -> [@Sendable () -> Void] {
        actions.withLock { actions in
            guard let taken = actions else { return [] }
            actions = []
            return taken
        }
    }

    private func run() {
        thread = .current
        unsafe withUnsafeTemporaryAllocation(of: Poller.Event.self, capacity: Self.eventsPerIteration) { buffer in
            while !isStopped {
                unsafe serve(wait(buffer, blocks: true), buffer: buffer)
                isWoken.withLock { $0 = false }
                for action in takeActions() { action() }
                onIteration()
            }
        }
    }

    private typealias Events = UnsafeMutableBufferPointer<Poller.Event>

    private func wait(_ buffer: Events, blocks: Bool) -> Events {
        unsafe Events(rebasing: buffer[..<poller.wait(buffer, blocks: blocks)])
    }

    /// - Parameter buffer: The buffer that holds the events. It is used again if the timer has expired.
    private func serve(_ events: Events, buffer: Events) {
        guard unsafe serveSockets(events) else { return }
        servedAt = time.nanoseconds
        // Replies may have arrived while this process was paused. Read them before the timer counts them as timed out.
        _ = unsafe serveSockets(wait(buffer, blocks: false))
        performDueActions()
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

    /// Watches a socket until ``unwatch(_:)``. The handler should always read. `writable` is true if the socket can be
    /// written or has failed.
    package func watch(
        _ descriptor: Int32, interest: Interest, handler: @escaping (_ writable: Bool) -> Void
    ) throws(SystemError) -> WatchID {
        preconditionOnLoop()
        lastWatch += 1
        watches[lastWatch] = Registration(descriptor: descriptor, handler: handler)
        guard poller.add(descriptor, as: lastWatch, writes: interest == .readAndWrite) else {
            let error = SystemError(description: "cannot watch a socket: \(describeError(errno))")
            watches.removeValue(forKey: lastWatch)
            throw error
        }
        return WatchID(number: lastWatch)
    }

    package func change(_ watch: WatchID, to interest: Interest) {
        guard let descriptor = watches[watch.number]?.descriptor else { return }
        let isChanged = poller.change(descriptor, as: watch.number, writes: interest == .readAndWrite)
        precondition(isChanged, "cannot change a socket watch: \(describeError(errno))")
    }

    /// Stops watching a socket. Call this before you close the socket.
    package func unwatch(_ watch: WatchID) {
        guard let descriptor = watches.removeValue(forKey: watch.number)?.descriptor else { return }
        let isRemoved = poller.remove(descriptor)
        precondition(isRemoved, "cannot remove a socket watch: \(describeError(errno))")
    }
}

// MARK: - Timer

extension EventLoop {
    /// Runs an action once the machine's clock has reached this time, in nanoseconds. Call it on the loop's thread.
    package func perform(at time: Int64, _ action: @escaping () -> Void) {
        delayedActions.append((time, action))
        wake(at: time)
    }

    private func performDueActions() {
        for (time, action) in exchange(&delayedActions, with: []) {
            if time <= servedAt { action() } else { perform(at: time, action) }
        }
    }

    /// Sets the timer, so that `onTimer` is called at this time or earlier. It may be earlier because the timer is not
    /// set again for a later time: one early wake-up costs less than a system call for each change.
    ///
    /// - Parameter time: Nanoseconds of the loop's time source.
    package func wake(at time: Int64) {
        if let timerDeadline, timerDeadline <= time { return }
        timerDeadline = time
        if case .manual(let source) = self.time {
            // A time that has come must not wait until somebody moves the clock.
            if time <= source.nanoseconds { perform { [self] in handleManualTimer() } }
            return source.wake(self, at: time)
        }
        poller.setTimer(at: time)
    }

    /// Called by a manual clock at the time that ``wake(at:)`` set.
    func handleManualTimer() {
        timerDeadline = nil
        servedAt = time.nanoseconds
        onTimer()
    }
}
