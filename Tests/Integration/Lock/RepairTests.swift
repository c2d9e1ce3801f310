import Redlock
import RedlockRedis
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Repair", .throttled(.servers))
struct RepairTests {
    /// Short enough that repair tries a node again soon, and long enough for a busy machine.
    private static let nodeTimeout = Duration.seconds(2)

    @Test(
        "A node that comes back gets the key of a lease for the remaining time, and counts when another node dies",
        arguments: [Store.memory])
    func bareQuorum(on store: Store) async throws {
        let nodes = try await startNodes(on: store, hasOwnTime: true)
        let (redlock, events) = try nodes.observed { $0.nodeTimeout = Self.nodeTimeout }
        await events.nodesConnected(5)
        let fourth = nodes[3]
        for node in nodes[3...] { node.kill() }
        for node in nodes[3...] { await events.wait { $0.kind == .nodeDisconnected && $0.node == node.name } }

        let lease = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .zero)

        try await fourth.start()
        await nodes.passTime(until: events) { $0.kind == .repaired && $0.node == fourth.name }
        // The first repair starts 375 ms after the last round, or later. A renewal may fall into the same step of a
        // manual clock.
        let left = fourth.lifetime(of: "resource")
        #expect(left <= .milliseconds(59_625) || left == nodes[0].lifetime(of: "resource"))
        #expect(left >= lease.remaining)
        #expect(nodes.values(of: "resource")[3] == nodes.values(of: "resource")[0])

        nodes[0].kill()
        try await lease.extend()
        await lease.release()
        await redlock.shutdown()
        #expect(!nodes.hasKey("resource"))
    }

    @Test("A minority that lost the key has it again after the next extension", arguments: Store.all)
    func deleted(on store: Store) async throws {
        let nodes = try await startNodes(on: store, hasOwnTime: true)
        let (redlock, events) = try nodes.observed { $0.nodeTimeout = Self.nodeTimeout }
        await events.nodesConnected(5)
        let lease = try await redlock.acquire("resource", ttl: .seconds(30), waitingUpTo: .zero)
        try await nodes.waitUntilAllHave("resource")
        nodes[1].delete("resource")
        try await lease.extend()
        await nodes.passTime(until: events) { $0.kind == .repaired && $0.node == nodes[1].name }
        #expect(Set(nodes.values(of: "resource")).count == 1)
        #expect(nodes[1].lifetime(of: "resource") >= lease.remaining)
        #expect(nodes[1].lifetime(of: "resource") <= .seconds(30) + store.overtime)
        await lease.release()
        await redlock.shutdown()
        #expect(!nodes.hasKey("resource"))
    }

    @Test("A key of another client is never replaced, and stays after the release of the holder")
    func foreign() async throws {
        let cluster = try await startCluster(nodes: 3)
        cluster.nodes[2].command("SET", "resource", "other", "PX", "300000")
        let (redlock, _) = try Redlock.observed(cluster.urls) { $0.nodeTimeout = Self.nodeTimeout }
        let lease = try await redlock.acquire("resource", ttl: .seconds(20), waitingUpTo: .seconds(60))
        let third = cluster.nodes[2]
        try await eventually("a repair was tried") {
            guard case .string(let statistics) = third.command("INFO", "commandstats") else { return false }
            return statistics.contains("cmdstat_eval:calls=")
        }
        #expect(cluster.values(of: "resource")[2] == "other")
        await lease.release()
        await redlock.shutdown()
        #expect(cluster.values(of: "resource") == [nil, nil, "other"])
    }

    @Test("On healthy nodes a lock costs one SET, one release, and the extensions of its lease")
    func nothingExtra() async throws {
        let cluster = try await startCluster()
        let (redlock, events) = try Redlock.observed(cluster.urls)
        await events.nodesConnected(5)
        // A first lock would not teach them to every node: a command is not sent again after its lease has ended.
        for script in [Script.extend, Script.release, Script.acquire] { cluster.onAll("SCRIPT", "LOAD", script.source) }
        for node in cluster.nodes { node.command("CONFIG", "RESETSTAT") }

        for turn in 0..<50 {
            let lease = try await redlock.acquire("turn:\(turn)", ttl: .seconds(60), waitingUpTo: .zero)
            await lease.release()
        }
        // Long enough for a few repairs, if there were any.
        let extended = events.events.count { $0.kind == .renewed }
        try await redlock.withLock("long", ttl: .seconds(4), waitingUpTo: .zero) { _ in
            try await eventually("extended twice") {
                events.events.count { $0.kind == .renewed } >= extended + 2
            }
        }
        await redlock.shutdown()
        let extensions = events.events.count { $0.kind == .renewed } - extended
        for node in cluster.nodes {
            guard case .string(let statistics) = node.command("INFO", "commandstats") else { continue }
            func calls(_ command: String) -> Int {
                let end = statistics.firstRange(of: "cmdstat_\(command):calls=")?.upperBound
                return end.flatMap { Int(statistics[$0...].prefix { $0.isNumber }) } ?? 0
            }
            #expect(calls("set") == 51)
            #expect(calls("eval") == 0)
            // One more extension may have begun when the body ended.
            let extra = calls("evalsha") - 51 - extensions
            #expect(extra == 0 || extra == 1, "\(extensions) extensions, \(statistics)")
        }
        #expect(!events.events.contains { $0.kind == .repaired })
    }

    @Test("A lease that cannot be extended reports the failure, and stays valid", arguments: Store.all)
    func extensionFails(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (redlock, events) = try nodes.observed()
        await events.nodesConnected(3)
        let lease = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .zero)
        try await nodes.waitUntilAllHave("resource")
        for node in nodes[..<2] { node.refuse(.tooFewReplicas) }
        await #expect(throws: RedlockError.self) { try await lease.extend() }
        await events.wait(for: .renewalFailed)
        let failure = events.events.first { $0.kind == .renewalFailed }
        #expect(failure?.votes.count { $0.kind == .errorReply } == 2)
        #expect(lease.isValid)
        for node in nodes[..<2] { node.accept() }
        try await lease.extend()
        await events.wait(for: .renewed)
        await lease.release()
        await redlock.shutdown()
    }
}
