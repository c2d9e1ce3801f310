internal import RedlockCore
internal import RedlockPlatform

extension Redlock {
    /// A period of leadership, from when this process acquires the lock until it loses or releases the lock.
    public struct Term: Sendable {
        /// The lease of the leader lock. The lease is renewed while the body runs.
        public let lease: FencedLease
        /// The fencing token of the lease. Send it with each write, so that receivers can reject a former leader that
        /// was paused.
        public var fencingToken: Int64 { lease.fencingToken }
        /// The number of the term within this call of ``Redlock/lead(_:announcing:ttl:pause:isolation:_:)``, from 1.
        public let number: Int

        /// Creates a term, for a test that calls a leader's body directly. Acquire the lease on `InMemoryNodes`.
        public init(lease: FencedLease, number: Int = 1) {
            self.lease = lease
            self.number = number
        }
    }
}

extension Redlock.Term {
    /// Runs the leader's body, and reports its start and its end.
    fileprivate func run(_ body: (Self) async throws -> Void) async throws {
        report(.startedLeading)
        defer { report(.stoppedLeading) }
        try await body(self)
    }

    private func report(_ kind: Redlock.Event.Kind) {
        var event = Redlock.Event(kind: kind)
        event.resource = lease.resource
        event.lease = lease.id
        event.fencingToken = fencingToken
        event.reason = lease.loss?.message ?? (Task.isCancelled ? "the task was cancelled" : nil)
        lease.driver.observe(event)
    }
}

extension Redlock {
    /// Elects a leader: runs `body` in one process at a time. Keeps running until it is cancelled or throws.
    ///
    /// The function waits for the lock, however long that takes, and runs `body` while it holds the lock. If the lock
    /// cannot be kept, `body` is cancelled before the lock expires, as in
    /// ``withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)``. When `body` has ended, the function sleeps for `pause`
    /// and then waits for the lock again.
    ///
    /// ```swift
    /// try await redlock.withWaitsEnding(when: gracefulShutdown) {
    ///     try await redlock.lead("scheduler") { term in
    ///         // The receiver rejects a plan whose token is lower than the highest it has seen.
    ///         while !Task.isCancelled { try await plan(term.fencingToken) }
    ///     }
    /// }
    /// ```
    ///
    /// If the calling task is cancelled or the client is shut down, `body` is cancelled, and the lock is released after
    /// `body` has returned. A waiting process is notified of the release and becomes the leader, unless nodes are in
    /// quarantine. On MySQL and behind a pooler, it polls instead.
    ///
    /// The leader steps down in the same way when ``withWaitsEnding(when:isolation:_:)`` signals a graceful shutdown.
    ///
    /// - Parameters:
    ///   - resource: The name of the leader lock.
    ///   - value: A text of up to 1,024 bytes, such as this process's URL, that ``leader(of:)`` and
    ///     ``leaders(of:)`` report during each term. It is written before `body` starts, which takes one round trip.
    ///     Every client that can read the lock can read the text.
    ///   - ttl: How long there is no leader after the leader's machine dies: 10 ms (on etcd 5 s) to 24 hours. Default:
    ///     ``Configuration/ttl``, 30 s.
    ///   - pause: How long this process waits after each of its terms, so that another process can lead. Zero to 366
    ///     days; default 1 s. Up to 50% of jitter is added.
    ///   - isolation: The caller's actor. Keep the default.
    ///   - body: The leader's work, which must respond to cancellation.
    /// - Throws: The error that `body` threw, unless the term was lost; `CancellationError` if the task was cancelled;
    ///   or ``RedlockError`` with the code `accessDenied`, `shutDown`, `alreadyHeld` or `invalidArgument`.
    public func lead(
        _ resource: some ResourceConvertible, announcing value: String? = nil, ttl: Duration? = nil,
        pause: Duration = .seconds(1),
        isolation: isolated (any Actor)? = #isolation,
        _ body: (Term) async throws -> Void
    ) async throws {
        let resource = resource.lockResource
        guard (.zero...LockKind<Lease>.longest).contains(pause) else {
            throw RedlockError(
                .invalidArgument, "the pause is \(pause); it must be from zero to 366 days", resource: resource)
        }
        let kind = LockKind<FencedLease>.leader(announcing: value)
        let driver = driver(for: configuration.keyPrefixBytes + resource.bytes)
        driver.candidates.withLock { $0 += 1 }
        defer { driver.candidates.withLock { $0 -= 1 } }
        var number = 1
        while true {
            let lease = try await acquire(resource, kind, ttl: ttl, until: .distantFuture, renewal: .scoped)
            let stepDown = WaitScope.current?.add {
                lease.state.stepDown(RedlockError(.lost, RedlockError.steppingDown, resource: resource))
            }
            defer { WaitScope.current?.remove(stepDown) }
            do {
                let term = Term(lease: lease, number: number)
                guard
                    try await run({ _ in try await term.run(body) }, under: lease, kind: kind, isolation: isolation)
                        != nil
                else {
                    // The lease became invalid before the body could start, so acquire the lock again.
                    await lease.release()
                    continue
                }
            } catch let error as RedlockError where error.code == .lost && error.resource == resource {
                // Losing the lock only ends this term. Another process is the leader now, or will be.
            }
            number += 1
            let delay = pause + pause / 2 * Double.random(in: 0...1)
            await Sleep(until: driver.clock.now() + Nanoseconds(delay)).wait(on: driver)
        }
    }
}

extension Redlock {
    /// Renews a new lease, which writes its announcement. Returns once that has succeeded, or the lease is lost.
    func announce(_ lease: Lease) async {
        while (try? await lease.extend()) == nil, lease.isValid, lease.loss == nil, !WaitScope.isInterrupted {
            await Sleep(until: deadline(after: configuration.retryDelay)).wait(on: lease.driver)
        }
    }
}

extension RedlockError {
    /// The message of the `lost` error that makes a leader step down. The lease is not really lost: it is renewed until
    /// it is released.
    static let steppingDown = "the leader is stepping down for a graceful shutdown"
}
