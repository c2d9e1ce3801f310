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

/// This library, with the locks of a job or of ordinary requests.
struct OwnLock: LockUnderTest {
    let redlock: Redlock
    let isJob: Bool

    func lease(on key: String, ttl: Duration, wait: Duration, autoRenew: Bool) async throws -> any LeaseUnderTest {
        try await redlock.acquire(key, isJob ? .job : .exclusive, ttl: ttl, waitingUpTo: wait, autoRenew: autoRenew)
    }

    func shutdown() async { await redlock.shutdown() }
}

extension Redlock.Lease: LeaseUnderTest {}
