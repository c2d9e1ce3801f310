import Redlock
import RedlockAdmin
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// Changes of the list of nodes while clients run, in the steps of docs/operations/maintenance.md.
@Suite("A change of the list of nodes", .throttled(.servers))
struct NodeChangeTests {
    /// A number to which clients add 1 under the lock. If two clients do that at the same time, an addition is lost.
    private struct Sum: Sendable {
        private let number = Locked(0)

        var value: Int { number.withLock { $0 } }

        func add() async {
            let read = value
            await Task.yield()
            number.withLock { $0 = read + 1 }
        }
    }

    /// A process that adds again and again, until it ends.
    private struct Client: Sendable {
        let additions = Locked(0)
        private let isEnding = Locked(false)
        private let work: Task<Void, any Error>

        init(_ nodes: Redlock.NodeList, _ sum: Sum) throws {
            let redlock = try Redlock(nodes: nodes, configuration: .forTest)
            work = Task { [additions, isEnding] in
                while !isEnding.withLock({ $0 }) {
                    try await redlock.withLock("sum", ttl: .seconds(20), waitingUpTo: .seconds(300)) { _ in
                        await sum.add()
                        additions.withLock { $0 += 1 }
                    }
                }
                await redlock.shutdown()
            }
        }

        /// Ends the process in order. Returns how often it added.
        func end() async throws -> Int {
            isEnding.withLock { $0 = true }
            try await work.value
            return additions.withLock { $0 }
        }
    }

    @Test(
        "five nodes are replaced under load, one by one or all at once, and no increment is lost",
        .timeLimit(.minutes(10)), arguments: [1, 5])
    func replaceAll(_ atOnce: Int) async throws {
        let cluster = try await startCluster(nodes: 10)
        let sum = Sum()
        var total = 0
        var clients = try (0..<3).map { _ in try Client(Redlock.NodeList(Array(cluster.urls[0..<5])), sum) }

        /// Restarts one client after the other. Meanwhile the others work with the previous lists.
        func rollOut(_ nodes: Redlock.NodeList) async throws {
            for index in clients.indices {
                let additions = try await clients[index].end()
                total += additions
                clients[index] = try Client(nodes, sum)
                for client in clients {
                    let before = client.additions.withLock { $0 }
                    try await eventually("a client works") { client.additions.withLock { $0 } > before }
                }
            }
        }
        for first in stride(from: 0, to: 5, by: atOnce) {
            let old = cluster.urls[first..<first + 5]
            let new = cluster.urls[first + atOnce..<first + atOnce + 5]
            try await rollOut(Redlock.NodeList(Array(new), replacing: Array(old)))
            try await rollOut(Redlock.NodeList(Array(new)))
            for node in cluster.nodes[first..<first + atOnce] { node.kill() }
        }
        for client in clients {
            let additions = try await client.end()
            total += additions
        }
        #expect(sum.value == total)
        // Each client works between any two restarts.
        #expect(total >= 18)
    }

    @Test("a client with both node lists and a client with only the old or the new list exclude each other")
    func stages() async throws {
        let cluster = try await startCluster(nodes: 4)
        let (old, new) = (cluster.urls[0...1], cluster.urls[2...3])
        let early = try Redlock.forTest(Array(old))
        let middle = try Redlock(nodes: Redlock.NodeList(Array(new), replacing: Array(old)), configuration: .forTest)
        let late = try Redlock.forTest(Array(new))
        for (holder, other) in [(early, middle), (middle, early), (middle, late), (late, middle)] {
            let lease = try await holder.acquire("r", ttl: .seconds(60), waitingUpTo: .seconds(60))
            #expect(try await other.tryAcquire("r", ttl: .seconds(60)) == nil)
            #expect(try await middle.status(of: "r").state == .held)
            await lease.release()
            try await eventually("no key is left") { !cluster.hasKey("r") }
        }
        for redlock in [early, middle, late] { await redlock.shutdown() }
    }

}
