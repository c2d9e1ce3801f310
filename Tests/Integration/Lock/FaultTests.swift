import Redlock
import RedlockHost
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// The ways in which a node can be faulty.
enum Fault: Sendable, CaseIterable, CustomTestStringConvertible {
    case refused
    case hung
    case noAuth
    case readOnly
    case outOfMemory
    case loading
    case misconfigured
    case busy
    case garbage
    case wrongAnswer
    case hugeArray
    case flood
    case closesAtOnce
    case closesAfterCommand

    var testDescription: String { "\(self)" }

    /// Faults that a real server can get while a connection is open. A password that is set later does not affect open
    /// connections.
    static let whileConnected: [Fault] = [.refused, .hung, .readOnly, .outOfMemory]

    /// For the other faults a fake server stands in, because no command puts a redis-server into that state.
    var behaviour: HostileServer.Behaviour? {
        switch self {
        case .refused, .hung, .noAuth, .readOnly, .outOfMemory: nil
        case .loading: .answers(error: "LOADING Redis is loading the dataset in memory")
        case .misconfigured: .answers(error: "MISCONF Redis is configured to save RDB snapshots, but cannot")
        case .busy: .answers(error: "BUSY Redis is busy running a script")
        case .garbage: .sends("\u{0}\u{1}HTTP/1.1 400 Bad Request\r\n\r\n")
        case .wrongAnswer: .sends(":7\r\n:7\r\n")
        case .hugeArray: .sends("*1000000000\r\n")
        case .flood: .floods
        case .closesAtOnce: .closesAtOnce
        case .closesAfterCommand: .closesAfterCommand
        }
    }

    func befall(_ node: any TestNode) {
        switch self {
        case .refused: node.kill()
        case .hung: node.pause()
        case .readOnly: node.refuse(.readOnly)
        case .outOfMemory: node.refuse(.outOfMemory)
        default: preconditionFailure("not a fault of every node")
        }
    }

    func befall(_ node: LocalNode) {
        if self == .noAuth {
            node.command("CONFIG", "SET", "requirepass", "secret")
        } else {
            befall(RedisNode(server: node))
        }
    }
}

@Suite("Faulty nodes", .throttled(.servers))
struct FaultTests {
    /// Five nodes, of which the first `count` are faulty from the start. Keep the servers until the end of the test.
    private func nodes(
        _ cluster: LocalCluster, faulty count: Int, _ fault: Fault, _ wire: Wire
    ) throws -> (urls: [String], servers: [HostileServer]) {
        guard let behaviour = fault.behaviour else {
            for node in cluster.nodes[..<count] { fault.befall(node) }
            return (cluster.urls(by: wire), [])
        }
        let servers = try (0..<count).map { _ in try HostileServer(behaviour, by: cluster.tls) }
        return (servers.map(\.url) + cluster.urls(by: wire)[count...], servers)
    }

    /// Slow: five servers start for each fault and wire.
    @Test(
        "With a faulty minority the three healthy nodes grant, without a wait for the others",
        arguments: Fault.allCases, Wire.tested)
    func minority(_ fault: Fault, _ wire: Wire) async throws {
        let cluster = try await startCluster(by: wire)
        let (urls, servers) = try nodes(cluster, faulty: 2, fault, wire)
        let (redlock, events) = try Redlock.observed(urls) {
            // So long that a test that waited for it would not end.
            $0.nodeTimeout = .seconds(60)
        }
        for turn in 1...3 {
            let lease = try await redlock.acquire("resource:\(turn)", ttl: .seconds(60), waitingUpTo: .zero)
            try await lease.extend()
            await lease.release()
        }
        let acquired = events.events.filter { $0.kind == .acquired }
        #expect(acquired.count == 3)
        for event in acquired { #expect(event.votes[2...].allSatisfy { $0.kind == .granted }) }
        withExtendedLifetime(servers) {}
    }

    @Test("A grant counts even if invalid bytes follow it in the same read", arguments: Wire.tested)
    func grantBeforeRaving(_ wire: Wire) async throws {
        let server = try await HostileServer.start(.grantsAndRaves, by: wire)
        let (redlock, events) = try Redlock.observed([server.url]) {
            $0.nodeTimeout = .seconds(60)
        }
        // Only once, because the next attempt would use a script, and the server answers that without the invalid
        // bytes. The test does not check that the lease is valid: on a busy machine it may have expired by now.
        let lease = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .zero)
        await events.wait { $0.kind == .nodeDisconnected && $0.reason?.hasPrefix("protocol error") == true }
        withExtendedLifetime((server, lease)) {}
    }

    @Test(
        "Two of five nodes that fail after connecting do not delay a lock", arguments: Fault.whileConnected,
        Store.available
    )
    func minorityLater(_ fault: Fault, on store: Store) async throws {
        let nodes = try await startNodes(on: store)
        let (redlock, events) = try nodes.observed { $0.nodeTimeout = .seconds(60) }
        await events.nodesConnected(5)
        for node in nodes[..<2] { fault.befall(node) }
        for turn in 1...3 {
            let lease = try await redlock.acquire("resource:\(turn)", ttl: .seconds(60), waitingUpTo: .zero)
            try await lease.extend()
            await lease.release()
        }
        #expect(events.events.count { $0.kind == .acquired } == 3)
    }

    /// Slow: five servers start for each fault and wire.
    @Test(
        "With a faulty majority, acquire fails within the node timeout and leaves no key", arguments: Fault.allCases,
        Wire.tested)
    func majority(_ fault: Fault, _ wire: Wire) async throws {
        let cluster = try await startCluster(by: wire)
        let (urls, servers) = try nodes(cluster, faulty: 3, fault, wire)
        let redlock = try Redlock(nodes: urls)
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .zero)
        }
        #expect([.unavailable, .accessDenied].contains(error?.code))
        #expect(error?.votes.count == 5)
        #expect(error?.votes[..<3].allSatisfy { $0.kind != .granted && $0.kind != .heldByAnother } == true)
        await redlock.shutdown()
        for node in cluster.nodes { node.resume() }
        for node in cluster.nodes[..<3] where node.isRunning {
            node.command("CONFIG", "SET", "requirepass", "")
        }
        try await eventually("no key is left") { !cluster.hasKey("resource") }
        withExtendedLifetime(servers) {}
    }

    @Test(
        "If a majority fails after connecting, acquire fails and leaves no key", arguments: Fault.whileConnected,
        Store.all)
    func majorityLater(_ fault: Fault, on store: Store) async throws {
        let nodes = try await startNodes(on: store)
        // The failing request waits for a reconnect until the connect timeout.
        let (redlock, events) = try nodes.observed {
            ($0.nodeTimeout, $0.connectTimeout) = (.milliseconds(100), .seconds(1))
        }
        await events.nodesConnected(5)
        for node in nodes[..<3] { fault.befall(node) }
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .zero)
        }
        #expect(error?.code == .unavailable)
        for node in nodes { node.resume() }
        try await nodes.waitUntilNoneHas("resource")
        await redlock.shutdown()
    }

    @Test("The votes say what was wrong with each node, and repeat no password and no owner ID")
    func evidence() async throws {
        let cluster = try await startCluster(nodes: 3, options: ["--rename-command", "SET", ""], isInitialized: false)
        Fault.refused.befall(cluster.nodes[0])
        let redlock = try Redlock.forTest(cluster.urls)
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .milliseconds(300))
        }
        #expect(error?.votes[0].kind == .unreachable)
        #expect(error?.votes[0].detail == "Connection refused")
        let answer = error?.votes.first { $0.kind == .errorReply }
        // The server chooses the words; from the second attempt on, a script asks.
        #expect(answer?.detail?.hasPrefix("ERR ") == true && answer?.detail?.contains("nknown") == true)
        #expect(answer?.detail?.contains("args") == false)
        await redlock.shutdown()
    }

    @Test("A SET that was applied without a reply is released when the node answers again", arguments: Store.available)
    func lateSet(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (redlock, events) = try nodes.observed()
        await events.nodesConnected(3)
        nodes[2].pause()
        let lease = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .zero)
        // The third node has the SET, unread. The release follows it on the same connection.
        await lease.release()
        nodes[2].resume()
        try await nodes.waitUntilNoneHas("resource")
        await redlock.shutdown()
    }

    @Test("A SET that a hung node applies after its connection was given up is released by the next connection")
    func lateSetOnOldConnection() async throws {
        let cluster = try await startCluster(nodes: 3)
        let (redlock, events) = try Redlock.observed(cluster.urls) { $0.nodeTimeout = .milliseconds(200) }
        await events.nodesConnected(3)
        let third = cluster.nodes[2]
        third.pause()
        let lease = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .seconds(60))
        // The silence timeout is two seconds.
        await events.wait { $0.kind == .nodeDisconnected && $0.node == "127.0.0.1:\(third.port)" }
        await lease.release()
        third.resume()
        let connections = { @Sendable in events.events.count { $0.kind == .nodeConnected } }
        try await eventually("the third is connected again") { connections() >= 4 }
        try await eventually("no key is left") { !cluster.hasKey("resource") }
        await redlock.shutdown()
    }

    @Test("A restarted node is used again, although it no longer knows the script", arguments: Store.available)
    func restart(on store: Store) async throws {
        let nodes = try await startNodes(1, on: store)
        let (redlock, _) = try nodes.observed { $0.quarantine = .fixed(.seconds(3)) }
        for _ in 1...3 {
            let lease = try await redlock.acquire("resource", ttl: .seconds(30), waitingUpTo: .seconds(60))
            try await lease.extend()
            await lease.release()
            #expect(!nodes.hasKey("resource"))
            try await nodes[0].restart()
        }
        nodes[0].forgetScripts()
        let lease = try await redlock.acquire("resource", ttl: .seconds(30), waitingUpTo: .seconds(60))
        nodes[0].forgetScripts()
        try await lease.extend()
        await lease.release()
        #expect(!nodes.hasKey("resource"))
        await redlock.shutdown()
    }

    @Test("health is false while the node refuses writes, and recovers without any request", arguments: Store.allCases)
    func health(on store: Store) async throws {
        let nodes = try await startNodes(1, on: store)
        let redlock = try nodes.client()
        try await eventually("it is healthy") { await redlock.health.hasQuorum }
        nodes[0].refuse(.outOfMemory)
        try await eventually("it is unhealthy") { await !redlock.health.hasQuorum }
        nodes[0].accept()
        try await eventually("it is healthy again") { await redlock.health.hasQuorum }
        await redlock.shutdown()
    }
}
