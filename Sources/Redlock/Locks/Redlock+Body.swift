internal import RedlockCore
internal import RedlockIO

// Every `body` parameter is `nonisolated(nonsending)`, the default in this package, so the body runs on the caller's
// actor. Do not change the parameters to the plain async function type, although more callers could use that type. If a
// plain async closure is written inside a nonsending function, Swift 6.3 silently runs the closure off the actor.

extension Redlock {
    /// Runs `body` under the lease, and then releases the lease.
    ///
    /// - Returns: The result of `body`; nil if the lease became invalid before `body` could start. In that case `body`
    ///   did not run, and the lease is not released.
    /// - Throws: `lost` if the lease was lost. Otherwise the error of `body`, which becomes `shutDown` during a
    ///   shutdown. Every ``RedlockError`` has the outcome of `body` in ``RedlockError/bodyResult``.
    func run<Held, Value>(
        _ body: (Held) async throws -> Value, under lease: Held, kind: LockKind<Held>,
        isolation: isolated (any Actor)?
    ) async throws -> Value? {
        var value: Value?
        let result = await execute(under: lease, isolation: isolation) {
            if kind.hasMinimumHold { try Task.checkCancellation() }
            lease.keepMinimumHold(kind)
            value = try await body(lease)
        }
        guard let result else { return nil }
        do { try await lease.releaseAfterWork() } catch { throw error.replacing(result) }
        if case .failure(let error) = result {
            throw (lease.loss ?? error as? RedlockError)?.replacing(result) ?? error
        }
        return value
    }

    /// Runs `body` in a new task, which is cancelled if the lease is lost or the caller is cancelled.
    ///
    /// A task cannot return a value that is not `Sendable`, so `body` stores its value in a variable of the caller.
    ///
    /// - Returns: How `body` ended; nil if the lease became invalid before `body` could start.
    func execute(under lease: Lease, isolation: isolated (any Actor)?, _ body: () async throws -> Void) async
        -> Result<Void, any Error>?
    {
        let context = BodyContext(adding: lease)
        return await withoutActuallyEscaping(body) { body in
            // `onLoss` also reports a loss that happened earlier, so the body is cancelled whenever the loss occurs.
            let (work, handler) = driver.time.atOneInstant {
                // The new task runs on the caller's actor, because the closure captures `isolation`.
                let work = Task { try await context.run(body, isolation: isolation) }
                return (work, lease.state.onLoss { [driver] in if $0 != nil { driver.time.cancel(work) } })
            }
            defer { lease.state.removeLossHandler(handler) }
            let result = await withTaskCancellationHandler {
                await work.result
            } onCancel: {
                work.cancel()
            }
            do { return try result.get() ? .success(()) : nil } catch { return .failure(error) }
        }
    }
}

extension Redlock.Lease {
    /// Releases the lock, and throws if the lease was lost. A client shutdown causes an error only if the lease has
    /// also expired.
    package func releaseAfterWork() async throws(RedlockError) {
        let lapse = isValid ? nil : await lossOrLapse()
        let hadExpired = isOver
        await sendRelease()
        // Read `loss` again, because the release may have found the key missing. Such a loss is thrown even during a
        // shutdown.
        if let loss = loss ?? lapse, loss.code != .shutDown || hadExpired { throw loss }
    }

    /// Whether the lock still kept other clients out at `instant`: the lease had not expired, and there is no sign that
    /// its keys were lost. This can be true even if the holder was told to stop earlier.
    package func wasExclusive(until instant: ContinuousClock.Instant) -> Bool {
        instant < validUntil && !state.withLock { $0.mayHaveLostKeys }
    }
}
