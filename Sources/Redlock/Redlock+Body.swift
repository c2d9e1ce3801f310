internal import RedlockCore

extension Redlock {
    /// Runs `body` in a task of its own, which is cancelled if the lease is lost or the caller is cancelled, and releases the lease.
    ///
    /// - Returns: Nil if the lease was over before `body` began: it did not run, and the lease is not released.
    func run<Held, Value>(
        _ body: (Held) async throws -> Value, under lease: Held, _ kind: LockKind<Held>,
        isolation: isolated (any Actor)?
    ) async throws -> Value? {
        // A manual clock can pass the loss in no time, so the body begins only when a loss can cancel it.
        let watched = driver.clock.isManual ? Answering<Void>() : nil
        let (held, executor) = (HeldLeases.ofThisTask + [lease], preferredExecutor())
        let outcome = await withoutActuallyEscaping(body) { body in
            // The task runs on the actor, because it captures `isolation`.
            let work = Task { () async throws -> EndedBody<Value>? in
                await watched?.wait()
                guard await lease.isValidAfterCheck() else { return nil }
                if kind.hasMinimumHold { try Task.checkCancellation() }
                lease.beginWork(kind)
                let value = try await HeldLeases.holding(held, isolation: isolation) {
                    try await withContextOfBody(executor, isolation: isolation) { try await body(lease) }
                }
                // A body that checks its lease may stop before the loss has cancelled it.
                let isInterrupted = Task.isCancelled || lease.loss != nil || kind.memory != nil && !lease.isValid
                return EndedBody(value: value, end: isInterrupted ? .interrupted : .succeeded)
            }
            lease.cancelAtLoss(work)
            watched?.answer(())
            return await withTaskCancellationHandler {
                await work.result
            } onCancel: {
                work.cancel()
            }
        }
        if case .success(nil) = outcome { return nil }
        let end = (try? outcome.get())?.end ?? .failed
        try await lease.finish(end, kind)
        if kind.memory != nil, end == .interrupted {
            try Task.checkCancellation()
            throw RedlockError(
                .lost, "the lease was not valid when the work ended, so the work does not count as done",
                resource: lease.resource)
        }
        return try outcome.get()?.value
    }
}

/// The task executor that the current task prefers. A new task does not inherit it.
private func preferredExecutor() -> (any TaskExecutor)? {
    guard #available(macOS 26, *) else { return nil }
    return unsafe withUnsafeCurrentTask { unsafe $0?.unownedTaskExecutor?.asTaskExecutor() }
}

/// Runs a body with its caller's executor preference, and outside of its caller's ``WaitScope``.
private func withContextOfBody<Value>(
    _ executor: (any TaskExecutor)?, isolation: isolated (any Actor)?, _ body: () async throws -> Value
) async throws -> Value {
    try await WaitScope.$current.withValue(nil) {
        try await withTaskExecutorPreference(executor, isolation: isolation) {
            // Without the capture, this closure leaves the actor, and so does `body`.
            _ = isolation
            // The preference takes effect only at the next suspension.
            if executor != nil { await Task.yield() }
            return try await body()
        }
    }
}

/// What a body returned, and whether its work counts as done.
///
/// The result of a task must be `Sendable`. The value need not be: it has one reader, which has the isolation of the task
/// and reads it after the task has ended.
private struct EndedBody<Value>: @unchecked Sendable {
    let value: Value
    let end: WorkEnd
}
