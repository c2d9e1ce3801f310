import Redlock
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite(.throttled(.tasks))
struct LockKindTests {
    private let clock = ManualClock()
    private let redlock: Redlock
    private let ttl = Duration.seconds(10)

    init() throws { redlock = try Redlock(nodes: InMemoryNodes(3, clock: clock)) }

    @Test("Readers and permits can be held without a closure")
    func withoutClosure() async throws {
        let readers = [
            try await redlock.acquire("r", .shared, ttl: ttl, waitingUpTo: .zero, autoRenew: false),
            try await redlock.tryAcquire("r", .shared, ttl: ttl, autoRenew: false),
        ]
        #expect(readers[1] != nil)
        #expect(try await redlock.tryAcquire("r", ttl: ttl, autoRenew: false) == nil)
        var permits: [Lease?] = []
        for _ in 1...3 { permits.append(try await redlock.tryAcquire("p", .permit(of: 2), ttl: ttl, autoRenew: false)) }
        #expect(Set(permits.map { $0?.permit }) == [0, 1, nil])
        // Some of these first ask for a permit that is taken. The clock does not move.
        for _ in 1...20 {
            permits.append(
                try await redlock.acquire("many", .permit(of: 20), ttl: ttl, waitingUpTo: .zero, autoRenew: false))
        }
        #expect(try await redlock.withLockIfAvailable("q", .permit(of: 1), ttl: ttl) { $0.permit } == 0)
        for lease in readers + permits { await lease?.release() }
    }

    @Test("A minimum hold also applies to a lease from acquire, and that lease cannot be detached")
    func minimumHold() async throws {
        let lease = try await redlock.acquire(
            "r", .exclusive(holdingAtLeast: .seconds(100)), ttl: ttl, waitingUpTo: .zero, autoRenew: false)
        let error = await #expect(throws: RedlockError.self) { try await lease.detach() }
        #expect(error?.code == .invalidArgument)
        await lease.release()
        await clock.advance(by: .seconds(99))
        #expect(try await redlock.tryAcquire("r", ttl: ttl, autoRenew: false) == nil)
        await clock.advance(by: .seconds(2))
        #expect(try await redlock.tryAcquire("r", ttl: ttl, autoRenew: false) != nil)
    }

    @Test("A cancelled call leaves a minimum hold only if its body has begun")
    func cancelled() async throws {
        for number in 0..<300 {
            let (name, hasBegun) = (Resource("r\(number)"), Locked(false))
            let task = Task { [self] in
                try await redlock.withLockIfAvailable(name, .exclusive(holdingAtLeast: ttl), ttl: ttl) { _ in
                    hasBegun.withLock { $0 = true }
                }
            }
            for _ in 0..<number % 100 { await Task.yield() }
            task.cancel()
            if case .failure(let error) = await task.result { #expect(error is CancellationError) }
            guard !hasBegun.withLock({ $0 }) else { continue }
            try await eventually("the lock is free") {
                try await redlock.tryAcquire(name, ttl: ttl, autoRenew: false) != nil
            }
        }
    }

    private static let kinds: [LockKind<Lease>] = [
        .exclusive, .shared, .permit(of: 2), .permit(of: 3), .exclusive(holdingAtLeast: .seconds(1)),
    ]

    @Test(
        "A reentrant call reuses the outer lease only if that lease covers the requested lock kind",
        arguments: zip(kinds, [[0, 1], [1], [2], [3], [0, 1]]))
    func reentrant(outer: LockKind<Lease>, joined: [Int]) async throws {
        try await redlock.withLock("r", outer, ttl: ttl, waitingUpTo: .zero) { [self] _ in
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("r", .permit(of: 0), ttl: ttl, waitingUpTo: .zero, reentrant: true) { _ in }
            }
            #expect(error?.code == .invalidArgument)
            for (index, inner) in Self.kinds.enumerated() {
                let ran = try? await redlock.withLock("r", inner, ttl: ttl, waitingUpTo: .zero, reentrant: true) { _ in
                    true
                }
                #expect((ran == true) == joined.contains(index), "\(inner)")
            }
        }
    }
}
