import Redlock
import RedlockAdmin
import RedlockCore
import RedlockPlatform
import RedlockRedis
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Wait queues and crowds on real servers", .throttled(.servers))
struct WaitQueueTests {
    /// Puts a writer into the queue that will never come. Times are in seconds.
    private func plant(_ cluster: LocalCluster, number: Int = 1, endingIn end: Int, length: Int) {
        let order = WaitQueue.Order(arrival: .seconds(Int64(number)))
        cluster.onAll(
            "ZADD", "r{r}:redlock-queue", "0", "\(order) \((time(nil) + end) * 1_000) \(length * 1_000) 0 x dead")
    }

    /// Gives the resource this many readers that never release it.
    private func plantReaders(_ count: Int, _ cluster: LocalCluster) {
        let script = """
            redis.call('set','r','redlock:readers','PX',600000) \
            for i=1,\(count) do redis.call('zadd','r{r}:redlock-holders',\((time(nil) + 600) * 1_000),string.format('r %040x',i)) end
            """
        cluster.onAll("EVAL", script, "0")
    }

    @Test("Dead waiters are skipped once their queue entries expire", .timeLimit(.minutes(1)))
    func dead() async throws {
        let cluster = try await startCluster(nodes: 3)
        for number in 1...3 { plant(cluster, number: number, endingIn: 2, length: 3) }
        let redlock = try Redlock.forTest(cluster.urls)
        try await redlock.withLock("r", .shared, waitingUpTo: .seconds(50)) { _ in }
        await redlock.shutdown()
    }

    @Test(
        "A queued writer blocks new readers, unless the node's clock has since been set back",
        arguments: [(3_600, true), (3, false)])
    func setBack(length: Int, counts: Bool) async throws {
        let cluster = try await startCluster(nodes: 1)
        plantReaders(1, cluster)
        plant(cluster, endingIn: 3_000, length: length)
        let redlock = try Redlock.forTest(cluster.urls)
        #expect(try await (redlock.tryAcquire("r", .shared, ttl: .seconds(10)) == nil) == counts)
        await redlock.shutdown()
    }

    /// No waiter retries by the clock, and none is passed over, so only a notification can give it the lock.
    @Test("A waiter that cannot reach one node keeps its turn", .timeLimit(.minutes(2)))
    func cutOff() async throws {
        let cluster = try await startCluster(nodes: 3)
        func client(_ urls: [String]) throws -> Redlock {
            try Redlock.observed(urls) { ($0.fallbackDelay, $0.nodeTimeout) = (.seconds(600), .seconds(30)) }.redlock
        }
        func waitForQueues(_ lengths: [Int64]) async throws {
            try await eventually("the queues are \(lengths)") {
                cluster.nodes.map { $0.command("ZCARD", "r{r}:redlock-queue") } == lengths.map { .integer(.init($0)) }
            }
        }
        let clients = try [cluster.urls, cluster.urls.prefix(2) + ["redis://127.0.0.1:1"], cluster.urls].map(client)
        let lease = try await clients[0].acquire("r", ttl: .seconds(60), waitingUpTo: .seconds(60))
        let order = Locked([Int]())
        var waiters: [Task<Void, any Error>] = []
        for (number, lengths) in [(1, [1, 1, 0]), (2, [2, 2, 1])] as [(Int, [Int64])] {
            waiters.append(
                Task {
                    try await clients[number].withLock("r", waitingUpTo: .seconds(600)) { _ in
                        order.withLock { $0.append(number) }
                    }
                })
            try await waitForQueues(lengths)
        }
        await lease.release()
        for waiter in waiters { try await waiter.value }
        #expect(order.withLock { $0 } == [1, 2])
        for client in clients { await client.shutdown() }
    }

    @Test("A reader passes other readers in the queue, up to the limit", arguments: [(0, true), (1, false)])
    func passing(beyondLimit: Int, isGranted: Bool) async throws {
        let cluster = try await startCluster(nodes: 1)
        let entry = "string.format('%016x \((time(nil) + 3_000) * 1_000) 3600000 200 r',i)"
        let count = Limits.passedWaiters + beyondLimit
        cluster.onAll("EVAL", "for i=1,\(count) do redis.call('zadd','r{r}:redlock-queue',0,\(entry)) end", "0")
        let redlock = try Redlock.forTest(cluster.urls)
        #expect(try await (redlock.tryAcquire("r", .shared, ttl: .seconds(10)) != nil) == isGranted)
        await redlock.shutdown()
    }

    @Test("A reader adds about as much to the AOF with 10,000 other readers as with one")
    func log() async throws {
        var sizes: [Int] = []
        for count in [1, 10_000] {
            let cluster = try await startCluster(nodes: 1)
            plantReaders(count, cluster)
            func size() throws -> Int {
                guard case .string(let info) = cluster.nodes[0].command("INFO", "persistence") else { return 0 }
                let line = try #require(
                    info.split(whereSeparator: \.isNewline).first { $0.hasPrefix("aof_current_size:") })
                return try #require(Int(line.drop { !$0.isNumber }))
            }
            let (redlock, before) = (try Redlock.forTest(cluster.urls), try size())
            try await redlock.withLock("r", .shared, waitingUpTo: .zero) { _ = try await $0.extend() }
            sizes.append(try size() - before)
            let status = try await redlock.status(of: "r")
            #expect(
                status.state == .held && status.holderCount == count
                    && status.holders.count == min(count, Limits.reportedHolders))
            #expect(try await redlock.breakLock("r", ownerID: String(repeating: "0", count: 39) + "1") == 1)
            await redlock.shutdown()
        }
        #expect(sizes[0] > 0 && sizes[1] * 10 <= sizes[0] * 13)
    }

    @Test("A reader beyond the limit is refused, with the reason")
    func tooManyReaders() async throws {
        let cluster = try await startCluster(nodes: 1)
        plantReaders(Limits.readers - 1, cluster)
        let redlock = try Redlock.forTest(cluster.urls)
        let last = try await redlock.acquire("r", .shared, ttl: .seconds(60), waitingUpTo: .zero)
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("r", .shared, ttl: .seconds(10), waitingUpTo: .zero)
        }
        #expect("\(error as Any)".contains("has 100000 readers, which is the limit"))
        try await last.extend()
        await last.release()
        await redlock.shutdown()
    }

    @Test("A full queue takes no more requests")
    func fullLine() async throws {
        let cluster = try await startCluster(nodes: 1)
        let entry = "string.format('%016x \((time(nil) + 3_000) * 1_000) 3600000 200 x',i)"
        cluster.onAll(
            "EVAL", "for i=1,\(Limits.waiters) do redis.call('zadd','r{r}:redlock-queue',0,\(entry)) end", "0")
        cluster.onAll("SET", "r", "other", "EX", "3600")
        let (redlock, events) = try Redlock.observed(cluster.urls)
        let waiter = Task { try await redlock.acquire("r", ttl: .seconds(10), waitingUpTo: .seconds(600)) }
        await events.wait { $0.kind == .queued && $0.position == Limits.waiters + 1 }
        #expect(cluster.nodes[0].command("ZCARD", "r{r}:redlock-queue") == .integer(.init(Limits.waiters)))
        #expect(try await redlock.status(of: "r").waiters.count == Limits.reportedWaiters)
        try await cluster.expect("$R status $LOOK r other", exits: 1, saying: " \(Limits.reportedWaiters)+ ")
        waiter.cancel()
        await redlock.shutdown()
    }

    @Test(
        "Readers and holders of permits keep their leases on nodes without free memory",
        arguments: [LockKind.shared, .permit(of: 3)])
    func fullMemory(kind: LockKind<Lease>) async throws {
        let cluster = try await startCluster(nodes: 1)
        let redlock = try Redlock.forTest(cluster.urls)
        let leases = [
            try await redlock.acquire("r", kind, ttl: .seconds(60), waitingUpTo: .zero),
            try await redlock.acquire("r", kind, ttl: .seconds(60), waitingUpTo: .zero),
        ]
        cluster.onAll("CONFIG", "SET", "maxmemory", "1")
        for lease in leases {
            try await lease.extend()
            await lease.release()
        }
        #expect(RedisNode(server: cluster.nodes[0]).keyCount == 0)
        await redlock.shutdown()
    }

    /// Slow: the standby renews its entries twice.
    @Test("A standby for 500 names renews them in batches, with three commands for each", .timeLimit(.minutes(2)))
    func standby() async throws {
        let cluster = try await startCluster(nodes: 1, persistence: .none)
        let node = cluster.nodes[0]
        node.command("EVAL", "for i=1,500 do redis.call('set','shard'..i,string.rep('a',40),'PX',600000) end", "0")
        func calls() -> [Substring: Int] {
            guard case .string(let info) = node.command("INFO", "commandstats") else { return [:] }
            let pairs = info.matches(of: /cmdstat_(\w+):calls=(\d+)/).map { ($0.1, Int($0.2) ?? 0) }
            return Dictionary(pairs, uniquingKeysWith: +)
        }
        let redlock = try Redlock.forTest(cluster.urls)
        let waiters = (1...500).map { number in
            Task { try await redlock.withLock("shard\(number)", waitingUpTo: .seconds(600)) { _ in } }
        }
        try await eventually("a whole round of renewals needs no attempt") {
            node.command("CONFIG", "RESETSTAT")
            try await eventually("1,000 entries are renewed") { calls()["zadd", default: 0] >= 1_000 }
            return calls()["set"] == nil
        }
        let counts = calls().filter { $0.key != "info" }
        let renewals = counts["zadd", default: 0]
        #expect(counts.values.reduce(0, +) < renewals * 4)
        #expect(counts["eval", default: 0] + counts["evalsha", default: 0] < renewals / 4)
        for waiter in waiters { waiter.cancel() }
        await redlock.shutdown()
    }

    @Test("A waiter subscribes again after a node has refused that for a while")
    func busyNode() async throws {
        let cluster = try await startCluster(nodes: 1)
        let node = cluster.nodes[0]
        let redlock = try Redlock.forTest(cluster.urls)
        node.command("SET", "r", "other", "PX", "600000")
        let waiter = Task { try await redlock.acquire("r", waitingUpTo: .seconds(600)) }
        try await eventually("it listens") { node.subscribers(to: "r") == 1 }
        // Only newer servers refuse it.
        cluster.onAll("CONFIG", "SET", "maxmemory", "1")
        node.command("CLIENT", "KILL", "TYPE", "pubsub")
        try await eventually("it has asked again") {
            "\(node.command("INFO", "all") as Any)".contains(/cmdstat_subscribe:calls=2|errorstat_OOM/)
        }
        cluster.onAll("CONFIG", "SET", "maxmemory", "0")
        try await eventually("it listens again") { node.subscribers(to: "r") == 1 }
        node.command("DEL", "r")
        try await waiter.value.release()
        await redlock.shutdown()
    }

    @Test("A release by ticket, and a break, keep the lock for the head of the queue", arguments: [false, true])
    func byOthers(isBroken: Bool) async throws {
        let cluster = try await startCluster(nodes: 1)
        let redlock = try Redlock.forTest(cluster.urls)
        let lease = try await redlock.acquire("r", ttl: .seconds(60), waitingUpTo: .zero)
        let ticket = try await lease.detach()
        cluster.onAll(
            "ZADD", "r{r}:redlock-queue", "0",
            "\(WaitQueue.Order(arrival: .seconds(1))) \((time(nil) + 600) * 1_000) 700000 60000 x"
        )
        if isBroken {
            _ = try await redlock.breakLock("r", ownerID: lease.id)
        } else {
            _ = try await redlock.release(ticket)
        }
        #expect(try await redlock.status(of: "r").state == .reserved)
        await redlock.shutdown()
    }

    @Test("A reader does not delete a lock whose name collides with the key of its holder set")
    func collision() async throws {
        let cluster = try await startCluster(nodes: 1)
        let redlock = try Redlock.forTest(cluster.urls)
        try await redlock.withLock("r{r}:redlock-holders", waitingUpTo: .zero) { lease in
            await #expect(throws: RedlockError.self) {
                try await redlock.acquire("r", .shared, ttl: .seconds(10), waitingUpTo: .zero)
            }
            _ = try await lease.extend()
        }
        await redlock.shutdown()
    }

    @Test("A free lock that is kept for a waiter is not called held")
    func reserved() async throws {
        let cluster = try await startCluster(nodes: 1)
        let redlock = try Redlock.forTest(cluster.urls)
        try await redlock.withLock("r", waitingUpTo: .zero) { _ in plant(cluster, endingIn: 3_000, length: 3_600) }
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("r", ttl: .seconds(10), waitingUpTo: .zero)
        }
        #expect(error?.message.contains("is reserved") == true)
        await redlock.shutdown()
    }

    @Test("Of processes that ask at the same moment and do not wait, one gets the lock")
    func splitVotes() async throws {
        let cluster = try await startCluster(nodes: 3)
        // Each client writes to another node first.
        let clients = try (0..<3).map { try Redlock.forTest(Array(cluster.urls[$0...] + cluster.urls[..<$0])) }
        for round in 1...100 {
            let tries = clients.map { client in Task { try await client.tryAcquire("r\(round)", ttl: .seconds(60)) } }
            var leases: [Lease] = []
            for attempt in tries { if let lease = try await attempt.value { leases.append(lease) } }
            #expect(leases.count == 1)
            for lease in leases { await lease.release() }
        }
        for client in clients { await client.shutdown() }
    }

    @Test("The resources r and {r} have separate sets of readers")
    func braces() async throws {
        let cluster = try await startCluster(nodes: 1)
        let redlock = try Redlock.forTest(cluster.urls)
        try await redlock.withLock("r", .shared, waitingUpTo: .zero) { lease in
            try await redlock.withLock("{r}", .shared, waitingUpTo: .zero) { _ in }
            try await lease.extend()
        }
        await redlock.shutdown()
    }
}
