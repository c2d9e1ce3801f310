internal import RedlockCore
internal import RedlockIO
internal import RedlockPlatform
internal import RedlockText

extension Redlock {
    /// Runs `operation`, and makes it stop waiting for locks when `signal` returns. A body that already holds its lock
    /// can finish, and can acquire more locks. Use this for a graceful shutdown, where task cancellation would also
    /// interrupt the work:
    ///
    /// ```swift
    /// try await redlock.withWaitsEnding(when: gracefulShutdown) {
    ///     try await redlock.runOnSchedule("report", .cron("0 3 * * *")) { _ in try await report() }
    /// }
    /// ```
    ///
    /// After the signal, lock requests outside such a body throw `CancellationError`. This function catches that error
    /// and returns. A leader's body is cancelled, because it never finishes by itself.
    ///
    /// - Parameters:
    ///   - signal: A function that returns or throws when the waits should end. It is cancelled if `operation` ends
    ///     first.
    ///   - isolation: The caller's actor. Keep the default.
    ///   - operation: The code that acquires locks.
    /// - Throws: Any other error that `operation` throws.
    public func withWaitsEnding(
        when signal: @escaping @Sendable () async throws -> Void, isolation: isolated (any Actor)? = #isolation,
        _ operation: () async throws -> Void
    ) async throws {
        let scope = WaitScope()
        let watcher = Task { @concurrent in
            try? await signal()
            if !Task.isCancelled { scope.end() }
        }
        defer { watcher.cancel() }
        do {
            try await scope.run(operation, isolation: isolation)
        } catch is CancellationError where scope.hasEnded && !Task.isCancelled {}
    }

    /// Runs `operation`, and makes it stop waiting for locks after `limit`, even while nodes are slow or in quarantine.
    /// A body that has begun is not interrupted, except for a leader's, which never finishes by itself. For a job, the
    /// limit also covers the read of its record.
    ///
    /// ```swift
    /// try await redlock.withWaitsEnding(after: .seconds(2)) {
    ///     try await redlock.withLock("invoice:42", waitingUpTo: .seconds(1)) { _ in try await charge() }
    /// }
    /// ```
    ///
    /// - Parameters:
    ///   - limit: The time from now until the waits end.
    ///   - isolation: The caller's actor. Keep the default.
    ///   - operation: The code that acquires locks.
    /// - Returns: The value that `operation` returned.
    /// - Throws: ``RedlockError`` with the code `unavailable` if the limit has ended a wait; during a quarantine, it
    ///   has ``RedlockError/retryAfter``. Otherwise the error of `operation`.
    public func withWaitsEnding<Value>(
        after limit: Duration, isolation: isolated (any Actor)? = #isolation, _ operation: () async throws -> Value
    ) async throws -> Value {
        let scope = WaitScope()
        let timer = Sleep(until: deadline(after: limit)) { scope.end() }
        driver.post(.sleep(timer))
        defer { driver.post(.cancelSleep(timer)) }
        do {
            return try await scope.run(operation, isolation: isolation)
        } catch is CancellationError where scope.hasInterrupted && !Task.isCancelled {
            throw RedlockError(
                .unavailable, "the wait for a lock exceeded the limit of \(limit.argument)", votes: await expectedVotes)
        }
    }
}

/// The scope of one call of `withWaitsEnding`. Ending the scope interrupts all waits
/// inside it, as task cancellation would.
final class WaitScope: Sendable {
    /// The scope of the current task. Nil inside a lock's body, so that a running body can still acquire other locks.
    @TaskLocal static var current: WaitScope?

    private struct State {
        var hasEnded = false
        var hasInterrupted = false
        var count = 0
        var handlers: [Int: @Sendable () -> Void] = [:]
    }

    private let state = Locked(State())

    var hasEnded: Bool { state.withLock { $0.hasEnded } }

    /// Whether the end of the scope has stopped a call. If not, a `CancellationError` comes from the user's own code.
    var hasInterrupted: Bool { state.withLock { $0.hasInterrupted } }

    /// Runs `operation` in this scope, which also ends if the enclosing scope does.
    func run<Value>(_ operation: () async throws -> Value, isolation: isolated (any Actor)?) async throws -> Value {
        let outer = Self.current
        let registration = outer?.add { self.end() }
        defer { outer?.remove(registration) }
        return try await Self.$current.withValue(self) {
            _ = isolation
            return try await operation()
        }
    }

    /// Whether the current task was cancelled, or its scope has ended.
    static var isInterrupted: Bool { Task.isCancelled || current?.hasEnded == true }

    /// Throws if the task is cancelled, or its scope has ended.
    static func check() throws {
        guard isInterrupted else { return }
        current?.state.withLock { $0.hasInterrupted = true }
        throw CancellationError()
    }

    /// Suspends the task like ``Suspension/wait(on:onCancel:_:)``, and calls `interrupt` if the task is cancelled or
    /// its scope ends.
    static func suspend(
        on time: any TimeSource, interrupt: @escaping @Sendable () -> Void, _ body: (Suspension) -> Void
    ) async {
        let scope = current
        let id = scope?.add(interrupt)
        await Suspension.wait(on: time, onCancel: interrupt, body)
        scope?.remove(id)
    }

    func remove(_ id: Int?) { if let id { state.withLock { $0.handlers[id] = nil } } }

    /// Registers a handler that is called when the scope ends, or immediately if the scope has already ended.
    func add(_ handler: @escaping @Sendable () -> Void) -> Int {
        let (id, hasEnded) = state.withLock { state in
            state.count += 1
            state.handlers[state.count] = handler
            return (state.count, state.hasEnded)
        }
        if hasEnded { handler() }
        return id
    }

    fileprivate func end() {
        let handlers = state.withLock { state in
            state.hasEnded = true
            return state.handlers
        }
        for handler in handlers.values { handler() }
    }
}
