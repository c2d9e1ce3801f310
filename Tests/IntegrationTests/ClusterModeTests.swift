import LocalCluster
import Redlock
import TestSupport
import Testing

extension LocalNode {
    /// Gives all slots to a server in cluster mode, and waits until it accepts keys.
    func takeAllSlots() async throws {
        #expect(command(["CLUSTER", "ADDSLOTS"] + (0..<16_384).map(String.init)) == .status("OK"))
        try await eventually("the server accepts keys") {
            if case .string(let info) = self.command("CLUSTER", "INFO") {
                info.contains("cluster_state:ok")
            } else {
                false
            }
        }
    }
}

/// Some services offer no other servers than these.
@Suite("Servers in cluster mode that own all slots", .timeLimit(.minutes(3)))
struct ClusterModeTests {
    private func start(_ count: Int) async throws -> LocalCluster {
        let cluster = try await startCluster(nodes: count, options: ["--cluster-enabled", "yes"])
        // Each server waits for 2 s before it accepts keys.
        try await withThrowingDiscardingTaskGroup { group in
            for node in cluster.nodes { group.addTask { try await node.takeAllSlots() } }
        }
        return cluster
    }

    @Test("grant, refuse, extend and release, and wake a waiter", arguments: [false, true])
    func works(fencing: Bool) async throws {
        let cluster = try await start(3)
        let (holder, _) = try Redlock.observed(cluster.urls) { $0.fencing = fencing }
        let (other, events) = try Redlock.observed(cluster.urls) {
            $0.fencing = fencing
            // So long that only the release can wake the waiter.
            $0.fallbackDelay = .seconds(3_000)
            $0.retryDelay = .seconds(60)
        }
        let held = try await holder.acquire("invoice:42", ttl: .seconds(60), waitingUpTo: .seconds(60))
        let end = held.validUntil
        #expect(try await held.extend(ttl: .seconds(120)) > end)
        let task = Task { try await other.acquire("invoice:42", ttl: .seconds(60), waitingUpTo: .seconds(3_000)) }
        try await eventually("it is subscribed") {
            TestNodes(cluster).allSatisfy { $0.subscribers(to: "invoice:42") == 1 }
        }
        await events.wait { $0.kind == .retry && $0.attempt >= 2 }
        await held.release()
        let next = try await task.value
        #expect(next.isValid)
        if fencing {
            #expect(try #require(next.fencingToken) > #require(held.fencingToken))
        } else {
            #expect(next.fencingToken == nil)
        }
        await next.release()
        await holder.shutdown()
        await other.shutdown()
        #expect(!cluster.hasKey("invoice:42"))
    }

    @Test("raise a fencing number that is too low, and count one under the earlier name")
    func raise() async throws {
        let cluster = try await start(1)
        cluster.nodes[0].command("SET", "r:fencing", "4000000000000000")
        let (redlock, events) = try Redlock.observed(cluster.urls) { $0.fencing = true }
        let lease = try await redlock.acquire("r", ttl: .seconds(30), waitingUpTo: .seconds(60))
        #expect(lease.fencingToken == 4_000_000_000_000_001)
        #expect(events.events.contains { $0.kind == .numberRaised })
        await lease.release()
        await redlock.shutdown()
    }

    @Test("give a fencing token for a name with a hash tag, and say why there is none for a name with a stray brace")
    func names() async throws {
        let cluster = try await start(1)
        let (redlock, events) = try Redlock.observed(cluster.urls) { $0.fencing = true }
        await events.nodesConnected(1)
        for name in ["a{b}c", "a{b"] as [Resource] {
            let lease = try await redlock.acquire(name, ttl: .seconds(30))
            #expect(lease.fencingToken != nil)
            await lease.release()
        }
        let error = await #expect(throws: RedlockError.self) { try await redlock.acquire("a}b", ttl: .seconds(30)) }
        #expect(error?.code == .unavailable)
        #expect(error?.votes.first?.detail.hasPrefix("in cluster mode, a name with `}` and without a `{tag}`") == true)
        await redlock.shutdown()
    }
}
