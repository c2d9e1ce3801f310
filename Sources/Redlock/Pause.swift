internal import RedlockCore

/// The time for which a leader stands back between two terms.
///
/// The driver times it, so that it follows the instance's clock, ends at a shutdown, and counts as waiting.
final class Pause: Sendable {
    let end: Instant
    private let over = Answering<Void>()

    init(until end: Instant) {
        self.end = end
    }

    /// Returns at the end of the pause, at a shutdown, or when the task is cancelled. Call it once.
    func wait(on driver: Driver) async {
        await over.waitCancellably(or: {}, { driver.post(.pause(self)) })
        if Task.isCancelled { driver.post(.cancelPause(self)) }
    }

    fileprivate func finish() { over.answer(()) }
}

/// The pauses that a driver times: at most one for each call of `lead`.
struct Pauses {
    private var running = Agenda<Pause>()
    private var isShutDown = false

    var count: Int { running.count }
    var nextEnd: Instant? { running.nextTime }

    mutating func add(_ pause: Pause) {
        if isShutDown { pause.finish() } else { running.add(pause, at: pause.end) }
    }

    mutating func remove(_ pause: Pause) {
        running.remove(pause)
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
