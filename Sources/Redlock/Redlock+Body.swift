internal import RedlockCore

extension Redlock {
    /// Runs `body` in a task of its own, which is cancelled if the lease is lost or the caller is cancelled, and releases the
    /// lease.
    ///
    /// - Returns: Nil if the lease was over before `body` began: it did not run, and the lease is not released.
    func run<Value>(
        _ body: (Lease) async throws -> Value, under lease: Lease, _ kind: LockKind, isolation: isolated (any Actor)?
    ) async throws -> Value? {
        // A manual clock can pass the loss in no time, so the body begins only when a loss can cancel it.
        let watched = driver.clock.isManual ? Answering<Void>() : nil
        let outcome = await withoutActuallyEscaping(body) { body in
            // The task runs on the actor, because it captures `isolation`.
            let work = Task { () async throws -> EndedBody<Value>? in
                await watched?.wait()
                guard await lease.isValidAfterCheck() else { return nil }
                if kind.hasMinimumHold { try Task.checkCancellation() }
                lease.beginWork(kind)
                let value = try await lease.holding(isolation: isolation, body)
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
                // The body may be waiting for one of them, in a task that its own cancellation does not reach.
                lease.cancelJoinedBodies()
            }
        }
        if case .success(nil) = outcome { return nil }
        let end = (try? outcome.get())?.end ?? .failed
        try await lease.finish(end, kind)
        if kind.memory != nil, end == .interrupted {
            try Task.checkCancellation()
            throw RedlockError(
                .notRemembered, "the lease was not valid when the work ended, so the work does not count as done",
                resource: lease.resource)
        }
        return try outcome.get()?.value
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
