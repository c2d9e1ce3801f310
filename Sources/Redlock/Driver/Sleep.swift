internal import RedlockCore
internal import RedlockPlatform

/// A timer that a task can wait for, for example between two terms of a leader, or until the next scheduled run.
///
/// Unlike `Task.sleep`, this timer runs in the driver. So it uses the client's clock, and ends when the client shuts
/// down. In tests, the manual clock can also tell that the task is waiting.
final class Sleep: Sendable {
    let end: Instant
    /// Whether the sleep ends when its task is cancelled, or the client begins to shut down.
    let isInterruptible: Bool
    /// A callback that runs on the event loop when the timer expires. Not called if the sleep is interrupted.
    fileprivate let onExpiry: @Sendable () -> Void
    private let state = Locked(AnswerState<Void>.empty)

    init(until end: Instant, isInterruptible: Bool = true, onExpiry: @escaping @Sendable () -> Void = {}) {
        self.onExpiry = onExpiry
        self.end = end
        self.isInterruptible = isInterruptible
    }

    /// Waits until the timer expires, or until the sleep is interrupted by a shutdown, by cancellation or by the end of
    /// the ``WaitScope``. Must be called only once.
    func wait(on driver: Driver) async {
        driver.post(.sleep(self))
        let interrupt: @Sendable () -> Void = { if self.isInterruptible { driver.post(.cancelSleep(self)) } }
        await WaitScope.suspend(on: driver.time, interrupt: interrupt) { caller in
            if !state.withLock({ $0.suspend(caller) }) { caller.resumeHere() }
        }
    }

    fileprivate func finish() { state.withLock { $0.fill(()) }?.resume() }
}

/// The running sleeps of one driver.
struct SleepTimers {
    private var running = TimerHeap<Sleep>()
    private var isShuttingDown = false
    private var isClosed = false

    var nextEnd: Instant? { running.nextTime }

    mutating func add(_ sleep: Sleep) {
        if isClosed || isShuttingDown && sleep.isInterruptible {
            sleep.finish()
        } else {
            running.add(sleep, at: min(sleep.end, .distantFuture - Nanoseconds(1)))
        }
    }

    mutating func remove(_ sleep: Sleep) {
        running.remove(sleep)
        sleep.finish()
    }

    mutating func finish(dueAt now: Instant) {
        while let sleep = running.take(dueAt: now) {
            sleep.onExpiry()
            sleep.finish()
        }
    }

    /// Ends all sleeps with `isInterruptible`, now and from now on.
    mutating func shutDown() {
        isShuttingDown = true
        addAllAgain()
    }

    /// Ends all sleeps, now and from now on.
    mutating func close() {
        isClosed = true
        addAllAgain()
    }

    private mutating func addAllAgain() {
        var earlier = exchange(&running, with: TimerHeap())
        while let sleep = earlier.take(dueAt: .distantFuture) { add(sleep) }
    }
}
