import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Several resources at once", .throttled(.servers))
struct SeveralTests {
    @Test("Processes that lock overlapping resources in any order neither deadlock nor hold one together")
    func ring() async throws {
        let nodes = try await startNodes(3, on: .redis)
        let names = ["a", "b", "c", "d"].map { Resource($0) }
        let redlocks = try names.map { _ in try nodes.client() }
        let inside = Locked<[Resource: Int]>([:])
        let wasShared = Locked(false)
        try await withThrowingTaskGroup { group in
            for (number, redlock) in redlocks.enumerated() {
                group.addTask {
                    for turn in 0..<8 {
                        // Each client requests its neighbour's resource too, and sometimes only one resource.
                        let wanted =
                            turn % 4 == 3 ? [names[number]] : [names[number], names[(number + 1) % names.count]]
                        try await redlock.withLock(
                            Resource(all: wanted), ttl: .seconds(10), waitingUpTo: .seconds(300)
                        ) { _ in
                            for name in wanted {
                                let count = inside.withLock { inside in
                                    inside[name, default: 0] += 1
                                    return inside[name]!
                                }
                                if count > 1 { wasShared.withLock { $0 = true } }
                            }
                            try await Task.sleep(for: .milliseconds(3))
                            for name in wanted { inside.withLock { $0[name]! -= 1 } }
                        }
                    }
                }
            }
            try await group.waitForAll()
        }
        #expect(!wasShared.withLock { $0 })
        for redlock in redlocks { await redlock.shutdown() }
        for name in names { #expect(!nodes.hasKey("\(name)")) }
    }

    @Test("A multi-resource lock and a plain SET NX client exclude each other on every resource")
    func foreign() async throws {
        let cluster = try await startCluster(nodes: 3)
        let redlock = try Redlock.forTest(cluster.urls)
        try await redlock.withLock(["a", "b"], ttl: .seconds(10), waitingUpTo: .seconds(60)) { _ in
            for name in ["a", "b"] {
                // One node may not have answered yet.
                let refusals = cluster.nodes.count { $0.command("SET", name, "other", "NX", "PX", "1") == .null }
                #expect(refusals >= 2, "\(name)")
            }
        }
        for node in cluster.nodes { node.command("SET", "b", "other", "PX", "600000") }
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire(["a", "b"], ttl: .seconds(10), waitingUpTo: .zero)
        }
        #expect(error?.code == .heldByAnother)
        await redlock.shutdown()
        #expect(!cluster.hasKey("a"))
    }

    @Test("A reader of one resource blocks a multi-resource lock that includes it")
    func readers() async throws {
        let nodes = try await startNodes(3, on: .redis)
        let (reader, writer) = (try nodes.client(), try nodes.client())
        try await reader.withLock("b", .shared, ttl: .seconds(10), waitingUpTo: .seconds(60)) { _ in
            let error = await #expect(throws: RedlockError.self) {
                try await writer.acquire(["a", "b"], ttl: .seconds(10), waitingUpTo: .zero)
            }
            #expect(error?.code == .heldByAnother)
        }
        try await writer.withLock(["a", "b"], ttl: .seconds(10), waitingUpTo: .seconds(60)) { _ in }
        await reader.shutdown()
        await writer.shutdown()
    }

    @Test("A multi-resource lock has one fencing token, repairs a deleted key, and releases all its keys")
    func repaired() async throws {
        let cluster = try await startCluster(nodes: 3)
        var configuration = Redlock.Configuration.forTest
        configuration.fencing = true
        let redlock = try Redlock(nodes: cluster.urls, configuration: configuration)
        let lease = try await redlock.acquire(
            ["a", "b"], ttl: .seconds(6), waitingUpTo: .seconds(60), autoRenew: true)
        try await eventually("all nodes have both") {
            cluster.nodes.allSatisfy { $0.command("EXISTS", "a", "b") == .integer(2) }
        }
        cluster.nodes[0].command("DEL", "b")
        try await eventually("the key is repaired") { cluster.nodes[0].command("EXISTS", "a", "b") == .integer(2) }
        let number = try #require(lease.fencingTokenIfAny)
        #expect(cluster.nodes.count { $0.command("GET", "{a}:fencing") == .string("\(number)") } >= 2)
        #expect(cluster.nodes.count { $0.command("GET", "{b}:fencing") == .string("\(number)") } >= 2)
        #expect(lease.isValid)
        await lease.release()
        await redlock.shutdown()
        #expect(!cluster.hasKey("a") && !cluster.hasKey("b"))
    }
}
