import Redlock
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("A server that evicts keys", .throttled(.servers))
struct EvictionTests {
    private func startCache() async throws -> LocalCluster {
        try await startCluster(
            nodes: 1, persistence: .none, options: ["--maxmemory", "100mb", "--maxmemory-policy", "volatile-lru"])
    }

    /// Makes the server evict every key that has a TTL.
    private func evict(on node: LocalNode) {
        node.command("SET", "cached", "value", "EX", "3600")
        node.command("CONFIG", "SET", "maxmemory", "1")
        node.command("PING")
        node.command("CONFIG", "SET", "maxmemory", "100mb")
    }

    @Test("A grant just after an eviction does not count, and a new process sees the quarantine too")
    func grantAfterEviction() async throws {
        let cluster = try await startCache()
        let (redlock, events) = try Redlock.withQuarantine(cluster.urls)
        #expect(await redlock.answer() == "granted")
        cluster.nodes[0].command("SET", "resource", "a holder that is cut off", "EX", "600")
        evict(on: cluster.nodes[0])
        #expect(!cluster.hasKey("resource"))
        #expect(await redlock.answer().contains("its memory"))
        #expect(try await Redlock.firstAnswer(of: cluster.urls[0]).contains("has evicted keys"))
        #expect(!events.events.contains { $0.kind == .nodeDisconnected })
        await redlock.shutdown()
    }

    @Test("An eviction is noticed just after it was enabled, and the doctor then counts no vote")
    func justEnabled() async throws {
        let cluster = try await startCluster(nodes: 1, persistence: .none)
        let (redlock, _) = try Redlock.withQuarantine(cluster.urls)
        #expect(await redlock.answer() == "granted")
        cluster.nodes[0].command("CONFIG", "SET", "maxmemory-policy", "volatile-lru")
        evict(on: cluster.nodes[0])
        #expect(await redlock.answer().contains("its memory"))
        await redlock.shutdown()
        evict(on: cluster.nodes[0])
        try await cluster.expect("$R doctor", exits: 69, saying: "has evicted keys")
    }

    @Test("A holder restores its key after each eviction")
    func holder() async throws {
        let cluster = try await startCache()
        let (redlock, _) = try Redlock.withQuarantine(cluster.urls)
        let lease = try await redlock.acquire("resource", ttl: .seconds(600), waitingUpTo: .zero)
        for _ in 1...2 {
            evict(on: cluster.nodes[0])
            try await eventually("the key is back") { cluster.hasKey("resource") }
        }
        #expect(lease.isValid)
        await lease.release()
        await redlock.shutdown()
    }

    @Test("A server that has evicted its marker does not look new")
    func evictedMarker() async throws {
        let cluster = try await startCache()
        evict(on: cluster.nodes[0])
        cluster.nodes[0].command("DEL", "redlock:node")
        try await cluster.expect("$R init --never-used", exits: 69, saying: "evicted keys")
        #expect(try await Redlock.firstAnswer(of: cluster.urls[0]).contains("has evicted keys"))
    }

    @Test("The quarantine ends, and the marker stays valid for clients that do not count evictions")
    func end() async throws {
        let cluster = try await startCache()
        evict(on: cluster.nodes[0])
        try await cluster.expect("$RUN --quarantine 1s r -- true")
        let words = try #require(cluster.values(of: "redlock:node")[0]).split(separator: " ")
        #expect(words.count == 4 && words[1].hasSuffix("00000001") && words[2] == "lost-data")
        #expect(cluster.nodes[0].text("INFO", "server").contains("run_id:\(words[0])"))
    }
}
