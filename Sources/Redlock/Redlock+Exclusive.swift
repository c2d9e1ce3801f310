// The calls without a kind. Swift allows no default for a generic argument that the type of the body depends on.
extension Redlock {
    /// Runs `body` under an exclusive lock: see ``withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)``.
    public func withLock<Value>(
        _ resource: some ResourceConvertible, ttl: Duration = Redlock.defaultTTL, waitingUpTo wait: Duration = .zero,
        reentrant: Bool = false,
        isolation: isolated (any Actor)? = #isolation, _ body: (Lease) async throws -> Value
    ) async throws -> Value {
        try await withLock(
            resource, .exclusive, ttl: ttl, waitingUpTo: wait, reentrant: reentrant, isolation: isolation, body)
    }

    /// Runs `body` under an exclusive lock if that is free: see ``withLockIfAvailable(_:_:ttl:isolation:_:)``.
    public func withLockIfAvailable<Value>(
        _ resource: some ResourceConvertible, ttl: Duration = Redlock.defaultTTL,
        isolation: isolated (any Actor)? = #isolation,
        _ body: (Lease) async throws -> Value
    ) async throws -> Value? {
        try await withLockIfAvailable(resource, .exclusive, ttl: ttl, isolation: isolation, body)
    }

    /// Runs `body` once, without a fencing token: see ``once(_:_:run:ttl:waitingUpTo:rememberedFor:policy:isolation:_:)``.
    @discardableResult
    public func once<Value>(
        _ resource: some ResourceConvertible, run: ScheduledRun, ttl: Duration = Redlock.defaultTTL,
        waitingUpTo wait: Duration = .zero,
        rememberedFor memory: Duration = .seconds(86_400), policy: JobPolicy = JobPolicy(),
        isolation: isolated (any Actor)? = #isolation,
        _ body: (JobRun<Lease>) async throws -> Value
    ) async throws -> Value? {
        try await once(
            resource, .exclusive, run: run, ttl: ttl, waitingUpTo: wait, rememberedFor: memory, policy: policy,
            isolation: isolation, body)
    }

    /// Runs `body` on a schedule, without a fencing token: see ``runOnSchedule(_:_:_:ttl:policy:isolation:_:)``.
    public func runOnSchedule(
        _ resource: some ResourceConvertible, _ schedule: Schedule, ttl: Duration = Redlock.defaultTTL,
        policy: JobPolicy = JobPolicy(), isolation: isolated (any Actor)? = #isolation,
        _ body: (JobRun<Lease>) async throws -> Void
    ) async throws {
        try await runOnSchedule(resource, schedule, .exclusive, ttl: ttl, policy: policy, isolation: isolation, body)
    }
}
