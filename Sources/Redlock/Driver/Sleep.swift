internal import RedlockCore
internal import RedlockPlatform

/// A wait that is not for a lock: between two terms of a leader, or for the next scheduled run.
///
/// The driver times it, so that it follows the instance's clock, ends at a shutdown, and counts as waiting.
final class Sleep: Sendable {
    let end: Instant
    /// Whether it ends at once in a task that is cancelled, and during a shutdown. The beginning of a shutdown ends every pause.
    let isInterruptible: Bool
    /// Called on the event loop if the whole time has passed.
    fileprivate let onExpiry: @Sendable () -> Void
    private let state = Locked(AnswerState<Void>.empty)

    init(until end: Instant, isInterruptible: Bool = true, onExpiry: @escaping @Sendable () -> Void = {}) {
        self.onExpiry = onExpiry
        self.end = end
        self.isInterruptible = isInterruptible
    }

    /// Returns at the end of the pause, or when it is interrupted: by a shutdown, a cancellation or the end of the ``WaitScope``. Call it once.
    func wait(on driver: Driver) async {
        driver.post(.sleep(self))
        await WaitScope.suspend(interrupt: { if self.isInterruptible { driver.post(.cancelSleep(self)) } }) { caller in
            if !state.withLock({ $0.suspend(caller) }) { caller.resumeHere() }
        }
    }

    fileprivate func finish() { state.withLock { $0.fill(()) }?.resume() }
}

/// The pauses that a driver times.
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

    private mutating func interruptAll() {
        while let sleep = running.take(dueAt: .distantFuture) { sleep.finish() }
    }

    /// Ends the pauses that run, and later ones that can be interrupted.
    mutating func shutDown() {
        isShuttingDown = true
        interruptAll()
    }

    /// Ends all pauses, and later ones at once.
    mutating func close() {
        isClosed = true
        interruptAll()
    }
}
