internal import RedlockCore

/// The task-local values and the executor with which a lock's body runs.
///
/// The body has a task of its own, so that a loss can cancel it without cancelling its caller. A new task does not hold
/// its creator's leases, and does not inherit its executor preference, so this type carries both over.
struct BodyContext: Sendable {
    private let lease: Lease
    private let held: [Lease]
    private let executor: (any TaskExecutor)?

    /// Captures the context of the current task, for a body that also holds `lease`.
    init(adding lease: Lease) {
        self.lease = lease
        held = HeldLeases.ofThisTask + [lease]
        executor = preferredExecutor()
    }

    /// Runs `body` in the current task. Returns false instead if the lease is already invalid.
    func run(_ body: () async throws -> Void, isolation: isolated (any Actor)?) async throws -> Bool {
        guard await lease.isValidAfterCheck() else { return false }
        defer { lease.state.withLock { $0.hasBodyEnded = true } }
        try await HeldLeases.holding(held, isolation: isolation) {
            try await withTaskCancellationHandler {
                if executor == nil, WaitScope.current == nil {
                    try await body()
                } else {
                    try await onExecutor(body, isolation: isolation)
                }
            } onCancel: {
                lease.warnUnlessBodyStops()
            }
        }
        return true
    }

    /// Runs `body` with the caller's executor preference, but outside the caller's ``WaitScope``. Otherwise, ending
    /// that scope would interrupt the body's waits for other locks.
    private func onExecutor(_ body: () async throws -> Void, isolation: isolated (any Actor)?) async throws {
        try await WaitScope.$current.withValue(nil) {
            try await withTaskExecutorPreference(executor, isolation: isolation) {
                // Capture `isolation`, or this closure and `body` would run off the caller's actor.
                _ = isolation
                // Yield, because the executor preference takes effect only at the next suspension point.
                if executor != nil { await Task.yield() }
                return try await body()
            }
        }
    }
}

private func preferredExecutor() -> (any TaskExecutor)? {
    guard #available(macOS 26.4, *) else { return nil }
    return unsafe withUnsafeCurrentTask { unsafe $0?.unownedTaskExecutor?.asTaskExecutor() }
}

extension Redlock.Lease {
    /// The time that a cancelled body has to stop before a `stillRunning` warning is reported.
    private static let stoppingTime = Nanoseconds.seconds(5)

    fileprivate func warnUnlessBodyStops() {
        let cause = loss?.message ?? "its caller was cancelled"
        let reason = "the body has not stopped, although it was cancelled 5 s ago (\(cause))"
        driver.warnIfBodyRuns(under: session, after: Self.stoppingTime, reason: reason)
    }
}
