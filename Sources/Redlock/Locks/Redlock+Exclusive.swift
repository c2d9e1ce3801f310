// The calls without a kind. Swift allows no default for a generic argument that the type of the body depends on.
extension Redlock {
    /// Acquires an exclusive lock, runs `body` while the lock is renewed, and releases it, even if `body` throws.
    ///
    /// ```swift
    /// try await redlock.withLock("invoice:42", waitingUpTo: .seconds(30)) { _ in try await charge() }
    /// ```
    ///
    /// If the lock cannot be kept, `body` is cancelled before the lock expires, so `body` must respond to cancellation.
    /// Stalls, reconnects and quarantines do not count towards `wait`: on Redis by default, acquiring takes at most
    /// 11 s longer than `wait`. For fencing tokens, readers and semaphores, see
    /// ``withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)``.
    ///
    /// - Parameters:
    ///   - resource: The name to lock, or several: `["a", "b"]` (see ``Resource``).
    ///   - ttl: How long the lock outlives a client that dies: 10 ms (on etcd 5 s) to 24 hours. Default: ``Configuration/ttl``, 30 s. `body` may take longer.
    ///   - wait: How long to wait while another client holds the lock, or too few nodes can be reached. Zero or less does not wait for a holder.
    ///   - reentrant: Whether `body` runs at once if this task holds the lock already. Default false.
    ///   - isolation: The caller's actor. Keep the default.
    ///   - body: The work that needs the lock. Its argument is the lease.
    /// - Returns: The value that `body` returned.
    /// - Throws: The error that `body` threw; `CancellationError` if the task was cancelled before it had the lock; or ``RedlockError``.
    ///   With the codes `lost` and `shutDown`, `body` may have run, partly or completely: see ``RedlockError/bodyResult``.
    ///   `body` has not started if the code is `heldByAnother`,
    ///   `unavailable` (too few nodes answer), `expired` (they answered too late), `accessDenied`, `alreadyHeld` (by this task) or
    ///   `invalidArgument`, unless `body` itself threw that error for another lock.
    public func withLock<Value>(
        _ resource: some ResourceConvertible, ttl: Duration? = nil, waitingUpTo wait: Duration,
        reentrant: Bool = false,
        isolation: isolated (any Actor)? = #isolation, _ body: (Lease) async throws -> Value
    ) async throws -> Value {
        try await withLock(
            resource, .exclusive, ttl: ttl, waitingUpTo: wait, reentrant: reentrant, isolation: isolation, body)
    }

    /// Runs `body` under an exclusive lock if no other client holds it. It does not wait for a holder, and is otherwise like
    /// ``withLock(_:ttl:waitingUpTo:reentrant:isolation:_:)``.
    ///
    /// - Returns: What `body` returned; nil if another client holds the lock.
    /// - Throws: The same errors as `withLock`, except `heldByAnother`. If too few nodes are reachable, the call throws
    ///   instead of returning nil.
    public func withLockIfAvailable<Value>(
        _ resource: some ResourceConvertible, ttl: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation,
        _ body: (Lease) async throws -> Value
    ) async throws -> Value? {
        try await withLockIfAvailable(resource, .exclusive, ttl: ttl, isolation: isolation, body)
    }

    /// Runs `body` once, without a fencing token: see ``once(_:_:run:ttl:waitingUpTo:rememberedFor:rerun:policy:isolation:_:)``.
    @discardableResult
    public func once<Value>(
        _ resource: some ResourceConvertible, run: ScheduledRun, ttl: Duration? = nil,
        waitingUpTo wait: Duration,
        rememberedFor retention: Duration? = nil, rerun: Bool = false, policy: JobPolicy = JobPolicy(),
        isolation: isolated (any Actor)? = #isolation,
        _ body: (JobRun<Lease>) async throws -> Value
    ) async throws -> Value? {
        try await once(
            resource, .exclusive, run: run, ttl: ttl, waitingUpTo: wait, rememberedFor: retention, rerun: rerun,
            policy: policy,
            isolation: isolation, body)
    }

    /// Runs `body` on a schedule, without a fencing token: see ``runOnSchedule(_:_:_:ttl:policy:isolation:_:)``.
    public func runOnSchedule(
        _ resource: some ResourceConvertible, _ schedule: Schedule, ttl: Duration? = nil,
        policy: JobPolicy = JobPolicy(), isolation: isolated (any Actor)? = #isolation,
        _ body: (JobRun<Lease>) async throws -> Void
    ) async throws {
        try await runOnSchedule(resource, schedule, .exclusive, ttl: ttl, policy: policy, isolation: isolation, body)
    }
}
