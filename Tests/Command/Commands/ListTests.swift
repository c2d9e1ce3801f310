import Redlock
import RedlockAdmin
import RedlockCore
import RedlockHost
import RedlockIO
import RedlockPlatform
import RedlockRedis
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockEtcd
@testable import RedlockIntegrationSupport

@Suite("redlock list", .throttled(.servers))
struct ListTests {
    @Test("list shows the locks that are held and the jobs, and nothing else")
    func list() async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.onAll("SET", "cache", "value")
        let lines = try await cluster.expect(
            "$RUN --once 1 done -- true; $RUN --fencing a -- $RUN -s b -- $R list $LOOK")
        #expect(lines.map { $0.prefix(11) } == ["'a' is held", "'b' is held", "'done' is n"])
    }

    @Test("list reads the lock of a job that is not running only for JSON")
    func idleJobs() async throws {
        let cluster = try await startCluster(nodes: 1)
        let jobs = 20
        try await cluster.expect("for i in $(seq \(jobs)); do $RUN --once 1 job$i -- true; done")
        func missingKeysRead(by line: String) async throws -> Int {
            cluster.onAll("CONFIG", "RESETSTAT")
            #expect(try await cluster.expect(line).count == jobs)
            let statistics = cluster.nodes[0].text("INFO", "stats")
            return try #require(statistics.firstMatch(of: /keyspace_misses:(\d+)/).flatMap { Int($0.1) })
        }
        #expect(try await missingKeysRead(by: "$R list $LOOK") < jobs)
        #expect(try await missingKeysRead(by: "$R list $LOOK --json") >= jobs)
    }

    @Test("list shows a damaged job record among the other jobs", arguments: ["SET", "SADD"])
    func damagedRecord(command: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.onAll(command, "a:redlock-job", "junk")
        try await cluster.expect(
            "$RUN --once 1 b -- true; $R list $LOOK && $R list $LOOK --json",
            saying: "'a' is not running", "does not contain a job record", "'b' is not running",
            #""state":"unreadable""#)
    }

    @Test("An empty list names the prefix on a terminal, and prints nothing for a script")
    func empty() async throws {
        let cluster = try await startCluster(nodes: 1)
        #expect(try await cluster.expect("$R list $LOOK").isEmpty)
        let terminal = try Terminal(
            running:
                "\(Programs.redlock) list --node-timeout 10s --node \(cluster.urls[0]) --key-prefix app: job; echo ended"
        )
        let text = await terminal.read { $0.contains("ended") }
        #expect(text.contains("no held locks and no jobs whose keys begin with 'app:job'"))
    }

    @Test("list fails on a replica, which may lack keys")
    func listOnReplica() async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.onAll("REPLICAOF", "127.0.0.1", "1")
        try await cluster.expect("$R list $LOOK", exits: 69, saying: "locks may be missing", "is a replica")
    }

    @Test("A search past its time limit is incomplete only if another page follows", arguments: [10, 5_000])
    func lateSearch(keys: Int) async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.nodes[0].command(["MSET"] + (0..<keys).flatMap { ["key\($0)", "value"] })
        let search = KeySearch(
            for: .locks, prefix: [], limit: keys, configuration: Redlock.Configuration(), timeLimit: .seconds(-3_600))
        let report = try await search.run(on: NodeLists(cluster.urls, replacing: nil, tls: TLSSettings()).addresses)
        #expect(report.failures.map { $0.contains("timed out") } == (keys == 10 ? [] : [true]))
        #expect((report.names.count == keys) == report.failures.isEmpty)
    }

    @Test("list fails if it cannot read a key")
    func listWithoutPermission() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect("$ACQUIRE r")
        cluster.onAll("ACL", "SETUSER", "default", "resetkeys", "~app:*")
        try await cluster.expect("$R list $LOOK", exits: 69, saying: "NOPERM")
    }

    #if PostgreSQL || MySQL || Etcd
    @Test("list shows the held locks with a prefix, over several pages", arguments: OtherStore.all)
    func otherStores(on store: OtherStore) async throws {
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
            "list", "--node-timeout", "60s", "--node", server.url, "job:",
        ])
        #expect(listed.status == .exited(0) && listed.lines.count == 1_009, "\(listed.lines.suffix(3))")
        await withDiscardingTaskGroup { group in
            for lease in leases { group.addTask { await lease.release() } }
        }
        await redlock.shutdown()
    }
    #endif

    @Test("list shows the last outcome of each job, and which one has used all its attempts")
    func jobs() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect(
            """
            $RUN --once 1 a -- false; $RUN --once 2 a -- true; $RUN --once 1 b -- false; $RUN --once 1 --attempts 1 c -- false
            $R list $LOOK && $R list $LOOK --json c
            """,
            saying: "'a' is not running; it succeeded: run 2", "'b' is not running; it failed: run 1",
            "'c' is not running; it failed with no attempts left", #""last_allowed":true"#)
    }

    @Test(
        "The server sends no key of the application to list and carry-over",
        arguments: ["list", "admin carry-over a b"])
    func foreignKeys(subcommand: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.onAll("EVAL", "for i = 1, 20000 do redis.call('SET', 'cache:' .. i, 'text') end", "0")
        try await cluster.expect(
            """
            $R \(subcommand) $LOOK &&
            [ $(redis-cli -u $REDLOCK_NODES INFO stats | grep total_net_output_bytes | tr -dc 0-9) -lt 100000 ]
            """)
    }

    #if Etcd
    @Test("list reads thousands of finished runs from etcd in a few pages")
    func etcdPages() async throws {
        let server = try await EtcdServer.start()
        for first in stride(from: 0, to: 5_000, by: 125) {
            let keys = (first..<first + 125).map { EtcdKeys.value(Array("job@\($0):redlock-run".utf8)) }
            let request = EtcdRequest.transaction(success: keys.map { EtcdRequest.put($0, value: [1]) })
            _ = try await onOwnThread { try server.ask("/v3/kv/txn", request: request) }
        }
        #expect(
            try await CLI.run(["run", "--once", "1", "--node", server.url, "last", "--", "true"]).status == .exited(0))
        let listed = try await CLI.run(["list", "--node-timeout", "60s", "--node", server.url])
        #expect(listed.status == .exited(0) && listed.lines.count == 1, "\(listed.lines)")
        let metrics = try await Programs.run(["curl", "--silent", "http://\(server.name)/metrics"]).lines
        let ranges = metrics.first { $0.hasPrefix(#"grpc_server_started_total{grpc_method="Range""#) }
        #expect(ranges?.split(separator: " ").last == "4")
    }
    #endif

    @Test("list reads only the beginning of each key that belongs to the application", arguments: ["+eval", "-eval"])
    func sharedServer(permission: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.onAll(
            "EVAL", "for i = 1, 1500 do redis.call('SET', 'a' .. i, 'text'); redis.call('SADD', 'b' .. i, 1) end", "0")
        try await cluster.expect(
            """
            $ACQUIRE report && redis-cli -u $REDLOCK_NODES ACL SETUSER default \(permission) && $R list $LOOK &&
            [ $(redis-cli -u $REDLOCK_NODES INFO stats | grep total_commands_processed | tr -dc 0-9) -lt 7000 ]
            """, saying: "'report' is held")
    }
}
