import Redlock
import RedlockTestSupport
import RedlockTesting
import Testing

/// What docs/getting-started.md promises.
@Suite("A lock with one server", .throttled(.tasks))
struct OneServerTests {
    private let clock = ManualClock()

    @Test("a holder keeps its lock through a short outage, and loses it in one of a whole TTL")
    func outage() async throws {
        let nodes = InMemoryNodes(1, clock: clock)
        let lease = try await Redlock(nodes: nodes).acquire("r", ttl: .seconds(10), waitingUpTo: .zero, autoRenew: true)
        await clock.advance(by: .seconds(3))
        nodes[0].hang()
        await clock.advance(by: .seconds(2))
        nodes[0].resume()
        await clock.advance(by: .seconds(20))
        #expect(lease.isValid)
        nodes[0].stop()
        await clock.advance(by: .seconds(10))
        #expect(lease.loss?.code == .lost)
    }

    @Test("after the restart of a durable node, a request waits for 3 s")
    func durable() async throws {
        let nodes = InMemoryNodes(1, clock: clock, durable: true)
        let redlock = try Redlock(nodes: nodes)
        try await redlock.withLock("r", waitingUpTo: .zero) { _ in }
        nodes[0].restart()
        await clock.advance(by: .seconds(1))
        let request = immediateTask { try await redlock.withLock("r", waitingUpTo: .zero) { _ in } }
        await clock.advance(by: .seconds(1))
        #expect(await redlock.health.waiting == 1)
        await clock.advance(by: .seconds(2))
        try await request.value
    }

    @Test("a wait that its limit ends during a quarantine says when to retry")
    func limitedWait() async throws {
        let nodes = InMemoryNodes(1, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        nodes[0].restart()
        await clock.advance(by: .seconds(1))
        let request = immediateTask {
            try await redlock.withWaitsEnding(after: .seconds(2)) {
                try await redlock.withLock("r", waitingUpTo: .seconds(60)) { _ in }
            }
        }
        await clock.advance(by: .seconds(2))
        let error = await #expect(throws: RedlockError.self) { try await request.value }
        #expect((Duration.seconds(33) ... .seconds(34)).contains(error?.retryAfter ?? .zero))
    }

    @Test(
        "after a restart, the holder keeps its lock, requests fail, and jobs wait for 36 s",
        arguments: [(true, false), (false, false), (false, true)])
    func restart(keepsKeys: Bool, durable: Bool) async throws {
        let nodes = InMemoryNodes(1, clock: clock, keepsKeys: keepsKeys, durable: durable)
        let lease = try await Redlock(nodes: nodes).acquire("r", ttl: .seconds(10), waitingUpTo: .zero, autoRenew: true)
        let other = try Redlock(nodes: nodes)
        try await other.withLock("s", waitingUpTo: .zero) { _ in }
        nodes[0].restart()
        await clock.advance(by: .seconds(1))
        let error = await #expect(throws: RedlockError.self) {
            try await other.withLock("s", waitingUpTo: .zero) { _ in }
        }
        #expect(error?.code == .unavailable && error?.retryAfter ?? .zero > .seconds(34))
        let job = immediateTask {
            try await other.once("job", run: "1", waitingUpTo: .zero) { _ in true }
        }
        await clock.advance(by: .seconds(34))
        #expect(await other.health.waiting == 1)
        await clock.advance(by: .seconds(3))
        #expect(try await job.value == true && lease.isValid)
    }
}
