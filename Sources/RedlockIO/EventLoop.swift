internal import RedlockCore
internal import RedlockPlatform

/// A thread that waits for socket events and a timer. Only this thread accesses the state of the loop and of all
/// connections.
///
/// Each iteration handles the sockets that are ready, then the timer, then the actions submitted by other threads, and
/// finally calls `onIteration`.
///
/// The sockets are watched by a `Poller` instead of Dispatch: on Linux, a Dispatch source loses events or corrupts
/// memory when the peer of its socket hangs up (swift-corelibs-libdispatch #949 and #833).
@safe package final class EventLoop: @unchecked Sendable {
    /// Identifies a socket's registration with the loop. IDs are never reused, so an event that arrives after its
    /// socket was closed is ignored.
    package struct WatchID: Hashable {
        fileprivate let number: UInt64
    }

    private struct Registration {
        let descriptor: Int32
        let handler: (_ writable: Bool) -> Void
    }

    /// Maximum number of bytes in one read from a socket.
    private static let readBytes = 16_384
    /// Maximum number of events per iteration. Further events are handled in the next iteration.
    private static let eventsPerIteration = 64

    package let time: any TimeSource
    private let poller: Poller
    /// Whether a wake-up is already pending, in which case ``wakeNow()`` skips the system call.
    private let isWoken = Locked(false)
    /// The actions that are queued to run on the loop. Nil once the loop has stopped, so that new actions are dropped:
    /// they would never run, and could retain the loop forever.
    private let actions = Locked<[@Sendable () -> Void]?>([])

    // All properties below are used on the loop's thread only.

    /// The buffer for socket reads, shared by all connections and overwritten by the next read.
    package let readBuffer: UnsafeMutableRawBufferPointer
    /// The buffer for one decrypted TLS record, overwritten by the next record.
    private var plaintextBuffer: UnsafeMutableRawBufferPointer?
    private var watches: [UInt64: Registration] = [:]
    private var lastWatch = Poller.timerExpiry
    /// The time at which the timer expires; nil if the timer is not set or has already expired.
    private var timerDeadline: Int64?
    private var delayedActions: [(time: Int64, action: () -> Void)] = []
    /// The time up to which socket input has been handled, in nanoseconds of ``time``. The loop updates this value
    /// before each call of `onTimer`.
    package private(set) var servedAt: Int64 = 0
    private var onIteration: () -> Void = {}
    private var onTimer: () -> Void = {}
    private var isStopped = false
    private var thread: ThreadID?

    /// An operating system error, usually because the process has run out of file descriptors.
    package struct SystemError: Error, CustomStringConvertible {
        package var description: String
    }

    package init(time: any TimeSource = MachineTime()) throws(SystemError) {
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
    ///   - onTimer: Called when the timer set by ``wake(at:)`` has expired, after pending socket events have been
    ///     handled.
    ///   - onIteration: Called at the end of every iteration.
    package func start(onTimer: @escaping () -> Void, onIteration: @escaping () -> Void) throws(SystemError) {
        self.onTimer = onTimer
        self.onIteration = onIteration
        do throws(ThreadError) {
            try startThread("redlock-loop") { [self] in run() }
            time.attach(self)
        } catch {
            // The handlers retain the owner of this loop, so clear them to break the reference cycle.
            self.onTimer = {}
            self.onIteration = {}
            throw SystemError(description: error.description)
        }
    }

    /// Wakes the loop, so that it runs an iteration. May be called from any thread.
    package func wakeNow() {
        if !isWoken.withLock({ exchange(&$0, with: true) }) { poller.wake() }
    }

    /// Whether another iteration will run without a socket event or a timer.
    package var hasWork: Bool { isWoken.withLock { $0 } }

    /// Runs an action on the loop's thread. May be called from any thread. Does nothing after ``stop()``.
    package func perform(_ action: @escaping @Sendable () -> Void) {
        actions.withLock { $0?.append(action) }
        wakeNow()
    }

    /// Blocks the calling thread until all actions submitted so far have run and their iteration has ended. The loop
    /// must be running.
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
        time.detach(self)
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
                time.setRunning(true, of: self)
                isWoken.withLock { $0 = false }
                for action in takeActions() { action() }
                onIteration()
                time.setRunning(false, of: self)
            }
        }
    }

    private typealias Events = UnsafeMutableBufferPointer<Poller.Event>

    private func wait(_ buffer: Events, blocks: Bool) -> Events {
        unsafe Events(rebasing: buffer[..<poller.wait(buffer, blocks: blocks)])
    }

    /// Handles the socket events, and then the timer if it has expired.
    ///
    /// - Parameter buffer: The memory that holds `events`. It is reused to poll the sockets again before the timer is
    ///   handled.
    private func serve(_ events: Events, buffer: Events) {
        guard unsafe serveSockets(events) else { return }
        servedAt = time.nanoseconds
        // Poll the sockets again, because replies may have arrived while this process was paused. Otherwise `onTimer`
        // would treat their commands as timed out.
        _ = unsafe serveSockets(wait(buffer, blocks: false))
        performDueActions()
        onTimer()
    }

    /// Dispatches the events to their handlers, and returns whether the timer has expired.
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
                // The handler runs for every event. `isWritable` is also true after a hang-up or an error, so that the
                // handler's next read or write reports the failure.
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

    /// Watches a socket until ``unwatch(_:)``. The handler should try to read on every call. `writable` is true if the
    /// socket is writable or has failed.
    ///
    /// - Parameter writes: Whether the handler is also called when the socket is writable.
    package func watch(
        _ descriptor: Int32, writes: Bool, handler: @escaping (_ writable: Bool) -> Void
    ) throws(SystemError) -> WatchID {
        preconditionOnLoop()
        lastWatch += 1
        watches[lastWatch] = Registration(descriptor: descriptor, handler: handler)
        guard poller.add(descriptor, as: lastWatch, writes: writes) else {
            let error = SystemError(description: "cannot watch a socket: \(describeError(errno))")
            watches.removeValue(forKey: lastWatch)
            throw error
        }
        return WatchID(number: lastWatch)
    }

    /// Sets whether the handler is also called when the socket is writable.
    package func change(_ watch: WatchID, writes: Bool) {
        guard let descriptor = watches[watch.number]?.descriptor else { return }
        let isChanged = poller.change(descriptor, as: watch.number, writes: writes)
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
    /// Schedules an action for the given time, in nanoseconds of the machine's clock. Must be called on the loop's
    /// thread.
    package func perform(at time: Int64, _ action: @escaping () -> Void) {
        delayedActions.append((time, action))
        wake(at: time)
    }

    private func performDueActions() {
        for (time, action) in exchange(&delayedActions, with: []) {
            if time <= servedAt { action() } else { perform(at: time, action) }
        }
    }

    /// Sets the timer, so that `onTimer` is called at this time or earlier. A timer that is already set for an earlier
    /// time is left unchanged, because one early wake-up costs less than a system call for each change.
    ///
    /// - Parameter time: Nanoseconds of the loop's time source.
    package func wake(at time: Int64) {
        if let timerDeadline, timerDeadline <= time { return }
        timerDeadline = time
        self.time.setTimer(of: self, at: time)
    }

    /// Sets the operating system's timer, for a time source that follows the machine's clock.
    func setSystemTimer(at time: Int64) { poller.setTimer(at: time) }

    /// Handles the expiry of the timer, for a time source that keeps the timer itself.
    package func expireTimer() {
        timerDeadline = nil
        servedAt = time.nanoseconds
        onTimer()
    }
}
