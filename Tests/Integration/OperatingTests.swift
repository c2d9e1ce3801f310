import Redlock
import RedlockHost
import RedlockServers
import RedlockTestSupport
import Testing

@Suite("Operating any store", .timeLimit(.minutes(3)))
struct OperatingTests {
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

    @Test("a key that never expires ends the wait only if it keeps a quorum out")
    func permanentKey() async throws {
        let cluster = try await startCluster(nodes: 3)
        let redlock = try Redlock.forTest(cluster.urls)
        cluster.nodes[0].command("SET", "r", "data")
        cluster.nodes[1].command("SET", "r", "data", "EX", "600")
        #expect(try await redlock.tryLock("r") == nil)
        cluster.nodes[1].command("PERSIST", "r")
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("r", waitingUpTo: .seconds(600))
        }
        #expect(error?.code == .invalidArgument)
        await redlock.shutdown()
    }

    @Test("a new server that refuses writes fails a job with its own error, and not as a quarantine")
    func newServerRefusesWrites() async throws {
        let cluster = try await startCluster(nodes: 1, options: ["--min-replicas-to-write", "1"])
        try await cluster.expect("$R run --json -n --node-timeout 10s r -- true", exits: 69, saying: "errorReply")
    }

    @Test("list fails if it cannot read a key")
    func listWithoutPermission() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect("$ACQUIRE r")
        cluster.onAll("ACL", "SETUSER", "default", "resetkeys", "~app:*")
        try await cluster.expect("$R list $LOOK", exits: 69, saying: "NOPERM")
    }

    @Test("the doctor lists the ignored options, without their values")
    func ignoredOptions() async throws {
        let cluster = try await startCluster(nodes: 1)
        let lines = try await cluster.expect(
            "$R doctor --json $LOOK --node \"$REDLOCK_NODES?family=hidden\"; true", saying: "ignoredOptions", "family")
        #expect(!lines.joined().contains("hidden"))
    }

    #if PostgreSQL || MySQL || Etcd
    @Test("list shows the held locks with a prefix, over several pages", arguments: OtherStore.all)
    func list(on store: OtherStore) async throws {
        let server = try await store.start()
        let redlock = try Redlock.forTest([server.url])
        let names = (0..<1_010).map { "job:\($0)" } + ["a", "z"]
        let leases = try await withThrowingTaskGroup(of: Lease.self) { group in
            for name in names {
                group.addTask {
                    try await redlock.acquire(name, ttl: .seconds(600), waitingUpTo: .seconds(100), autoRenew: false)
                }
            }
            return try await group.reduce(into: [Lease]()) { $0.append($1) }
        }
        await leases.first { $0.resource == "job:7" }?.release()
        let listed = try await CLI.run([
            "list", "--timeout", "60s", "--node", server.url, "job:",
        ])
        #expect(listed.status == .exited(0) && listed.lines.count == 1_009, "\(listed.lines.suffix(3))")
        await withDiscardingTaskGroup { group in
            for lease in leases { group.addTask { await lease.release() } }
        }
        await redlock.shutdown()
    }
    #endif

    #if PostgreSQL || MySQL
    @Test("a wrong password or a missing permission ends any wait", arguments: SQLStore.allCases)
    func denied(on store: SQLStore) async throws {
        let server = try await store.start()
        for user in ["client:wrong", "poor:secret"] {
            let redlock = try Redlock.forTest([server.url(user: user)])
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.acquire("r", waitingUpTo: .seconds(30))
            }
            #expect(error?.code == .accessDenied, "\(user)")
            await redlock.shutdown()
        }
    }
    #endif

    #if PostgreSQL
    @Test("clients do not go back to a former PostgreSQL primary, even while its successor is down")
    func formerPrimary() async throws {
        let former = try await PostgreSQLServer.start()
        let successor = try await former.standby()
        try successor.promote()
        successor.occupy("resource", for: .seconds(3_000))
        let url = former.url.replacing("/locks", with: ",localhost:\(successor.port)/locks")
        func answer() async throws -> String {
            let redlock = try Redlock.forTest([url])
            return try await redlock.shuttingDown { await redlock.answer() }
        }
        // On a busy machine, the successor may be too slow for the first dial.
        try await eventually("the successor is found") { try await answer().hasPrefix("heldByAnother") }
        successor.kill()
        #expect(try await answer().contains("only the former primary"))
    }

    @Test("two independent PostgreSQL servers in one URL are refused")
    func independentHosts() async throws {
        let servers = [try await PostgreSQLServer.start(), try await PostgreSQLServer.start()]
        let url = servers[0].url.replacing("/locks", with: ",localhost:\(servers[1].port)/locks")
        try await eventually("both answer") { try await Redlock.firstAnswer(of: url).contains("both accept writes") }
        withExtendedLifetime(servers) {}
    }

    @Test("of several PostgreSQL hosts, a client finds the primary behind a silent host and a standby")
    func severalHosts() async throws {
        let primary = try await PostgreSQLServer.start()
        let standby = try await primary.standby()
        let silent = try await startCluster(nodes: 1)
        silent.nodes[0].pause()
        let hosts = "127.0.0.1:\(silent.nodes[0].port),127.0.0.1:\(standby.port),localhost"
        let redlock = try Redlock.forTest(Redlock.nodes(inList: primary.url.replacing("127.0.0.1", with: hosts)))
        try await redlock.withLock("r", waitingUpTo: .seconds(60)) { _ in #expect(primary.value(of: "r") != nil) }
        try standby.promote()
        let both = primary.url.replacing("127.0.0.1", with: "127.0.0.1:\(standby.port),localhost")
        let diagnosis = try await CLI.run([
            "doctor", "--json", "--timeout", "60s", "--node", both,
        ])
        #expect(diagnosis.lines.joined().contains("several of its hosts"))
        primary.kill()
        try await redlock.withLock("s", waitingUpTo: .seconds(60)) { _ in #expect(standby.value(of: "s") != nil) }
        await redlock.shutdown()
        silent.stop()
    }
    #endif
}
