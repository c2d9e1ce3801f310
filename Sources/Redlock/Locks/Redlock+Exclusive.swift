// Overloads without the `kind` parameter. `kind` cannot simply have a default value: it determines a generic type that
// the body's signature also uses, and Swift allows no default in that case.
extension Redlock {
    /// Acquires an exclusive lock, runs `body` while the lock is renewed, and releases it, even if `body` throws.
    ///
    /// ```swift
    /// try await redlock.withLock("invoice:42", waitingUpTo: .seconds(30)) { _ in try await charge() }
    /// ```
    ///
    /// If the lock cannot be kept, `body` is cancelled before the lock expires, so `body` must respond to cancellation.
    ///
    /// Slow nodes, reconnects and quarantines can make the call wait longer than `wait`: up to 11 s longer on Redis
    /// with the default settings. Overloaded nodes can add another 2 s, and competing clients that split the votes
    /// another 5 s. Until the client's first grant, one call at a time also waits for a whole quarantine that began
    /// after the client's start.
    ///
    /// For fencing tokens, readers and semaphores, see ``withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)``.
    ///
    /// - Parameters:
    ///   - resource: The resource to lock, or several: `["a", "b"]` (see ``Resource``).
    ///   - ttl: The time after which the lock expires if its holder dies: 10 ms (on etcd 5 s) to 24 hours. Default:
    ///     ``Configuration/ttl``, 30 s. `body` may take longer.
    ///   - wait: How long to wait while another client holds the lock, or too few nodes can be reached. This is not a
    ///     limit for the whole call. With zero or less, the call does not wait for a holder.
    ///   - reentrant: Whether `body` runs at once if this task holds the lock already. Default false.
    ///   - isolation: The caller's actor. Keep the default.
    ///   - body: The work that needs the lock. Receives the lease as its argument.
    /// - Returns: The value that `body` returned.
    /// - Throws: The error that `body` threw; `CancellationError` if the task was cancelled before it had the lock; or
    ///   ``RedlockError``. With the codes `lost` and `shutDown`, `body` may have run, partly or completely: see
    ///   ``RedlockError/bodyResult``. `body` has not started if the code is `heldByAnother`, `unavailable` (too few
    ///   nodes answer), `expired` (they answered too late), `accessDenied`, `alreadyHeld` (by this task) or
    ///   `invalidArgument`, unless `body` itself threw that error for another lock.
    public func withLock<Value>(
        _ resource: some ResourceConvertible, ttl: Duration? = nil, waitingUpTo wait: Duration,
        reentrant: Bool = false,
        isolation: isolated (any Actor)? = #isolation, _ body: (Lease) async throws -> Value
    ) async throws -> Value {
        try await withLock(
            resource, .exclusive, ttl: ttl, waitingUpTo: wait, reentrant: reentrant, isolation: isolation, body)
    }

    /// Runs `body` under an exclusive lock if no other client holds it. Behaves like
    /// ``withLock(_:ttl:waitingUpTo:reentrant:isolation:_:)``, but does not wait for a holder.
    ///
    /// - Returns: The value that `body` returned; nil if another client holds the lock.
    /// - Throws: The same errors as `withLock`, except `heldByAnother`. If too few nodes are reachable, the call throws
    ///   instead of returning nil.
    public func withLockIfAvailable<Value>(
        _ resource: some ResourceConvertible, ttl: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation,
        _ body: (Lease) async throws -> Value
    ) async throws -> Value? {
        try await withLockIfAvailable(resource, .exclusive, ttl: ttl, isolation: isolation, body)
    }
}
