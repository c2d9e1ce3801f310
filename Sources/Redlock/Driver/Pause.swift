internal import RedlockCore
internal import RedlockPlatform

/// A wait that is not for a lock: between two terms of a leader, or for the next scheduled run.
///
/// The driver times it, so that it follows the instance's clock, ends at a shutdown, and counts as waiting.
final class Pause: Sendable {
    let end: Instant
    private let state = Locked(AnswerState<Void>.empty)

    init(until end: Instant) {
        self.end = end
    }

    /// Returns at the end of the pause, at a shutdown, or when the task or its ``WaitScope`` is cancelled. Call it once.
    func wait(on driver: Driver) async {
        driver.post(.pause(self))
        await WaitScope.suspend(interrupt: { driver.post(.cancelPause(self)) }) { caller in
            if !state.withLock({ $0.suspend(caller) }) { caller.resumeHere() }
        }
    }

    fileprivate func finish() { state.withLock { $0.fill(()) }?.resume() }
}

/// The pauses that a driver times.
struct PauseTimers {
    private var running = Agenda<Pause>()
    private var isShutDown = false

    var nextEnd: Instant? { running.nextTime }

    mutating func add(_ pause: Pause) {
        if isShutDown {
            pause.finish()
        } else {
            running.add(pause, at: min(pause.end, .distantFuture - Nanoseconds(1)))
        }
    }

    mutating func remove(_ pause: Pause) {
        running.remove(pause)
        pause.finish()
    }

    mutating func finish(dueAt now: Instant) {
        while let pause = running.take(dueAt: now) { pause.finish() }
    }

    /// Ends all pauses, and later ones at once.
    mutating func shutDown() {
        isShutDown = true
        finish(dueAt: .distantFuture)
    }
}
