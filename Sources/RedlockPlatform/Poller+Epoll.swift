#if canImport(Glibc) && !PORTABLE
public import CRedlockLinux

/// Waits for sockets, a timer and a wake-up, by epoll. Poller+Poll.swift has the same members.
///
/// Any thread may change it while one thread waits. An event is reported until its cause is gone. The owner must
/// destroy it.
public struct Poller {
    /// A socket that is ready, the timer, or the wake-up.
    public typealias Event = epoll_event

    @usableFromInline let epoll = epoll_create1(Int32(EPOLL_CLOEXEC))
    @usableFromInline let timer = timerfd_create(continuousClockID, Int32(TFD_CLOEXEC | TFD_NONBLOCK))
    @usableFromInline let wakeUpEvent = eventfd(0, Int32(EFD_CLOEXEC | EFD_NONBLOCK))

    /// Returns nil if the system refuses, with the reason in `errno`.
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

    /// Reports a socket by this number when it can be read, and with `writes` also when it can be written.
    ///
    /// - Returns: False if the system refuses, with the reason in `errno`. The same applies to the next two functions.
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

    /// Fills the buffer with events, and returns their count. A wait that blocks may also end without an event.
    @inlinable
    public func wait(_ buffer: UnsafeMutableBufferPointer<Event>, blocks: Bool) -> Int {
        max(0, Int(unsafe epoll_wait(epoll, buffer.baseAddress!, Int32(buffer.count), blocks ? -1 : 0)))
    }

    /// Reports ``wakeUp`` until ``takeWakeUp()``.
    @inlinable
    public func wake() { _ = eventfd_write(wakeUpEvent, 1) }

    /// Takes all wake-ups so far.
    @inlinable
    public func takeWakeUp() {
        var count: eventfd_t = 0
        _ = unsafe eventfd_read(wakeUpEvent, &count)
    }

    /// Reports ``timerExpiry`` from this time on, in nanoseconds of ``continuousClockID``. It replaces the last time.
    @inlinable
    public func setTimer(at time: Int64) {
        // Zero would switch the timer off.
        var value = itimerspec(it_interval: timespec(), it_value: timespec(nanoseconds: max(1, time)))
        let status = unsafe timerfd_settime(timer, Int32(TFD_TIMER_ABSTIME), &value, nil)
        precondition(status == 0, "timerfd_settime: error \(errno)")
    }

    /// Takes the expiry. A timer that has not expired stays set.
    @inlinable
    public func takeTimerExpiry() {
        var count: UInt64 = 0
        _ = unsafe read(timer, &count, MemoryLayout<UInt64>.size)
    }

    /// The number of an event, and whether its socket can be written. A socket that has failed or hung up can.
    @inlinable
    public static func meaning(of event: Event) -> (number: UInt64, isWritable: Bool) {
        unsafe (event.data.u64, event.events & ~EPOLLIN.rawValue != 0)
    }
}
#endif

extension Poller {
    /// The number of the wake-up's event.
    @inlinable
    public static var wakeUp: UInt64 { 0 }

    /// The number of the timer's event. The numbers of sockets must be higher.
    @inlinable
    public static var timerExpiry: UInt64 { 1 }
}
