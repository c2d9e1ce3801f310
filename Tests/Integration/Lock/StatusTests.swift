import FoundationEssentials
import Redlock
import RedlockAdmin
import RedlockHost
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// `redlock.status(of:)` and `redlock status`.
@Suite("Who holds a lock", .throttled(.servers))
struct StatusTests {
    @Test(
        "status shows a held lock's holder, remaining time and fencing token on every node", arguments: Store.available)
    func held(on store: Store) async throws {
        let nodes = try await startNodes(5, on: store)
        let (holder, connections) = try nodes.observed {
            $0.holder = .process(adding: "nightly")
            $0.fencing = true
        }
        await connections.nodesConnected(5)
        let (waiter, events) = try nodes.observed { $0.fallbackDelay = .seconds(3_600) }
        let lease = try await holder.acquire("r", ttl: .seconds(30), waitingUpTo: .seconds(10))
        try await nodes.waitUntilAllHave("r")
        let waiting = Task { try await waiter.acquire("r", ttl: .seconds(30), waitingUpTo: .seconds(600)) }
        await events.wait(for: .retry)

        let status = try await waiter.status(of: "r")
        #expect(status.state == .held)
        #expect(status.owner?.name.hasSuffix(" nightly") == true)
        #expect(status.owner?.id.count == 40)
        #expect(status.keys == 5)
        #expect(status.answers == 5)
        #expect(status.fencingToken == lease.fencingTokenIfAny)
        let remaining = try #require(status.remaining)
        #expect(remaining > .seconds(5) && remaining <= .seconds(31))
        #expect(status.nodes.map(\.node) == nodes.map(\.name))
        #expect(status.description.hasPrefix("'r' is held by "))

        await lease.release()
        await (try await waiting.value).release()
        try await nodes.waitUntilNoneHas("r")
        #expect(try await waiter.status(of: "r").state == .free)
        await holder.shutdown()
        await waiter.shutdown()
    }

    @Test("status shows the kind and the holders of shared locks and semaphores", arguments: Store.all)
    func kinds(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (one, other) = (try nodes.client(), try nodes.client())
        func read(_ redlock: Redlock) async throws -> Lease {
            let deadline = redlock.deadline(after: .seconds(60))
            return try await redlock.acquire("r", .shared, ttl: .seconds(60), until: deadline, renewal: .off)
        }
        let (first, second) = (try await read(one), try await read(other))
        try await eventually("both are known") { try await one.status(of: "r").holders.count == 2 }
        let status = try await one.status(of: "r")
        #expect(status.state == .held && status.kind == .shared && status.permits == nil)
        #expect(Set(status.holders.map { String($0.id.prefix(12)) }) == [first.id, second.id])
        #expect(status.description.hasPrefix("'r' is held by 2 readers: "), "\(status)")
        #expect(try await one.breakLock("r", ownerID: first.id) >= 2)
        try await eventually("one is left") {
            try await one.status(of: "r").holders.map { String($0.id.prefix(12)) } == [second.id]
        }
        await first.release()
        await second.release()
        try await one.withLock("p", .permit(of: 10), ttl: .seconds(30), waitingUpTo: .seconds(60)) { lease in
            let status = try await one.status(of: "p")
            #expect(status.kind == .semaphore && status.permits == 10)
            #expect(status.holders.map { String($0.id.prefix(12)) } == [lease.id])
            #expect(
                status.description.hasPrefix("'p' is held by ")
                    && status.description.contains("(1 of 10 permits taken)"))
        }
        await one.shutdown()
        await other.shutdown()
    }

    @Test("statuses(of:) reports many locks in one call, including those of other libraries")
    func many() async throws {
        let cluster = try await startCluster(nodes: 3)
        let redlock = try Redlock.forTest(cluster.urls)
        for node in cluster.nodes { node.command("SET", "foreign", "somebody", "PX", "60000") }
        cluster.nodes[0].command("SET", "leftover", "somebody", "PX", "60000")
        for (index, node) in cluster.nodes.enumerated() { node.command("SET", "split", "\(index)", "PX", "60000") }
        for node in cluster.nodes { node.command("SET", "stuck", "somebody") }
        let statuses = try await redlock.statuses(of: ["foreign", "leftover", "split", "stuck", "free"])
        #expect(statuses.map(\.state) == [.held, .leftover, .split, .held, .free])
        #expect(statuses[0].owner?.isForeign == true)
        #expect(statuses[0].owner?.id == "somebody")
        #expect(statuses[3].remaining == nil)
        #expect(statuses[3].description.contains("no expiry"))
        #expect(try await redlock.statuses(of: []).isEmpty)
        let error = await #expect(throws: RedlockError.self) { try await redlock.status(of: "") }
        #expect(error?.code == .invalidArgument)
        await redlock.shutdown()
    }

    @Test("status names the nodes that do not answer, and is unclear if too few answer", arguments: Store.available)
    func silence(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (redlock, events) = try nodes.observed { $0.nodeTimeout = .seconds(2) }
        await events.nodesConnected(3)
        nodes[0].kill()
        await events.wait(for: .nodeDisconnected)
        let one = try await redlock.status(of: "r")
        #expect(one.state == .free)
        #expect(one.nodes[0].failure?.kind == .unreachable)
        nodes[1].pause()
        let two = try await redlock.status(of: "r")
        #expect(two.state == .unclear)
        #expect(two.nodes[1].failure?.kind == .timedOut)
        nodes[1].resume()
        await redlock.shutdown()
    }

    @Test("status needs only read permissions, and writes nothing")
    func permissions() async throws {
        let cluster = try await startCluster(nodes: 1)
        let node = cluster.nodes[0]
        node.command("SET", "lock:r", "somebody", "PX", "60000")
        #expect(
            node.command("ACL", "SETUSER", "looker", "on", ">p", "~lock:*", "~{lock:*", "&*", "+get", "+pttl", "+ping")
                == .status("OK"))
        node.command("CONFIG", "RESETSTAT")
        let url = "redis://looker:p@127.0.0.1:\(node.port)"
        try await cluster.expect("$R status $LOOK --node \(url) lock:r")
        // Unlike that command, a `Redlock` can also acquire locks, so it rejects a node whose restarts it cannot
        // detect.
        node.command("ACL", "SETUSER", "looker", "+info")
        let redlock = try Redlock.forTest([url])
        let status = try await redlock.status(of: "lock:r")
        #expect(status.state == .held)
        #expect(status.waiters.isEmpty)
        await redlock.shutdown()
        guard case .string(let commands) = node.command("INFO", "commandstats") else {
            Issue.record("the server does not answer INFO")
            return
        }
        for command in ["set", "eval", "evalsha", "del", "pexpire", "publish"] {
            #expect(
                !commands.contains("cmdstat_\(command):") || commands.contains("cmdstat_\(command):calls=0,"),
                "\(command)")
        }
        // Without that permission, the node says so.
        node.command("ACL", "SETUSER", "looker", "-get")
        let blind = try Redlock.forTest([url])
        let failure = try await blind.status(of: "lock:r").nodes[0].failure
        #expect(failure?.kind == .errorReply)
        #expect(failure?.detail?.contains("NOPERM") == true)
        await blind.shutdown()
    }
}
