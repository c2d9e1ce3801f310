internal import Platform
internal import RedlockCore

/// The time in which this process leads: from the moment at which it got the lock until it loses or releases it.
public struct Term: Sendable {
    /// The lease. It is renewed while the body runs.
    public let lease: FencedLease
    /// The fencing token of the lease. Send it with what the leader does, so that others can refuse an earlier leader that was paused.
    public var fencingToken: Int64 { lease.fencingToken }
    /// Counts the terms of this call of ``Redlock/lead(_:ttl:pause:isolation:_:)``, from 1.
    public let number: Int
}

extension Redlock {
    /// Runs `body` in one process at a time, for as long as the calling task lives. It never returns by itself.
    ///
    /// The function waits for the lock, however long that takes, and runs `body` while it holds the lock. If the lock cannot be
    /// kept, `body` is cancelled before the lock expires, as in ``withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)``. When `body` has
    /// ended, the function pauses and then waits for the lock again.
    ///
    /// ```swift
    /// try await redlock.lead("scheduler", ttl: .seconds(10)) { term in
    ///     // Whoever receives a plan refuses one with a lower token than it has seen.
    ///     while !Task.isCancelled { try await plan(term.fencingToken) }
    /// }
    /// ```
    ///
    /// If the calling task is cancelled or the instance is shut down, `body` is cancelled, and when it has returned the lock is
    /// released. A process that waits learns of the release at once, and leads after one round trip.
    ///
    /// To end the wait and let a running term finish, use ``withWaitsEnding(when:isolation:_:)``.
    ///
    /// - Parameters:
    ///   - resource: What the leader does, as the name of a lock.
    ///   - ttl: How long nobody leads after the leader's machine dies: 10 ms to ``Configuration/maximumTTL``. Default
    ///     10 s.
    ///   - pause: How long this process stands back after each of its terms, so that another can lead. Zero to 366 days;
    ///     default 1 s. A random time of up to half of it is added.
    ///   - isolation: The actor that `body` runs on. Default: the caller's.
    ///   - body: What the leader does. It must heed cancellation.
    /// - Throws: The error that `body` threw, unless the term was lost; `CancellationError` if the task was cancelled; or
    ///   ``RedlockError`` with the code `accessDenied`, `shutDown`, `alreadyHeld` or `invalidArgument`.
    public func lead(
        _ resource: some ResourceConvertible, ttl: Duration = .seconds(10),
        pause: Duration = .seconds(1),
        isolation: isolated (any Actor)? = #isolation,
        _ body: (Term) async throws -> Void
    ) async throws {
        let resource = resource.lockResource
        guard (.zero...LockKind<Lease>.longest).contains(pause) else {
            throw RedlockError(
                .invalidArgument, "the pause is \(pause); it must be from zero to 366 days", resource: resource)
        }
        let driver = driver(for: configuration.keyPrefixBytes + resource.bytes)
        driver.candidates.withLock { $0 += 1 }
        defer { driver.candidates.withLock { $0 -= 1 } }
        var number = 1
        while true {
            var wait = Wait(deadline: .distantFuture, attemptsLeft: nil, endsIfDenied: true)
            let lease = try await acquire(resource, LockKind<FencedLease>.candidate, ttl: ttl, &wait, autoRenew: true)
            do {
                guard
                    try await run(
                        { try await body(Term(lease: $0, number: number)) }, under: lease, .candidate,
                        isolation: isolation) != nil
                else {
                    // The lease was over before the body could begin.
                    await lease.release()
                    continue
                }
            } catch let error as RedlockError where error.code == .lost && error.resource == resource {
                // Another process leads now, or will.
            }
            number += 1
            let delay = pause + pause / 2 * Double.random(in: 0...1)
            await Pause(until: driver.clock.now() + Nanoseconds(delay)).wait(on: driver)
        }
    }

    /// Asks the leader to step down, so that the next candidate leads. For a rolling update, or before a machine is stopped.
    ///
    /// A leader, in ``lead(_:ttl:pause:isolation:_:)`` or `redlock run --forever`, ends its work while its lock is renewed,
    /// and releases it. The function returns when that holder is gone. Unlike ``breakLock(_:ownerID:ifHolder:)``, it never lets two work
    /// at the same time. If no other candidate waits, the old leader leads again after its pause. It needs a Redis or Valkey node.
    ///
    /// - Parameters:
    ///   - resource: What the leader does, as the name of a lock.
    ///   - wait: How long the leader may take to end its work. Default 30 s.
    /// - Throws: ``RedlockError`` with the code `heldByAnother` if the holder is still there after that time; only a leader steps
    ///   down. With `unavailable` if too few nodes answer, or with `invalidArgument`; or `CancellationError`.
    public func handOver(_ resource: some ResourceConvertible, waitingUpTo wait: Duration = .seconds(30))
        async throws
    {
        let resource = resource.lockResource
        let (key, deadline) = (try configuration.key(of: resource), self.wait(upTo: wait).deadline)
        guard hasRedisNode else {
            throw RedlockError(.invalidArgument, "a hand-over needs a Redis or Valkey node", resource: resource)
        }
        var leader: StoredValue?
        while true {
            let report = LockReport(await look(at: [key])[0].map { try? $0.get() }, lists: lists)
            leader = leader ?? (report.state == .held ? report.value : nil)
            guard report.state == .unclear || report.state == .held && report.value == leader else { return }
            try Task.checkCancellation()
            guard driver.clock.now() < deadline else {
                throw report.state == .unclear
                    ? RedlockError(.unavailable, "too few nodes answered", resource: resource)
                    : RedlockError(.heldByAnother, "the holder has not stepped down", resource: resource)
            }
            // The request is repeated, because the leader may not have heard it.
            if let token = leader?.owner?.token { _ = await send([Command(.requestHandOver, key: key, token: token)]) }
            try? await Task.sleep(for: Self.handOverInterval)
        }
    }

    private static let handOverInterval = Duration.milliseconds(100)

}

extension RedlockError {
    /// The message of the loss by which a leader steps down. Its lease is extended until the release.
    static let steppingDown = "the leader steps down: a hand-over was requested"
}
