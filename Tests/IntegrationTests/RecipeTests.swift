import LocalCluster
import Platform
import Redlock
import TestSupport
import Testing

/// Runs the recipes of docs/recipes.md, unchanged, on real servers.
@Suite("Recipes")
struct RecipeTests {
    /// Records who is inside, and whether there were ever two.
    private final class Room: Sendable {
        private let state = Locked((inside: [String](), visits: [String](), wasCrowded: false))

        var inside: [String] { state.withLock { $0.inside } }
        var visits: [String] { state.withLock { $0.visits } }
        var wasCrowded: Bool { state.withLock { $0.wasCrowded } }

        func enter(_ name: String) {
            state.withLock { state in
                state.inside.append(name)
                state.visits.append(name)
                if state.inside.count > 1 { state.wasCrowded = true }
            }
        }

        func leave(_ name: String) { state.withLock { $0.inside.removeAll { $0 == name } } }
    }

    private func redlocks(_ count: Int, _ nodes: TestNodes) throws -> [Redlock] {
        try (0..<count).map { _ in try nodes.patient() }
    }

    private func shutDown(_ redlocks: [Redlock]) async {
        for redlock in redlocks { await redlock.shutdown() }
    }

    @Test(
        "An environment configures a coordinator that signs in; an error names the setting, but no password")
    func settings() async throws {
        let cluster = try await startCluster(
            nodes: 3, options: ["--user", "bob", "on", ">s e:c@r%t/é", "~lock:*", "&*", "+@all"])
        var environment = [
            // A secret that was made with echo ends with a line break.
            "LOCK_HOSTS": cluster.nodes.map { "127.0.0.1:\($0.port)" }.joined(separator: ",") + "\n",
            "LOCK_USER": "bob", "LOCK_PASSWORD": "s e:c@r%t/é", "LOCK_PREFIX": "lock:", "LOCK_NODE_TIMEOUT_MS": "10000",
            "LOCK_MAX_TTL_S": "3600", "LOCK_QUARANTINE": "off",
        ]
        let redlock = try makeRedlock(from: environment)
        let lease = try await redlock.acquire("report", ttl: .seconds(3_000))
        #expect(cluster.hasKey("lock:report"))
        await lease.release()
        await redlock.shutdown()

        for (name, value) in [
            ("LOCK_NODE_TIMEOUT_MS", "0"), ("LOCK_HOSTS", "a,"), ("LOCK_HOSTS", "a:b"), ("LOCK_HOSTS", nil),
            ("LOCK_OLD_HOSTS", ""),
        ] {
            environment[name] = value
            let error = #expect(throws: RedlockError.self) { try makeRedlock(from: environment) }
            #expect(error?.code == .invalidArgument)
            #expect(error?.description.contains("c@r") == false)
            environment["LOCK_NODE_TIMEOUT_MS"] = nil
        }
    }

    private func candidate(_ name: String, _ redlock: Redlock, _ room: Room) -> Task<Void, any Error> {
        Task {
            try await runScheduler(redlock) { _ in
                room.enter(name)
                defer { room.leave(name) }
                try await Task.sleep(for: .seconds(600))
            }
        }
    }

    /// Slow on real servers: the recipe notices the loss with its next extension.
    @Test(
        "Only one leads at a time, another takes over, and a leader that lost the lock stands again",
        arguments: Store.all)
    func leader(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store, hasOwnTime: true)
        let redlocks = try redlocks(2, nodes)
        let room = Room()
        let first = candidate("first", redlocks[0], room)
        try await eventually("the first leads") { room.inside == ["first"] }
        let second = candidate("second", redlocks[1], room)

        // It loses the lock. Whichever candidate gets it next, there is a leader again.
        try await nodes.takeAway("scheduler")
        try await nodes.whileTimePasses {
            try await eventually("there was another election") { room.visits.count == 2 && room.inside.count == 1 }
        }
        let (leading, waiting) = room.inside == ["first"] ? (first, second) : (second, first)
        let before = room.visits.count
        leading.cancel()
        try await nodes.whileTimePasses {
            try await eventually("the other leads") { room.visits.count > before && room.inside.count == 1 }
        }
        waiting.cancel()
        _ = await (first.result, second.result)
        #expect(room.inside.isEmpty)
        await shutDown(redlocks)
    }

    @Test("A scheduled job runs on one instance, and another takes over if it fails")
    func scheduledJob() async throws {
        struct Broken: Error {}
        let nodes = try await startNodes(3, on: .memory)
        let redlocks = try redlocks(3, nodes)
        var runs = 0
        for redlock in redlocks {
            try? await runOnOneInstance("mail", schedule: "@yearly", redlock) {
                runs += 1
                if runs == 1 { throw Broken() }
            }
        }
        #expect(runs == 2)
        await shutDown(redlocks)
    }

    private final class Ledger: RunLog {
        private let days = Locked<Set<String>>([])

        func hasRun(_ job: String, on day: String) -> Bool { days.withLock { $0.contains(job + day) } }
        func noteRun(_ job: String, on day: String) { days.withLock { _ = $0.insert(job + day) } }
    }

    @Test("A job that every machine starts runs once a day, also if a clock is late", arguments: Store.all)
    func nightlyJob(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlocks = try redlocks(3, nodes)
        let (room, ledger) = (Room(), Ledger())
        @Sendable func start(_ redlock: Redlock, _ day: String) async throws -> Bool {
            try await runOnce("report", on: day, redlock, log: ledger) {
                room.enter("report")
                try await Task.sleep(for: .milliseconds(50))
                room.leave("report")
            }
        }
        let outcomes = try await withThrowingTaskGroup(of: Bool.self) { group in
            for redlock in redlocks { group.addTask { try await start(redlock, "monday") } }
            return try await group.reduce(into: []) { $0.append($1) }
        }
        // If the machines split the votes, none of them ran the job. One starts again, as the late one does.
        #expect(outcomes.count { $0 } <= 1)
        try await nodes.waitUntilNoneHas("cron/report")
        let wasRun = try await start(redlocks[0], "monday")
        #expect(outcomes.contains(true) != wasRun)
        #expect(try await start(redlocks[1], "monday") == false)
        #expect(room.visits.count == 1 && !room.wasCrowded)
        try await nodes.waitUntilNoneHas("cron/report")
        #expect(try await start(redlocks[2], "tuesday"))
        await shutDown(redlocks)
    }

    private final class Database: Migratable {
        private let state = Locked((version: 0, steps: [Int]()))

        var steps: [Int] { state.withLock { $0.steps } }

        func version() -> Int { state.withLock { $0.version } }

        func migrate(from current: Int) async throws {
            try await Task.sleep(for: .milliseconds(20))
            state.withLock { state in
                state.steps.append(current)
                state.version += 1
            }
        }
    }

    @Test("Instances that start together migrate once, and all continue when it is done", arguments: Store.all)
    func migration(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlocks = try redlocks(3, nodes)
        let database = Database()
        try await withThrowingTaskGroup { group in
            for redlock in redlocks {
                group.addTask {
                    try await migrate(database, to: 4, redlock)
                    #expect(database.version() == 4)
                }
            }
            try await group.waitForAll()
        }
        #expect(database.steps == [0, 1, 2, 3])
        await shutDown(redlocks)
    }

    private final class Server: DrainableServer {
        private let state = Locked((isRunning: false, limit: Duration?.none))

        var isRunning: Bool { state.withLock { $0.isRunning } }
        var drained: Duration? { state.withLock { $0.limit } }

        func run() async throws {
            state.withLock { $0.isRunning = true }
            defer { state.withLock { $0.isRunning = false } }
            try await Task.sleep(for: .seconds(600))
        }

        func drain(within limit: Duration) async { state.withLock { $0.limit = limit } }
    }

    /// Slow on real servers: the recipe notices the loss with its next extension.
    @Test("A server that loses its shard drains while the lease is still valid, then ends", arguments: Store.all)
    func draining(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store, hasOwnTime: true)
        let redlock = try nodes.patient()
        let server = Server()
        let serving = Task { try await serve(server, shard: "shard", redlock) }
        try await eventually("it serves") { server.isRunning }
        try await nodes.takeAway("shard")
        let error = await #expect(throws: RedlockError.self) {
            try await nodes.whileTimePasses { try await serving.value }
        }
        #expect(error?.code == .lost)
        #expect(!server.isRunning)
        let drained = try #require(server.drained)
        // How much time is left depends on how busy the machine is. That drain is called, with at most the ttl, does
        // not.
        #expect(drained >= .zero && drained <= .seconds(15))
        await redlock.shutdown()
    }

    @Test("A server that ends by itself or is cancelled returns its shard without draining", arguments: Store.all)
    func undrained(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlock = try nodes.patient()
        let server = Server()
        let serving = Task { try await serve(server, shard: "shard", redlock) }
        try await eventually("it serves") { server.isRunning }
        serving.cancel()
        await #expect(throws: CancellationError.self) { try await serving.value }
        #expect(server.drained == nil)
        // A quorum confirmed the release; the other nodes follow.
        try await nodes.waitUntilNoneHas("shard")
        await redlock.shutdown()
    }
}
