internal import RedlockCore
internal import RedlockIO

// Every body is `nonisolated(nonsending)`, the default of this package, so it runs on the caller's actor. The plain async function type
// would accept more callers. But Swift 6.3 runs such a closure off the actor if it is written in a nonsending function, and does not warn.

extension Redlock {
    /// Runs `body` under the lease, and releases it.
    ///
    /// - Returns: Nil if the lease was over before `body` began: it did not run, and the lease is not released.
    /// - Throws: The loss of the lease, or else the error of `body`. During a shutdown, `shutDown` replaces that error. Every
    ///   ``RedlockError`` gets the result of this body.
    func run<Held, Value>(
        _ body: (Held) async throws -> Value, under lease: Held, kind: LockKind<Held>,
        isolation: isolated (any Actor)?
    ) async throws -> Value? {
        let result = await execute(under: lease, isolation: isolation) {
            if kind.hasMinimumHold { try Task.checkCancellation() }
            lease.beginWork(kind)
            return try await body(lease)
        }
        guard let result else { return nil }
        do { try await lease.releaseAfterWork() } catch { throw error.replacing(result) }
        return try result.mapError { (lease.loss ?? $0 as? RedlockError)?.replacing(result) ?? $0 }.get()
    }

    /// Runs `body` in a task of its own, which is cancelled if the lease is lost or the caller is cancelled.
    ///
    /// - Returns: Nil if the lease was over before `body` began.
    func execute<Value>(under lease: Lease, isolation: isolated (any Actor)?, _ body: () async throws -> Value) async
        -> Result<Value, any Error>?
    {
        // A manual clock can pass the loss in no time, so the body begins only when a loss can cancel it.
        let watched = driver.clock.isManual ? ReplyPromise<Void>() : nil
        let held = HeldLeases.ofThisTask + [lease]
        let executor = preferredExecutor()
        return await withoutActuallyEscaping(body) { body in
            // A manual clock must stand still until a loss can cancel the new task.
            let paced = PacedTask.current
            paced?.resume()
            // The task runs on the actor, because it captures `isolation`.
            let work = Task { () async throws -> BodyValue<Value>? in
                await watched?.wait()
                guard await lease.isValidAfterCheck() else { return nil }
                let value = try await HeldLeases.holding(held, isolation: isolation) {
                    try await withContextOfBody(executor, isolation: isolation, body)
                }
                return BodyValue(value: value)
            }
            lease.cancelAtLoss(work)
            watched?.answer(())
            paced?.suspend()
            let result = await withTaskCancellationHandler {
                await work.result
            } onCancel: {
                work.cancel()
            }
            lease.state.withLock { $0.hasBodyEnded = true }
            do { return try result.get().map { .success($0.value) } } catch { return .failure(error) }
        }
    }
}

extension Redlock.Lease {
    /// Notes that the work begins, so that a minimum hold applies.
    package func beginWork(_ kind: LockKind<some Lease>) {
        guard kind.hasMinimumHold else { return }
        state.withLock { $0.hasMinimumHold = true }
        driver.post(.beginWork(session))
    }

    /// Releases the lock, and throws the loss of the lease if there was one. A shutdown is no loss if the work ended under a valid lock.
    package func releaseAfterWork() async throws(RedlockError) {
        let lapse = await lossOrLapse()
        let hadExpired = isOver
        await sendRelease()
        // The release may find the lock gone, and that loss replaces a shutdown.
        if let loss = loss ?? lapse, loss.code != .shutDown || hadExpired { throw loss }
    }

    /// Whether the nodes have kept other clients out until this instant, even if the holder was told to stop before.
    package func wasExclusive(until instant: ContinuousClock.Instant) -> Bool {
        instant < validUntil && !state.withLock { $0.mayHaveLostKeys }
    }
}

/// The task executor that the current task prefers. A new task does not inherit it.
private func preferredExecutor() -> (any TaskExecutor)? {
    guard #available(macOS 26.4, *) else { return nil }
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

/// What a body returned.
///
/// The result of a task must be `Sendable`. The value need not be: it has one reader, which has the isolation of the task
/// and reads it after the task has ended.
private struct BodyValue<Value>: @unchecked Sendable {
    let value: Value
}
