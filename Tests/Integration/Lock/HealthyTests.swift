import Redlock
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Five healthy nodes", .throttled(.servers))
struct HealthyTests {
    @Test("An acquire is one SET on every node, with one owner ID and the requested TTL")
    func oneRoundTrip() async throws {
        let cluster = try await startCluster()
        let (redlock, events) = try Redlock.observed(cluster.urls)
        await events.nodesConnected(5)
        for node in cluster.nodes { node.command("CONFIG", "RESETSTAT") }

        let lease = try await redlock.acquire("invoice:42", ttl: .seconds(30), waitingUpTo: .zero)
        // The late votes of the broadcast: all five keys are there when all five have answered.
        try await eventually("a key on every node") { !cluster.values(of: "invoice:42").contains(nil) }
        let values = cluster.values(of: "invoice:42")
        #expect(Set(values).count == 1)
        #expect(values[0]?.prefix { $0.isHexDigit }.count == 40)
        for node in cluster.nodes {
            guard case .integer(let left) = node.command("PTTL", "invoice:42") else {
                Issue.record("no PTTL")
                continue
            }
            #expect((1...30_000).contains(left))
            #expect(left > 20_000)
            guard case .string(let statistics) = node.command("INFO", "commandstats") else { continue }
            #expect(statistics.contains("cmdstat_set:calls=1,"))
            #expect(!statistics.contains("eval"))
        }
        #expect(lease.isValid)
        // 30 s minus 1 % and 2 ms, and minus the time since then.
        #expect(lease.remaining <= .milliseconds(29_698))
        await lease.release()
        #expect(!lease.isValid)
        #expect(lease.remaining == .zero)
        await redlock.shutdown()
        #expect(!cluster.hasKey("invoice:42"))
    }

    @Test("A second holder is refused, and gets the lock after the release", arguments: Store.available)
    func exclusion(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let anna = try nodes.client()
        let bert = try nodes.client()
        let lease = try await anna.acquire("report", ttl: .seconds(30), waitingUpTo: .zero)
        let error = await #expect(throws: RedlockError.self) {
            try await bert.acquire("report", ttl: .seconds(30), waitingUpTo: .zero)
        }
        #expect(error?.code == .heldByAnother)
        #expect(error?.votes.count { $0.kind == .heldByAnother } ?? 0 >= 2)
        await lease.release()
        let second = try await bert.acquire("report", ttl: .seconds(30), waitingUpTo: .seconds(30))
        await second.release()
        await anna.shutdown()
        await bert.shutdown()
    }

    @Test("A request with three attempts makes three attempts, however long it may wait", arguments: Store.all)
    func maximumAttempts(on store: Store) async throws {
        let nodes = try await startNodes(1, on: store)
        nodes[0].occupy("report", for: .seconds(300))
        let (redlock, events) = try nodes.observed {
            $0.maximumAttempts = 3
            $0.retryDelay = .milliseconds(1)
        }
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("report", ttl: .seconds(30), waitingUpTo: .seconds(600))
        }
        #expect(error?.code == .heldByAnother)
        #expect(events.events.count { $0.kind == .attempt } == 3)
        await redlock.shutdown()
    }

    @Test("This library and a plain SET NX PX client exclude each other")
    func foreignClient() async throws {
        let cluster = try await startCluster(nodes: 3)
        let redlock = try Redlock.forTest(cluster.urls)

        let lease = try await redlock.acquire("shared", ttl: .seconds(30), waitingUpTo: .zero)
        try await eventually("all keys") { !cluster.values(of: "shared").contains(nil) }
        for node in cluster.nodes { #expect(node.command("SET", "shared", "foreign", "NX", "PX", "30000") == .null) }
        await lease.release()
        try await eventually("all released") { !cluster.hasKey("shared") }

        for node in cluster.nodes {
            #expect(node.command("SET", "shared", "foreign", "NX", "PX", "30000") == .status("OK"))
        }
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("shared", ttl: .seconds(30), waitingUpTo: .zero)
        }
        #expect(error?.code == .heldByAnother)
        await redlock.shutdown()
        #expect(cluster.values(of: "shared") == ["foreign", "foreign", "foreign"])
    }

    @Test(
        "withLock returns the body's result, extends the lease while the body runs, and leaves no key",
        arguments: Store.all)
    func withLock(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store, hasOwnTime: true)
        let (redlock, events) = try nodes.observed()
        let value = try await redlock.withLock("job", ttl: .seconds(6), waitingUpTo: .zero) { lease in
            let first = lease.validUntil
            await nodes.passTime(until: events) { $0.kind == .renewed }
            try await eventually("the end has moved") { lease.validUntil > first }
            return 42
        }
        #expect(value == 42)
        await redlock.shutdown()
        #expect(!nodes.hasKey("job"))
    }

    @Test("An error of the body is thrown unchanged, and the lock is released", arguments: Store.all)
    func bodyThrows(on store: Store) async throws {
        struct Mishap: Error {}
        let nodes = try await startNodes(3, on: store)
        let redlock = try nodes.client()
        await #expect(throws: Mishap.self) {
            try await redlock.withLock("job", ttl: .seconds(30), waitingUpTo: .zero) { _ in throw Mishap() }
        }
        await redlock.shutdown()
        #expect(!nodes.hasKey("job"))
    }

    @Test(
        "A manual extension moves the end of validity and the expiry on the nodes; a shorter one shortens nothing",
        arguments: Store.all)
    func extendByHand(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlock = try nodes.client()
        let lease = try await redlock.acquire("report", ttl: .seconds(25), waitingUpTo: .zero)
        let first = lease.validUntil
        let again = try await lease.extend()
        #expect(again > first, "by the ttl that it was acquired with")
        let second = try await lease.extend(ttl: .seconds(60))
        #expect(second == lease.validUntil)
        #expect(second - first > .seconds(3), "up to the 30 s that the quarantine covers")
        try await eventually("all nodes extended") {
            nodes.allSatisfy { $0.lifetime(of: "report") > .seconds(30) }
        }
        try await lease.extend(ttl: .seconds(1))
        #expect(lease.validUntil == second)
        await lease.release()
        let error = await #expect(throws: RedlockError.self) { try await lease.extend() }
        #expect(error?.code == .released)
        await redlock.shutdown()
    }

    @Test("A coordinator without references lets its leases expire, and closes its connections")
    func letGoCoordinator() async throws {
        let cluster = try await startCluster(nodes: 3)
        do {
            let redlock = try Redlock.forTest(cluster.urls)
            _ = try await redlock.acquire("report", ttl: .seconds(3), waitingUpTo: .seconds(60))
        }
        try await eventually("expired and closed") {
            !cluster.hasKey("report")
                && cluster.nodes.allSatisfy { node in
                    guard case .string(let clients) = node.command("CLIENT", "LIST") else { return false }
                    return clients.split(separator: "\n").count == 1
                }
        }
    }

    @Test("Shutdown refuses waiters, tells holders to stop, and waits for their releases", arguments: Store.available)
    func shutdown(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (redlock, events) = try nodes.observed()
        let other = try nodes.client()
        let taken = try await other.acquire("taken", ttl: .seconds(60), waitingUpTo: .zero)
        let lease = try await redlock.acquire("report", ttl: .seconds(60), waitingUpTo: .zero, autoRenew: true)
        let waiter = Task {
            try await redlock.acquire("taken", ttl: .seconds(60), waitingUpTo: .seconds(600))
        }
        await events.wait(for: .retry)
        async let isShutDown: Void = redlock.shutdown()
        await lease.waitForLoss()
        // The holder may still be working, so the keys stay until the release.
        #expect(nodes.hasKey("report"))
        await lease.release()
        await isShutDown
        #expect(await #expect(throws: RedlockError.self) { try await waiter.value }?.code == .shutDown)
        #expect(lease.loss?.code == .shutDown)
        #expect(!lease.isValid)
        #expect(!nodes.hasKey("report"))
        await lease.release()
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("report", ttl: .seconds(60), waitingUpTo: .zero)
        }
        #expect(error?.code == .shutDown)
        await redlock.shutdown()
        await taken.release()
        await other.shutdown()
    }

    @Test(
        "Names may have any bytes, and the prefix comes first",
        arguments: [
            Resource(bytes: [0, 0xff, 0x0d, 0x0a, 0x20]), "with spaces and *$\r\n",
            Resource(String(repeating: "x", count: 1_020)),
        ], Store.available)
    func names(_ resource: Resource, on store: Store) async throws {
        let nodes = try await startNodes(1, on: store)
        try await initialize(nodes.urls, keyPrefix: "pre:")
        let (redlock, _) = try nodes.observed { $0.keyPrefix = "pre:" }
        let lease = try await redlock.acquire(resource, ttl: .seconds(30), waitingUpTo: .zero)
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire(resource, ttl: .seconds(30), waitingUpTo: .zero)
        }
        #expect(error?.code == .heldByAnother)
        #expect(nodes[0].keyCount == 1)
        await lease.release()
        #expect(nodes[0].keyCount == 0)
        await redlock.shutdown()
    }

    @Test("A hundred tasks hold and release a thousand locks, and no two share a resource", arguments: Store.available)
    func many(on store: Store) async throws {
        let nodes = try await startNodes(on: store)
        // No attempt may outlast the quarantine, and this load can take over 3 s on a busy machine.
        let (redlock, _) = try nodes.observed { $0.quarantine = .endless }
        try await withThrowingTaskGroup { group in
            for task in 0..<100 {
                group.addTask {
                    for turn in 0..<10 {
                        let lease = try await redlock.acquire(
                            "task:\(task):\(turn)", ttl: .seconds(30), waitingUpTo: .zero)
                        #expect(lease.isValid)
                        await lease.release()
                    }
                }
            }
            try await group.waitForAll()
        }
        await redlock.shutdown()
        guard store != .redis, store != .memory else {
            for node in nodes { #expect(node.keyCount == 0) }
            return
        }
        // A SQL server or an etcd that is busy at the shutdown keeps the last keys until their TTL is over.
        try await eventually("no key is left") { nodes.allSatisfy { $0.keyCount == 0 } }
    }
}

extension Result where Failure == RedlockError {
    init(_ body: () async throws(RedlockError) -> Success) async {
        do throws(RedlockError) {
            self = .success(try await body())
        } catch {
            self = .failure(error)
        }
    }
}
