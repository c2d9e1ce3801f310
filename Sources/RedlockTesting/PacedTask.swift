internal import RedlockPlatform

/// The Swift task that runs a job's schedule, tracked so that a manual test clock can wait for it.
///
/// A clock that jumps ahead by three days at once would make a daily schedule skip two runs. The rule: *the clock
/// stands still while the task runs, and advances only while the task waits for the lock client.*
///
/// The clock waits at most ``userCodeTimeout`` for user code, because that code may itself be waiting for the test.
final class PacedTask: Sendable {
    @TaskLocal static var current: PacedTask?

    /// The maximum real time that a manual clock waits for user code.
    static let userCodeTimeout = Duration.seconds(1)

    private struct State {
        /// Positive while the task runs. This is a counter instead of a flag, because `resume()` may be called before
        /// the matching `suspend()`.
        var running = 1
        var isInUserCode = false
        var resumedAt = ContinuousClock.now
    }

    private let state = Locked(State())

    func suspend() { state.withLock { $0.running -= 1 } }

    func resume() {
        state.withLock { state in
            state.running += 1
            state.resumedAt = .now
        }
    }

    /// Records that the task is entering or leaving user code.
    func setInUserCode(_ isInUserCode: Bool) {
        state.withLock { state in
            state.isInUserCode = isInUserCode
            state.resumedAt = .now
        }
    }

    /// Restarts the ``userCodeTimeout``, to give cancelled user code time to finish.
    func restartTimeout() { state.withLock { $0.resumedAt = .now } }

    /// Whether the clock must wait for this task, because the task is running or has run since `start`.
    func holdsClock(since start: ContinuousClock.Instant) -> Bool {
        state.withLock { state in
            let isOverdue = state.isInUserCode && state.resumedAt + Self.userCodeTimeout < .now
            return state.resumedAt >= start || state.running > 0 && !isOverdue
        }
    }
}
