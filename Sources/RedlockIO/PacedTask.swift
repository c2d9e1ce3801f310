internal import RedlockPlatform

/// A task that a manual clock waits for: that of a schedule.
///
/// A clock that passes three days in no time would let a schedule skip two runs. The rule: *the clock stands still while the task runs,
/// and moves on when the task waits for the client again.* The user's code in that task may itself wait for the test, so it gets only the
/// ``patience``.
package final class PacedTask: Sendable {
    @TaskLocal package static var current: PacedTask?

    /// For how long a clock waits for the user's code, in real time.
    package static let userCodeTimeout = Duration.seconds(1)

    private struct State {
        /// A count and no flag, because a task may be resumed before it has noted that it waits.
        var running = 1
        var isInUserCode = false
        var resumedAt = ContinuousClock.now
    }

    private let state = Locked(State())

    /// Runs `operation` in the current task. It is paced if the clock is manual.
    package static func run(
        on source: TimeSource, isolation: isolated (any Actor)?, _ operation: () async throws -> Void
    ) async rethrows {
        guard case .manual(let time) = source else { return try await operation() }
        let task = PacedTask()
        time.add(task)
        defer { time.remove(task) }
        try await $current.withValue(task) {
            _ = isolation
            try await operation()
        }
    }

    package func suspend() { state.withLock { $0.running -= 1 } }

    package func resume() {
        state.withLock { state in
            state.running += 1
            state.resumedAt = .now
        }
    }

    /// Call it when the user's code begins, and when it has ended.
    package func setInUserCode(_ isInUserCode: Bool) {
        state.withLock { state in
            state.isInUserCode = isInUserCode
            state.resumedAt = .now
        }
    }

    /// Gives code that has been cancelled the ``patience`` again.
    package func restartTimeout() { state.withLock { $0.resumedAt = .now } }

    /// Whether the task runs, or has run since that instant.
    func holdsClock(since start: ContinuousClock.Instant) -> Bool {
        state.withLock { state in
            let isOverdue = state.isInUserCode && state.resumedAt + Self.userCodeTimeout < .now
            return state.resumedAt >= start || state.running > 0 && !isOverdue
        }
    }
}
