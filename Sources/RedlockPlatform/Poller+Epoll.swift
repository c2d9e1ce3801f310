#if canImport(Glibc) && !PORTABLE
public import CRedlockLinux

/// Waits for sockets, a timer and a wake-up event, using epoll. Poller+Poll.swift is the portable version.
///
/// Any thread may modify the poller while one thread waits. Events are level-triggered. The owner must call
/// `destroy()`.
public struct Poller {
    /// An event from a ready socket, from the timer, or from a wake-up.
    public typealias Event = epoll_event

    @usableFromInline let epoll = epoll_create1(Int32(EPOLL_CLOEXEC))
    @usableFromInline let timer = timerfd_create(continuousClockID, Int32(TFD_CLOEXEC | TFD_NONBLOCK))
    @usableFromInline let wakeUpEvent = eventfd(0, Int32(EFD_CLOEXEC | EFD_NONBLOCK))

    /// Creates a poller. Returns nil on failure, with the reason in `errno`.
    package init?() {
        guard epoll >= 0, timer >= 0, wakeUpEvent >= 0, add(wakeUpEvent, as: Self.wakeUp, writes: false),
            add(timer, as: Self.timerExpiry, writes: false)
        else {
            let number = errno
            destroy()
            errno = number
            return nil
        }
    }

    package func destroy() {
        for descriptor in [epoll, timer, wakeUpEvent] where descriptor >= 0 { _ = close(descriptor) }
    }

    /// Registers a socket. An event with `number` is reported when the socket is readable and, if `writes` is true,
    /// also when it is writable.
    ///
    /// - Returns: False on failure, with the reason in `errno`. `change` and `remove` report failure in the same way.
    package func add(_ descriptor: Int32, as number: UInt64, writes: Bool) -> Bool {
        control(EPOLL_CTL_ADD, descriptor: descriptor, number: number, writes: writes)
    }

    package func change(_ descriptor: Int32, as number: UInt64, writes: Bool) -> Bool {
        control(EPOLL_CTL_MOD, descriptor: descriptor, number: number, writes: writes)
    }

    package func remove(_ descriptor: Int32) -> Bool {
        control(EPOLL_CTL_DEL, descriptor: descriptor, number: 0, writes: false)
    }

    private func control(_ operation: Int32, descriptor: Int32, number: UInt64, writes: Bool) -> Bool {
        var event = unsafe epoll_event()
        unsafe event.events = EPOLLIN.rawValue | (writes ? EPOLLOUT.rawValue : 0)
        unsafe event.data.u64 = number
        return unsafe epoll_ctl(epoll, operation, descriptor, &event) == 0
    }

    /// Fills the buffer with events, and returns their count. Even a blocking wait may return no events.
    @inlinable
    public func wait(_ buffer: UnsafeMutableBufferPointer<Event>, blocks: Bool) -> Int {
        max(0, Int(unsafe epoll_wait(epoll, buffer.baseAddress!, Int32(buffer.count), blocks ? -1 : 0)))
    }

    /// Wakes the waiting thread. The ``wakeUp`` event is reported until ``takeWakeUp()`` is called.
    @inlinable
    public func wake() { _ = eventfd_write(wakeUpEvent, 1) }

    /// Clears all pending wake-ups.
    @inlinable
    public func takeWakeUp() {
        var count: eventfd_t = 0
        _ = unsafe eventfd_read(wakeUpEvent, &count)
    }

    /// Sets the timer to expire at `time`, in nanoseconds of ``continuousClockID``, replacing the previous setting.
    /// Once the timer has expired, the ``timerExpiry`` event is reported.
    @inlinable
    public func setTimer(at time: Int64) {
        // Use at least 1 ns, because zero would disarm the timer.
        var value = itimerspec(it_interval: timespec(), it_value: timespec(nanoseconds: max(1, time)))
        let status = unsafe timerfd_settime(timer, Int32(TFD_TIMER_ABSTIME), &value, nil)
        precondition(status == 0, "timerfd_settime: error \(errno)")
    }

    /// Clears the timer's expiry event. A timer that has not expired stays set.
    @inlinable
    public func takeTimerExpiry() {
        var count: UInt64 = 0
        _ = unsafe read(timer, &count, MemoryLayout<UInt64>.size)
    }

    /// Returns an event's number, and whether its socket is writable. A socket that has failed or hung up is reported
    /// as writable.
    @inlinable
    public static func meaning(of event: Event) -> (number: UInt64, isWritable: Bool) {
        unsafe (event.data.u64, event.events & ~EPOLLIN.rawValue != 0)
    }
}
#endif

extension Poller {
    /// The number that identifies the wake-up event.
    @inlinable
    public static var wakeUp: UInt64 { 0 }

    /// The number that identifies the timer event. Sockets must be registered with higher numbers.
    @inlinable
    public static var timerExpiry: UInt64 { 1 }
}
