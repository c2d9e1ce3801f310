import Redlock
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("A service through restarts and failovers", .timeLimit(.minutes(5)), .throttled(.servers))
struct FailoverServiceTests {
    @Test(
        "With a short quarantine, requests without a wait are granted after a restart or a flush",
        arguments: [false, true])
    func noFailedRequest(isFlush: Bool) async throws {
        let cluster = try await startCluster(nodes: 1, persistence: .none)
        let (redlock, events) = try Redlock.withQuarantine(cluster.urls, quarantine: .seconds(3))
        try await redlock.withLock("before", waitingUpTo: .zero) { _ in }
        if isFlush { cluster.nodes[0].command("FLUSHALL") } else { cluster.nodes[0].kill() }
        try await withThrowingDiscardingTaskGroup { group in
            for index in 1...20 {
                group.addTask {
                    try await redlock.withLock("item:\(index)", waitingUpTo: .zero) { _ in
                        #expect(events.events.contains { $0.kind == .nodeQuarantined })
                    }
                }
            }
            if !isFlush { try await onOwnThread { try cluster.nodes[0].start() } }
            await events.wait(for: .nodeQuarantined)
            #expect(await redlock.health.hasQuorum)
        }
        await redlock.shutdown()
    }

    @Test("A release that the server has lost is repeated, so that its name is free after the quarantine")
    func lostRelease() async throws {
        let cluster = try await startCluster(nodes: 1, persistence: .none)
        let (redlock, _) = try Redlock.withQuarantine(cluster.urls, quarantine: .seconds(3))
        try await redlock.withLock("hot", ttl: .seconds(3_600), waitingUpTo: .zero) { _ in
            _ = cluster.nodes[0].command("SAVE")
        }
        try await RedisNode(server: cluster.nodes[0]).restart()
        try await redlock.withLock("hot", waitingUpTo: .zero) { _ in }
        await redlock.shutdown()
    }

    @Test("A holder keeps its lock if a flushed server refuses writes for longer than the quarantine")
    func refusedWrites() async throws {
        let cluster = try await startCluster(nodes: 1)
        let (redlock, events) = try Redlock.withQuarantine(cluster.urls, quarantine: .seconds(3))
        try await redlock.withLock("job", ttl: .seconds(30), waitingUpTo: .zero) { _ in
            cluster.nodes[0].command("FLUSHALL")
            cluster.nodes[0].command("CONFIG", "SET", "min-replicas-to-write", "1")
            await events.wait(for: .nodeQuarantined)
            try await Task.sleep(for: .seconds(4))
            cluster.nodes[0].command("CONFIG", "SET", "min-replicas-to-write", "0")
            // Another lock is granted only after the quarantine, by which time the holder must have restored its key.
            try await redlock.withLock("other", waitingUpTo: .seconds(30)) { _ in }
        }
        await redlock.shutdown()
    }

    @Test("An idle client waits for a full quarantine after a new server starts to accept writes")
    func idleWhileWritesAreRefused() async throws {
        let cluster = try await startCluster(nodes: 1, isInitialized: false)
        cluster.nodes[0].command("CONFIG", "SET", "min-replicas-to-write", "1")
        let (redlock, events) = try Redlock.withQuarantine(cluster.urls, quarantine: .seconds(3))
        await events.wait(for: .nodeQuarantined)
        try await Task.sleep(for: .seconds(3))
        let start = ContinuousClock.now
        cluster.nodes[0].command("CONFIG", "SET", "min-replicas-to-write", "0")
        try await redlock.withLock("job", waitingUpTo: .seconds(30)) { _ in #expect(.now - start >= .seconds(3)) }
        await redlock.shutdown()
    }

    @Test("A holder on a server without replicas needs no new connection")
    func noNewConnections() async throws {
        let cluster = try await startCluster(nodes: 1)
        let (redlock, events) = try Redlock.withQuarantine(cluster.urls)
        try await redlock.withLock("job", ttl: .seconds(12), waitingUpTo: .zero) { _ in
            cluster.nodes[0].command("CONFIG", "SET", "maxclients", "1")
            await events.wait { $0.kind == .renewed || $0.kind == .renewalFailed }
        }
        #expect(!events.events.contains { $0.kind == .nodeDisconnected })
        await redlock.shutdown()
    }

    @Test("The command that the doctor suggests starts the quarantine of a restarted, unused node")
    func unnoticedRestart() async throws {
        let cluster = try await startCluster(nodes: 3)
        try await RedisNode(server: cluster.nodes[0]).restart()
        let doctor = "$R doctor --time-limit 30s || true"
        try await cluster.expect(doctor, saying: "run `redlock init`")
        try await cluster.start("exec $R init").skip(to: "waiting 3")
        try await cluster.expect(doctor, saying: "ends by itself")
    }

    @Test("A long TTL does not lengthen the quarantine")
    func longLock() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await RedisNode(server: cluster.nodes[0]).restart()
        try await cluster.start("exec $R acquire --ttl 30m -n deploy").skip(to: "a flush; 3")
    }
}
