import RedlockCore
import RedlockNodeModel
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite("The simulated node against a real server", .serialized, .throttled(.servers))
struct NodeTests {
    private static let millisecond: Int64 = 1_000_000
    /// The server's own clock: if the machine's wall clock is set meanwhile, both sides see it.
    private static func wallClock() -> Int64 {
        var now = timespec()
        unsafe clock_gettime(CLOCK_REALTIME, &now)
        return Int64(now.tv_sec) * 1_000_000_000 + Int64(now.tv_nsec)
    }

    @Test(
        "evicts the same keys as a real server when it is out of memory",
        arguments: [.noEviction, .volatileTTL, .volatileRandom, .allKeysRandom, .allKeysLRU]
            as [Fault.EvictionPolicy])
    func sameEviction(policy: Fault.EvictionPolicy) throws {
        let cluster = try LocalCluster(nodes: 1)
        let server = try BlockingClient(port: cluster.nodes[0].port)
        #expect(server.command("SET", "a", "token", "PX", "60000") == .status("OK"))
        #expect(server.command("SET", "{a}:fencing", "7") == .status("OK"))
        var node = SimulatedNode(clock: Clock(reading: 0), resources: 1)
        var generator: any RandomNumberGenerator = Randomness(seed: 1, purpose: .engine)
        var command = Command(
            .verb(.acquire(milliseconds: 60_000, .fenced(proposedToken: 7))), key: SimulatedNode.key(of: 0),
            ownerID: OwnerID(using: &generator))
        command.scriptMode = .source
        #expect(node.execute(command, attempt: 0, at: 0).answer == .granted)

        #expect(server.command("CONFIG", "SET", "maxmemory-policy", policy.rawValue) == .status("OK"))
        #expect(server.command("CONFIG", "SET", "maxmemory", "1") == .status("OK"))
        for victim in node.evictable(policy) { node.evict(victim, at: 0) }
        let deadline = Self.wallClock() + 5_000 * Self.millisecond
        func left(_ key: String) -> Bool { server.command("EXISTS", key) == .integer(1) }
        // A server may evict in the background instead of at once.
        while left("a") != (node.keys[0] != nil) || left("{a}:fencing") != (node.counters[0] > 0) {
            guard Self.wallClock() < deadline else { break }
            usleep(1_000)
        }
        #expect(left("a") == (node.keys[0] != nil))
        #expect(left("{a}:fencing") == (node.counters[0] > 0))
        #expect(String(describing: server.command("SET", "b", "token", "NX", "PX", "1000")).contains("OOM"))
    }
}
