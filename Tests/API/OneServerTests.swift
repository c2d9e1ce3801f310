import Redlock
import RedlockTesting
import Testing

/// What docs/getting-started.md promises.
@Suite("A lock with one server")
struct OneServerTests {
    private let clock = ManualClock()

    @Test("a holder keeps its lock through a short outage, and loses it in one of a whole TTL")
    func outage() async throws {
        let nodes = InMemoryNodes(1, clock: clock)
        let lease = try await Redlock(nodes: nodes).acquire("r", ttl: .seconds(10), autoRenew: true)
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

    @Test("after a restart without its keys, the holder keeps its lock, and new locks wait for 20 s")
    func restart() async throws {
        let nodes = InMemoryNodes(1, clock: clock, keepsKeys: false)
        let lease = try await Redlock(nodes: nodes).acquire("r", ttl: .seconds(10), autoRenew: true)
        nodes[0].restart()
        let other = try Redlock(nodes: nodes)
        await clock.advance(by: .seconds(19))
        let error = await #expect(throws: RedlockError.self) { try await other.withLock("s") { _ in } }
        #expect(error?.votes.map(\.kind) == [.quarantined])
        await clock.advance(by: .seconds(3))
        #expect(lease.isValid)
        try await other.withLock("s") { _ in }
    }
}
