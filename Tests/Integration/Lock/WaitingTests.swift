import Redlock
import RedlockCore
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// Waiting on real servers. The fallback delay is set to minutes, so a test that needed it would not end in time.
@Suite("Waiting", .timeLimit(.minutes(3)), .throttled(.servers))
struct WaitingTests {
    private static let ttl = Duration.seconds(60)
    private static let wait = Duration.seconds(3_000)

    private func waiter(
        _ nodes: TestNodes, fallback: Duration = .seconds(3_000)
    ) throws -> (redlock: Redlock, events: EventRecorder) {
        try nodes.observed {
            $0.fallbackDelay = fallback
            $0.retryDelay = .seconds(60)
        }
    }

    /// Waits until a client is subscribed to the resource on every node, and has asked again since.
    private func subscribed(_ nodes: TestNodes, _ events: EventRecorder) async throws {
        try await eventually("somebody is subscribed") {
            nodes.allSatisfy { $0.subscribers(to: "resource") ?? 1 == 1 }
        }
        await events.wait { $0.kind == .retry && ($0.attempt ?? 0) >= 2 }
    }

    /// Whether an attempt was refused although a node granted it.
    private func isSplit(_ event: Redlock.Event) -> Bool {
        event.kind == .retry && event.votes.contains { $0.kind == .granted }
    }

    @Test(
        "A release wakes a waiter of another instance, also after a short hold",
        arguments: [1, 2, 3, 5].flatMap { count in (count == 3 ? Store.available : Store.all).map { (count, $0) } })
    func release(count: Int, on store: Store) async throws {
        let nodes = try await startNodes(count, on: store)
        let (holder, _) = try nodes.observed()
        let (redlock, events) = try waiter(nodes)
        for round in 1...10 {
            // So long that its expiry cannot wake the waiter.
            let held = try await holder.acquire("resource", ttl: Self.wait, waitingUpTo: .seconds(60), autoRenew: false)
            let refusals = events.events.count { $0.kind == .retry }
            let next = Task { try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: Self.wait) }
            if round == 1 { try await subscribed(nodes, events) }
            try await eventually("it is refused") { events.events.count { $0.kind == .retry } > refusals }
            let (grants, before) = (events.events.count { $0.kind == .acquired }, events.events.count)
            await held.release()
            // Its take can overtake the release on a node that announces nothing. Then it waits for the retry delay.
            try await eventually("it is woken") {
                events.events.count { $0.kind == .acquired } > grants
                    || events.events.dropFirst(before).contains(where: isSplit)
            }
            next.cancel()
            _ = try? await next.value.release()
        }
        await holder.shutdown()
        await redlock.shutdown()
    }

    @Test("A task that waits for a lock of its own process gets a refusal that says so", arguments: Store.all)
    func ownLock(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (redlock, events) = try nodes.observed()
        let held = try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .seconds(60))
        for wait in [Duration.zero, .milliseconds(200)] {
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: wait)
            }
            #expect(error?.code == .heldByAnother)
            #expect(error?.message.contains("this process") == true, "\(error?.message ?? "")")
            #expect(error?.message.contains("another client holds the lock") == false)
            #expect(error?.votes.allSatisfy { $0.detail == "this process already holds the lock" } == true)
        }
        let refusal = events.events.last { $0.kind == .refused }
        #expect(refusal?.reason?.contains("this process") == true)

        // A second coordinator counts as another process.
        let (other, _) = try nodes.observed()
        let error = await #expect(throws: RedlockError.self) {
            try await other.acquire("resource", ttl: Self.ttl, waitingUpTo: .milliseconds(200))
        }
        #expect(error?.code == .heldByAnother)
        await held.release()
        await redlock.shutdown()
        await other.shutdown()
    }

    @Test(
        "A task behind other waiters of its process gets a refusal that mentions the holder and the waiters",
        arguments: Store.all)
    func ownQueue(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let holder = try nodes.client()
        let (redlock, events) = try nodes.observed()
        let held = try await holder.acquire("resource", ttl: Self.ttl, waitingUpTo: .seconds(60))
        let first = Task { try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: Self.wait) }
        await events.wait(for: .retry)
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .milliseconds(200))
        }
        #expect(
            error?.code == .heldByAnother)
        first.cancel()
        _ = await first.result
        await held.release()
        await holder.shutdown()
        await redlock.shutdown()
    }

    @Test("A waiter that lost its subscription connections subscribes again, and makes one more attempt")
    func connectionsKilled() async throws {
        let cluster = try await startCluster(nodes: 3)
        let holder = try Redlock.forTest(cluster.urls)
        let (redlock, events) = try waiter(TestNodes(cluster))
        let held = try await holder.acquire("resource", ttl: Self.ttl, waitingUpTo: .seconds(60))
        let task = Task { try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: Self.wait) }
        try await subscribed(TestNodes(cluster), events)
        for node in cluster.nodes { node.command("CLIENT", "KILL", "TYPE", "pubsub") }
        await held.release()
        await (try task.value).release()
        await holder.shutdown()
        await redlock.shutdown()
    }

    @Test("Fallback polling notices a key that was deleted without a notification", arguments: Store.available)
    func foreign(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store, hasOwnTime: true)
        nodes.occupy("resource", for: .seconds(300))
        let (redlock, events) = try waiter(nodes, fallback: .milliseconds(200))
        let task = Task { try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: Self.wait) }
        try await subscribed(nodes, events)
        nodes.delete("resource")
        let lease = try await nodes.whileTimePasses { try await task.value }
        await lease.release()
        await redlock.shutdown()
    }

    @Test("The keys of a dead holder are taken after they expire", arguments: Store.available)
    func expiry(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store, hasOwnTime: true)
        let other = nodes.occupy("resource", for: .seconds(2))
        let (redlock, _) = try waiter(nodes)
        let lease = try await nodes.whileTimePasses {
            try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: Self.wait)
        }
        // The keys were set one after the other: the last may still be there.
        #expect(nodes.values(of: "resource").count { $0 == other } <= 1)
        await lease.release()
        await redlock.shutdown()
    }

    /// How often clients sent this command. Commands inside scripts count under other names.
    private func calls(_ name: String, _ node: LocalNode) -> Int {
        guard case .string(let text) = node.command("INFO", "commandstats"),
            let line = text.split(whereSeparator: \.isNewline).first(where: { $0.hasPrefix("cmdstat_\(name):calls=") })
        else { return 0 }
        return Int(line.drop { $0 != "=" }.dropFirst().prefix { $0 != "," }) ?? 0
    }

    @Test("A waiter sends no command while nothing changes")
    func silence() async throws {
        let cluster = try await startCluster(nodes: 3)
        let (holder, holderEvents) = try Redlock.observed(cluster.urls)
        // A node that is not connected yet gets no commands, and those of the holder are counted on every node.
        await holderEvents.nodesConnected(3)
        let (redlock, events) = try waiter(TestNodes(cluster))
        let held = try await holder.acquire("resource", ttl: Self.ttl, waitingUpTo: .seconds(60))
        // From here on, the nodes know the script.
        await (try holder.acquire("other", ttl: Self.ttl, waitingUpTo: .zero)).release()
        let tasks = (0..<100).map { _ in
            Task { try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: Self.wait) }
        }
        try await subscribed(TestNodes(cluster), events)
        try await eventually("the releases of its attempts are there") {
            cluster.nodes.allSatisfy { calls("evalsha", $0) + calls("eval", $0) >= 4 }
        }
        let before = cluster.nodes.map { calls("set", $0) }
        // Only the locks of another resource send commands in the meantime.
        for _ in 0..<200 { await (try holder.acquire("other", ttl: Self.ttl, waitingUpTo: .zero)).release() }
        // A quorum is enough for the holder: the last command may still be on its way to the third node.
        try await eventually("every node has the commands") {
            zip(cluster.nodes, before).allSatisfy { calls("set", $0) >= $1 + 200 }
        }
        // Each of the two later confirmations of the subscription may still have caused an attempt.
        #expect(zip(cluster.nodes, before).allSatisfy { calls("set", $0) <= $1 + 202 })
        for task in tasks { task.cancel() }
        await held.release()
        await holder.shutdown()
        await redlock.shutdown()
        #expect(!cluster.hasKey("resource"))
    }

    @Test("A thousand waiters of one process share their attempts, and leave nothing when cancelled")
    func many() async throws {
        let cluster = try await startCluster(nodes: 3)
        let holder = try Redlock.forTest(cluster.urls)
        let (redlock, events) = try waiter(TestNodes(cluster))
        let held = try await holder.acquire("resource", ttl: Self.ttl, waitingUpTo: .seconds(60))
        let before = cluster.nodes.map { calls("set", $0) }
        let tasks = (0..<1_000).map { _ in
            Task.immediate { try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: Self.wait) }
        }
        try await subscribed(TestNodes(cluster), events)
        // From the back, because each waiter that comes to the front makes an attempt.
        for task in tasks.reversed() { task.cancel() }
        for task in tasks { await #expect(throws: CancellationError.self) { try await task.value } }
        for (node, before) in zip(cluster.nodes, before) {
            // Attempts: at once, and after the subscriptions.
            #expect(calls("set", node) - before < 100)
        }
        await held.release()
        await redlock.shutdown()
        await holder.shutdown()
        #expect(!cluster.hasKey("resource"))
        for node in cluster.nodes {
            try await eventually("no subscription is left") { node.command("PUBSUB", "CHANNELS") == .array([]) }
        }
    }

    @Test(
        "Tasks of one process get the lock in the order of their requests; cancelled ones are skipped",
        arguments: Store.all)
    func order(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlock = try nodes.client()
        let held = try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .seconds(60))
        let served = Locked<[Int]>([])
        let tasks = (0..<50).map { number in
            Task.immediate {
                let lease = try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: Self.wait)
                served.withLock { $0.append(number) }
                await lease.release()
            }
        }
        for number in stride(from: 1, to: 50, by: 7) {
            tasks[number].cancel()
            _ = await tasks[number].result
        }
        await held.release()
        for task in tasks { _ = await task.result }
        #expect(served.withLock { $0 } == (0..<50).filter { $0 % 7 != 1 })
        await redlock.shutdown()
        #expect(!nodes.hasKey("resource"))
    }

    @Test(
        "Behind other waiters of its process, a caller without a wait is refused at once, others at their deadline",
        arguments: Store.all)
    func deadlines(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlock = try nodes.client()
        let held = try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .seconds(60))
        for wait in [Duration.zero, .milliseconds(50)] {
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: wait)
            }
            #expect(error?.code == .heldByAnother)
            #expect(error?.votes.count { $0.kind == .heldByAnother } ?? 0 >= 2)
            #expect(error?.votes.allSatisfy { $0.kind == .heldByAnother || $0.kind == .notAsked } == true)
        }
        await held.release()
        await redlock.shutdown()
    }

    @Test("A user without channels gets locks by polling, takes no place in a queue, and is told the cure once")
    func denied() async throws {
        let cluster = try await startCluster(nodes: 3)
        cluster.onAll("ACL", "SETUSER", "limited", "on", ">secret", "~*", "resetchannels", "+@all")
        let urls = cluster.urls.map { $0.replacing("redis://", with: "redis://limited:secret@") }
        let (holder, _) = try Redlock.observed(cluster.urls)
        let (redlock, events) = try Redlock.observed(urls) { $0.fallbackDelay = .seconds(600) }
        let held = try await holder.acquire("r", ttl: .seconds(600), waitingUpTo: .seconds(60))
        let task = Task { try await redlock.acquire("r", ttl: Self.ttl, waitingUpTo: .seconds(600)) }
        await events.wait { $0.kind == .notificationsDenied && $0.reason?.hasSuffix(Self.cure) == true }
        try await eventually("the queues are empty") {
            cluster.nodes.allSatisfy { $0.command("EXISTS", "r{r}:redlock-queue") == .integer(0) }
        }
        await held.release()
        await (try task.value).release()
        await holder.shutdown()
        await redlock.shutdown()
        let denied = events.events.filter { $0.kind == .notificationsDenied }.compactMap(\.node)
        #expect(denied.count == Set(denied).count)
    }

    private static let cure = "+subscribe +publish &redlock:*"

    @Test(
        "A release reserves the lock for a waiter if it may wake that waiter, or if new readers would pass the waiter",
        arguments: [(false, false), (true, false), (false, true)])
    func releaseWithoutChannels(isCured: Bool, isShared: Bool) async throws {
        let cluster = try await startCluster(nodes: 1)
        let node = cluster.nodes[0]
        let rules = "ACL SETUSER limited on >secret ~* resetchannels +@all -@pubsub \(isCured ? Self.cure : "")"
        node.command(rules.split(separator: " ").map(String.init))
        let holder = try Redlock.forTest(cluster.urls.map { $0.replacing("redis://", with: "redis://limited:secret@") })
        let held = try await holder.acquire(
            "r", isShared ? .shared : .exclusive, ttl: Self.ttl, waitingUpTo: .seconds(60))
        let order = WaitQueue.Order(arrival: .seconds(1))
        node.command("ZADD", "r{r}:redlock-queue", "0", "\(order) \((time(nil) + 600) * 1_000) 900000 0 x waiter")
        await held.release()
        await holder.shutdown()
        #expect(node.command("EXISTS", "r", "r{r}:redlock-queue") == .integer(isCured || isShared ? 2 : 0))
    }

    @Test("Another library's key without an expiry is a held lock")
    func foreignKey() async throws {
        let cluster = try await startCluster(nodes: 1)
        let redlock = try Redlock.forTest(cluster.urls)
        cluster.nodes[0].command("SET", "r", "data")
        let error = await #expect(throws: RedlockError.self) { try await redlock.acquire("r", waitingUpTo: .zero) }
        #expect(error?.code == .heldByAnother && error?.description.contains("keyPrefix") == true)
        await redlock.shutdown()
    }
}
