import Redlock
import RedlockHost
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// The leases are long, so that only a reclaim on reconnecting can bring their keys back in time.
@Suite("Holders on nodes that have lost locks", .throttled(.servers))
struct ReclaimTests {
    private static let ttl = Duration.seconds(3_600)

    @Test("A holder keeps its lock and its fencing token when all nodes come back empty, twice", arguments: [1, 3])
    func restarts(nodes: Int) async throws {
        let cluster = try await startCluster(nodes: nodes, persistence: .none)
        let (redlock, _) = try Redlock.observed(cluster.urls) { ($0.quarantine, $0.fencing) = (.endless, true) }
        let lease = try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .zero)
        try await eventually("all nodes have the key") { !cluster.values(of: "resource").contains(nil) }
        let (token, values) = (lease.fencingTokenIfAny, cluster.values(of: "resource"))
        for _ in 1...2 {
            try await cluster.restart()
            try await eventually("the key is back") { cluster.values(of: "resource") == values }
            try await lease.extend()
            #expect(try await Redlock.firstAnswer(of: cluster.urls[0]).hasPrefix("quarantined"))
        }
        #expect(token != nil && lease.fencingTokenIfAny == token)
        await lease.release()
        await redlock.shutdown()
    }

    @Test(
        "Every kind of lock is reclaimed",
        arguments: [
            "r", "--shared r", "--permits 3 r", "r s", "--forever r", "--once 2030-01-01T03:00 r", "--fencing r",
        ])
    func kinds(lock: String) async throws {
        let cluster = try await startCluster(nodes: 1, persistence: .none)
        let job = try cluster.start(
            "exec $R run --node-timeout 10s --ttl 1h \(lock) -- sh -c 'echo started; exec sleep 600'")
        await job.skip(to: "started")
        @Sendable func locks() -> Set<BlockingClient.Answer> {
            guard case .array(let keys)? = cluster.nodes[0].command("KEYS", "*") else { return [] }
            return Set(
                keys.filter {
                    if case .string(let key) = $0 {
                        !["redlock:node", "fencing", ":redlock-job", ":redlock-run"].contains { key.contains($0) }
                    } else {
                        false
                    }
                })
        }
        let before = locks()
        try await cluster.restart()
        try await eventually("the keys are back") { locks() == before }
        #expect(!before.isEmpty)
        job.process.signal(15)
        #expect(await !job.finish().lines.joined().contains("lost"))
    }

    @Test("`redlock break` ends a lease during a quarantine")
    func broken() async throws {
        let cluster = try await startCluster(nodes: 1, persistence: .none)
        let (redlock, _) = try Redlock.withQuarantine(cluster.urls)
        let lease = try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .zero)
        try await cluster.restart()
        try await eventually("the key is back") { cluster.hasKey("resource") }
        try await cluster.expect(
            "$R break $LOOK -y --owner \(cluster.values(of: "resource")[0]?.prefix(8) ?? "") resource")
        await #expect(throws: RedlockError.self) { try await lease.extend() }
        #expect(!cluster.hasKey("resource"))
        await lease.release()
        await redlock.shutdown()
    }

    /// Slow: the holder looks where the address leads every few seconds.
    @Test("A holder leaves a deposed primary that goes on answering, and returns at the failback")
    func deposed() async throws {
        let cluster = try await startCluster(nodes: 2, persistence: .none)
        let (address, spare) = (cluster.nodes[0], cluster.nodes[1])
        let (redlock, _) = try Redlock.withQuarantine([address.url])
        try await spare.follow(address)
        // The replica never gets the key.
        spare.command("REPLICAOF", "NO", "ONE")
        let lease = try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .zero)
        let parking = try ServerProcess()
        for _ in 1...2 {
            spare.command("DEL", "resource")
            // The servers swap their ports, and keep their connections.
            address.command("CONFIG", "SET", "port", "\(parking.port)")
            spare.command("CONFIG", "SET", "port", "\(address.port)")
            _ = try BlockingClient(port: parking.port).command(["CONFIG", "SET", "port", "\(spare.port)"])
            try await eventually("the key is at the address") { cluster.values(of: "resource")[0] != nil }
            #expect(try await Redlock.firstAnswer(of: address.url).hasPrefix("quarantined"))
            #expect(cluster.values(of: "redlock:node")[1]?.hasPrefix("deposed") == true)
        }
        try await lease.extend()
        await lease.release()
        await redlock.shutdown()
    }
}
