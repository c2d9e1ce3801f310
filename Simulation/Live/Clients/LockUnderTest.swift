internal import Redlock

/// The lock library that the workers of a live run use: this library, or another library through an ``Adapter``.
protocol LockUnderTest: Sendable {
    /// Throws a `RedlockError` whose code says why there is no lease, or `CancellationError`.
    func lease(on key: String, ttl: Duration, wait: Duration, autoRenew: Bool) async throws -> any LeaseUnderTest
    func shutdown() async
}

/// The members of `Redlock.Lease` that a worker uses.
protocol LeaseUnderTest: Sendable {
    var validUntil: ContinuousClock.Instant { get }
    var remaining: Duration { get }
    var fencingTokenIfAny: Int64? { get }

    func waitForLoss() async -> RedlockError?
    func extend(ttl: Duration?) async throws(RedlockError) -> ContinuousClock.Instant
    @discardableResult
    func release() async -> Bool
}

extension Redlock: LockUnderTest {
    func lease(on key: String, ttl: Duration, wait: Duration, autoRenew: Bool) async throws -> any LeaseUnderTest {
        try await acquire(key, ttl: ttl, waitingUpTo: wait, autoRenew: autoRenew)
    }
}

extension Redlock.Lease: LeaseUnderTest {}
