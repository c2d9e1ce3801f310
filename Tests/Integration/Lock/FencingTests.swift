import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Fencing tokens", .throttled(.servers))
struct FencingTests {
    private static let highestToken: Int64 = (1 << 52) + (1 << 51)

    private func fenced(_ nodes: TestNodes) throws -> (redlock: Redlock, events: EventRecorder) {
        try nodes.observed { $0.fencing = true }
    }

    @Test("An acquire is one script on every node, and its token comes from the machine's clock")
    func oneRoundTrip() async throws {
        let cluster = try await startCluster()
        let (redlock, events) = try Redlock.observed(cluster.urls) { $0.fencing = true }
        await events.nodesConnected(5)
        // A first lock, so that the nodes learn the scripts.
        let first = try await redlock.acquire("warm-up", ttl: .seconds(30), waitingUpTo: .zero)
        // Otherwise a node without the key may not have executed anything yet.
        try await eventually("all keys") { !cluster.values(of: "warm-up").contains(nil) }
        await first.release()
        try await eventually("released") { !cluster.hasKey("warm-up") }
        for node in cluster.nodes { node.command("CONFIG", "RESETSTAT") }

        let lease = try await redlock.acquire("invoice:42", ttl: .seconds(30), waitingUpTo: .zero)
        let token = try #require(lease.fencingTokenIfAny)
        // After this test was written, and before 2100.
        #expect((1_760_000_000_000_000..<4_102_444_800_000_000).contains(token))
        try await eventually("the number on every node") {
            cluster.values(of: "{invoice:42}:fencing").allSatisfy { $0 == String(token) }
        }
        #expect(Set(cluster.values(of: "invoice:42")).count == 1)
        for node in cluster.nodes {
            guard case .string(let statistics) = node.command("INFO", "commandstats") else { continue }
            #expect(statistics.contains("cmdstat_evalsha:calls=1,"), "\(statistics)")
        }
        #expect(!events.events.contains { $0.kind == .fencingTokenRaised })
        #expect(events.events.last { $0.kind == .acquired }?.fencingToken == token)
        await lease.release()
        await redlock.shutdown()
        #expect(!cluster.hasKey("invoice:42"))
        #expect(cluster.values(of: "{invoice:42}:fencing") == Array(repeating: String(token), count: 5))
    }

    @Test("Without fencing there is no token, and no fencing counter on the nodes", arguments: Store.all)
    func off(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlock = try nodes.client()
        let lease = try await redlock.acquire("r", ttl: .seconds(30), waitingUpTo: .zero)
        #expect(lease.fencingTokenIfAny == nil)
        await lease.release()
        await redlock.shutdown()
        #expect(nodes.allSatisfy { $0.fencingCounter(of: "r") == nil })
    }

    @Test("If nodes have a higher fencing counter, the token is raised above it", arguments: Store.all)
    func raised(on store: Store) async throws {
        let nodes = try await startNodes(on: store)
        for node in nodes[1...] { node.setFencingCounter(of: "r", to: 3_000_000_000_000_000) }
        let (redlock, events) = try fenced(nodes)
        let lease = try await redlock.acquire("r", ttl: .seconds(30), waitingUpTo: .zero)
        #expect(lease.fencingTokenIfAny == 3_000_000_000_000_001)
        #expect(events.events.first { $0.kind == .fencingTokenRaised }?.proposedFencingToken == 3_000_000_000_000_001)
        await lease.release()
        await redlock.shutdown()
        #expect(!nodes.hasKey("r"))
    }

    @Test(
        "An invalid fencing counter fails the node's vote with a reason; on a majority it blocks the lock",
        arguments: ["no number", "-7", "9007199254740990", "9007199254740993"])
    func badNumber(value: String) async throws {
        let cluster = try await startCluster(nodes: 3)
        let (redlock, events) = try Redlock.observed(cluster.urls) { $0.fencing = true }
        await events.nodesConnected(3)
        cluster.nodes[0].command("SET", "{r}:fencing", value)
        let lease = try await redlock.acquire("r", ttl: .seconds(30), waitingUpTo: .zero)
        #expect(lease.fencingTokenIfAny != nil)
        await lease.release()
        try await eventually("released") { !cluster.hasKey("r") }

        cluster.nodes[1].command("DEL", "{r}:fencing")
        cluster.nodes[1].command("RPUSH", "{r}:fencing", "1")
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("r", ttl: .seconds(30), waitingUpTo: .zero)
        }
        #expect(error?.code == .unavailable)
        let details = error?.votes.filter { $0.kind == .errorReply }.compactMap(\.detail) ?? []
        #expect(
            details.contains(
                "FENCING the key of the counter holds no whole number below 6755399441055744; "
                    + "see docs/operations/maintenance.md#correcting-a-fencing-counter"))
        #expect(details.contains { $0.hasPrefix("FENCING the key of the counter: WRONGTYPE") })
        await redlock.shutdown()
        #expect(!cluster.hasKey("r"))
    }

    /// Every store must return a large number unchanged. The client decides which numbers are bad.
    private static let badNumbers: [(Int64, Store)] =
        Store.available.map { ((1 << 53) - 2, $0) }
        + Store.all.flatMap { [(highestToken - 1, $0), ((1 << 52) + 1, $0)] }

    @Test(
        "A corrupt fencing counter on one of five nodes blocks no client and causes no bad token",
        arguments: badNumbers)
    func oneBadNumber(value: Int64, on store: Store) async throws {
        let nodes = try await startNodes(5, on: store)
        nodes[0].setFencingCounter(of: "r", to: value)
        var last: Int64 = 0
        for _ in 0..<3 {
            // A new coordinator each time remembers nothing, like a new process.
            let (redlock, events) = try fenced(nodes)
            await events.nodesConnected(5)
            let lease = try await redlock.acquire("r", ttl: .seconds(30), waitingUpTo: .seconds(10))
            let token = try #require(lease.fencingTokenIfAny)
            #expect(token > last && token < 4_102_444_800_000_000)
            last = token
            // Before the release, because a slow etcd is not sent an acquire whose release is waiting.
            try await eventually("the number on every other node") {
                nodes[1...].allSatisfy { $0.fencingCounter(of: "r") == token }
            }
            await lease.release()
            await redlock.shutdown()
        }
        #expect(nodes[0].fencingCounter(of: "r") == value)
    }

    @Test(
        "A node that reports a false fencing counter loses only its vote, and tokens stay valid",
        arguments: [(Int64(1) << 53) - 2, highestToken - 1, .max])
    func lyingNode(number: Int64) async throws {
        let cluster = try await startCluster(nodes: 3)
        let liars = try (0..<2).map { _ in try HostileServer(.reports(number: number)) }
        var last: Int64 = 0
        for _ in 0..<2 {
            let (redlock, events) = try Redlock.observed(cluster.urls + liars.map(\.url)) {
                $0.fencing = true
            }
            await events.nodesConnected(5)
            let lease = try await redlock.acquire("r", ttl: .seconds(30), waitingUpTo: .seconds(10))
            let token = try #require(lease.fencingTokenIfAny)
            #expect(token > last && token < 4_102_444_800_000_000)
            last = token
            await lease.release()
            await redlock.shutdown()
        }
        // If most of the nodes lie, there is no lock, and the votes say why.
        let (redlock, events) = try Redlock.observed(cluster.urls.prefix(1) + liars.map(\.url)) {
            $0.fencing = true
            $0.nodeTimeout = .seconds(30)
        }
        await events.nodesConnected(3)
        // A number that two of three nodes report counts as known to two of three, unless it is above the limit.
        if number >= Self.highestToken {
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.acquire("r", ttl: .seconds(60), waitingUpTo: .zero)
            }
            #expect(error?.code == .unavailable)
            let details = error?.votes.filter { $0.kind == .errorReply }.compactMap(\.detail) ?? []
            #expect(details.count == 2)
            #expect(details.allSatisfy { $0.hasPrefix("the node reports the fencing counter \(number)") })
        }
        await redlock.shutdown()
        withExtendedLifetime(liars) {}
    }

    @Test("Clients with tokens and clients without exclude each other", arguments: [true, false], Store.all)
    func mixed(fencedHolds: Bool, on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (with, _) = try fenced(nodes)
        let without = try nodes.client()
        let (holder, other) = fencedHolds ? (with, without) : (without, with)
        let lease = try await holder.acquire("r", ttl: .seconds(30), waitingUpTo: .zero)
        let error = await #expect(throws: RedlockError.self) {
            try await other.acquire("r", ttl: .seconds(30), waitingUpTo: .zero)
        }
        #expect(error?.code == .heldByAnother)
        await lease.release()
        let next = try await other.acquire("r", ttl: .seconds(30), waitingUpTo: .seconds(30))
        #expect((next.fencingTokenIfAny != nil) == !fencedHolds)
        await next.release()
        await with.shutdown()
        await without.shutdown()
        #expect(!nodes.hasKey("r"))
    }

    @Test("Tokens rise from holder to holder, while scripts are flushed and nodes restart", arguments: Store.available)
    func rising(on store: Store) async throws {
        let nodes = try await startNodes(5, on: store)
        let tokens = Locked<[Int64]>([])
        try await withThrowingTaskGroup { group in
            for _ in 0..<4 {
                group.addTask {
                    var configuration = Redlock.Configuration.forTest
                    configuration.fencing = true
                    configuration.retryDelay = .milliseconds(1)
                    configuration.retryJitter = .milliseconds(10)
                    let redlock = try nodes.redlock(configuration)
                    for _ in 0..<25 {
                        try await redlock.withLock("r", ttl: .seconds(60), waitingUpTo: .seconds(300)) { lease in
                            // The lock is held here, so this is the order of the holders.
                            tokens.withLock { $0.append(lease.fencingTokenIfAny ?? 0) }
                        }
                    }
                    await redlock.shutdown()
                }
            }
            group.addTask {
                for round in 0..<4 {
                    try await eventually("more holders") { tokens.withLock { $0.count } >= (round + 1) * 20 }
                    nodes[round].forgetScripts()
                    try await nodes[4].restart()
                }
            }
            try await group.waitForAll()
        }
        let found = tokens.withLock { $0 }
        #expect(found.count == 100)
        #expect(zip(found, found.dropFirst()).allSatisfy { $0 < $1 }, "\(found)")
    }

    // MARK: redlock run
}
