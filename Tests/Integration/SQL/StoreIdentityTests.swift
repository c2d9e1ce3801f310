#if PostgreSQL || MySQL || Etcd
import RedlockHost
import RedlockServers
import Redlock
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// What administrators do to databases, and that none of it makes two holders.
@Suite("A database that is not what it was", .timeLimit(.minutes(4)), .throttled(.servers))
struct StoreIdentityTests {
    @Test(
        "A store that was declared empty grants at once, and a restart delays nobody and ends no lock",
        arguments: OtherStore.all)
    func restart(on store: OtherStore) async throws {
        let server = try await store.start()
        let (redlock, events) = try Redlock.withQuarantine([server.url])
        let lease = try await redlock.acquire("held", ttl: .seconds(600), waitingUpTo: .zero)
        try await server.restart()
        #expect(try await Redlock.firstAnswer(of: server.url) == "granted")
        try await eventually("it is extended") { (try? await lease.extend()) != nil }
        #expect(!events.events.contains { $0.kind == .nodeQuarantined })
        await lease.release()
        await redlock.shutdown()
    }

    @Test("`init` declares no store empty if another of the nodes is in use", arguments: OtherStore.all)
    func besideUsedNode(on store: OtherStore) async throws {
        let used = try await startCluster(nodes: 1)
        let server = try await store.start(isInitialized: false)
        try await used.expect(
            "$R init --never-used --node '\(used.urls[0])' --node '\(server.url)'", exits: 69, saying: "been used")
        #expect(try await Redlock.firstAnswer(of: server.url).hasPrefix("quarantined"))
    }

    @Test("A store without a marker is quarantined until `init` has run", arguments: OtherStore.all)
    func withoutMarker(on store: OtherStore) async throws {
        let server = try await store.start(isInitialized: false)
        #expect(try await Redlock.firstAnswer(of: server.url).contains("is new"))
        #expect(try await CLI.run(["init", "--never-used", "--node", server.url]).status == .exited(0))
        #expect(try await Redlock.firstAnswer(of: server.url) == "granted")
    }

    /// Slow: each store starts three times.
    @Test("After a restore of the files, the holder reclaims its lock and others wait", arguments: OtherStore.all)
    func restoredDisk(on store: OtherStore) async throws {
        let server = try await store.start()
        server.kill()
        try server.backUp()
        try await server.start()
        let (redlock, events) = try Redlock.withQuarantine([server.url])
        let lease = try await redlock.acquire("held", ttl: .seconds(600), waitingUpTo: .zero)
        // MySQL writes to its log when it starts, so the backup must be older than that.
        #if MySQL
        try (server as? MySQLServer)?.administrate(
            "CREATE TABLE filler (text LONGTEXT); INSERT INTO filler VALUES (REPEAT('x', 2000000))")
        #endif
        // A holder reads the server's position every second, and no event shows that.
        try await Task.sleep(for: .milliseconds(1_100))
        try await lease.extend()
        server.kill()
        try server.restore()
        try await server.start()
        await events.wait(for: .nodeQuarantined)
        try await eventually("the key is back") { server.value(of: "held") != nil }
        #expect(lease.isValid)
        #expect(try await Redlock.firstAnswer(of: server.url).contains(restored))
        await lease.release()
        await redlock.shutdown()
    }

    @Test("An administrator can make every client quarantine a server", arguments: OtherStore.all)
    func byHand(on store: OtherStore) async throws {
        let server = try await store.start()
        let (redlock, events) = try Redlock.withQuarantine([server.url])
        #expect(await redlock.answer() == "granted")
        try server.declareRestored()
        #expect(try await Redlock.firstAnswer(of: server.url).contains(restored))
        try await eventually("the connected client looks") { await redlock.answer().contains(restored) }
        #expect(events.events.contains { $0.kind == .nodeQuarantined })
        await redlock.shutdown()
    }

    @Test("status and doctor do not start a server's quarantine", arguments: OtherStore.all)
    func readOnlyClients(on store: OtherStore) async throws {
        let server = try await store.start()
        try server.declareRestored()
        func look(_ words: String...) async throws -> String {
            try await CLI.run(words + ["--node-timeout", "20s", "--node", server.url]).lines
                .joined()
        }
        #expect(try await look("status", "resource").contains("is free"))
        for _ in 1...2 { #expect(try await look("doctor", "--quarantine", "1h").contains("after the first client")) }
        #expect(try await Redlock.firstAnswer(of: server.url).contains(restored))
        #expect(try await !look("doctor", "--quarantine", "1h").contains("after the first client"))
    }
}

#if PostgreSQL || MySQL
@Suite("A SQL server that is not what it was", .timeLimit(.minutes(4)), .throttled(.servers))
struct SQLIdentityTests {
    @Test("An application's DATABASE_URL can be pasted", arguments: SQLStore.allCases)
    func pasted(on store: SQLStore) async throws {
        let server = try await store.start()
        let options = store(
            postgreSQL: [
                "sslmode=disable&connect_timeout=10&pool_max_conns=5",
                "sslmode=prefer&channel_binding=prefer&application_name=shop",
            ],
            mariaDB: ["ssl-mode=DISABLED&charset=utf8mb4"])
        for options in options {
            #expect(
                try await Redlock.firstAnswer(of: "\(server.url.replacing("://", with: "+driver://"))?\(options)")
                    == "granted")
        }
        let strict = store(postgreSQL: "channel_binding=require", mariaDB: "sslmode=verify-full")
        #expect(try await Redlock.firstAnswer(of: "\(server.url)?\(strict)").hasPrefix("unreachable"))
    }

    @Test("A table that is restored from a dump grants nothing, even between two probes", arguments: SQLStore.allCases)
    func dump(on store: SQLStore) async throws {
        let server = try await store.start()
        // MySQL dates a table in whole seconds.
        try server.administrate(store(postgreSQL: "SELECT 1", mariaDB: "DO SLEEP(1)"))
        try server.administrate(
            "CREATE TABLE restored (LIKE redlock\(store(postgreSQL: " INCLUDING ALL", mariaDB: "")));"
                + "INSERT INTO restored SELECT * FROM redlock")
        let (redlock, _) = try Redlock.withQuarantine([server.url])
        #expect(await redlock.answer() == "granted")
        try server.administrate(
            store(
                postgreSQL:
                    "DROP TABLE redlock; ALTER TABLE restored RENAME TO redlock; GRANT ALL ON redlock TO client",
                mariaDB: "RENAME TABLE redlock TO old, restored TO redlock"))
        #expect(await redlock.answer() != "granted")
        #expect(try await Redlock.firstAnswer(of: server.url).hasPrefix("quarantined"))
        try await eventually("the client finds the new table") { await redlock.answer().hasPrefix("quarantined") }
        await redlock.shutdown()
    }

    #if MySQL
    @Test("A held lock is refused even if the MariaDB table has system versioning")
    func versions() async throws {
        let server = try await MySQLServer.start(.mariaDB, isInitialized: false)
        try server.administrate("ALTER TABLE redlock ADD SYSTEM VERSIONING")
        try await initialize([server.url])
        #expect(try await Redlock.firstAnswer(of: server.url) == "granted")
        let holder = try Redlock.forTest([server.url])
        let lease = try await holder.acquire("resource", ttl: .seconds(60), waitingUpTo: .zero)
        #expect(try await Redlock.firstAnswer(of: server.url).contains("held"))
        await lease.release()
        await holder.shutdown()
    }

    @Test("MariaDB's result size limits do not affect locks, and read-only mode is reported")
    func settings() async throws {
        let server = try await MySQLServer.start(.mariaDB)
        try server.administrate("SET GLOBAL sql_select_limit = 0, GLOBAL group_concat_max_len = 4")
        #expect(try await Redlock.firstAnswer(of: server.url) == "granted")
        try server.administrate("SET GLOBAL tx_read_only = 1")
        #expect(try await Redlock.firstAnswer(of: server.url).contains("transaction_read_only"))
    }

    /// Slow: each case has two servers.
    @Test(
        "An ordinary MySQL user gets locks on a promoted replica after quarantine, with its source still set",
        arguments: [MySQLServer.Product.mariaDB, .mySQL].filter(\.isInstalled))
    func writableReplica(of product: MySQLServer.Product) async throws {
        let primary = try await MySQLServer.start(product, settings: ["--log-bin"])
        #expect(try await Redlock.firstAnswer(of: primary.url, quarantine: .seconds(1)) == "granted")
        let replica = try await primary.standby()
        #expect(try await Redlock.firstAnswer(of: replica.url).contains("the server is a replica"))
        #expect(
            try await Programs.run([Programs.redlock, "list", "--node", replica.url]).lines.joined().contains(
                "is a replica"))
        primary.kill()
        try replica.administrate("SET GLOBAL read_only = 0")
        #expect(try await Redlock.firstAnswer(of: replica.url, quarantine: .seconds(5)).contains(replaced))
        try await eventually("the quarantine ends") {
            try await Redlock.firstAnswer(of: replica.url, quarantine: .seconds(1)) == "granted"
        }
    }
    #endif
}
#endif

#if PostgreSQL
@Suite("Roles, schemas and copies of PostgreSQL", .timeLimit(.minutes(4)), .throttled(.servers))
struct PostgreSQLIdentityTests {
    private static let ttl = Duration.seconds(60)

    @Test("A standby that never had a connection to its primary is quarantined after its promotion")
    func archive() async throws {
        let primary = try await PostgreSQLServer.start()
        let standby = try await onOwnThread { try primary.startedStandby(isStreaming: false) }
        try standby.promote()
        #expect(try await Redlock.firstAnswer(of: standby.url).contains(replaced))
    }

    @Test("A table that is the target of logical replication is refused as a replica")
    func subscriber() async throws {
        let primary = try await PostgreSQLServer.start(settings: ["-c", "wal_level=logical"])
        let copy = try await PostgreSQLServer.start()
        try primary.administrate("CREATE PUBLICATION everything FOR ALL TABLES")
        try copy.administrate(
            "CREATE SUBSCRIPTION feed CONNECTION '\(primary.url(user: SQLUser.admin.login))' PUBLICATION everything WITH (copy_data = false)"
        )
        #expect(try await Redlock.firstAnswer(of: copy.url).contains("the server is a replica"))
    }

    @Test("A PostgreSQL server grants locks even if its WAL functions are unavailable")
    func withoutWAL() async throws {
        let server = try await PostgreSQLServer.start(isInitialized: false)
        try server.administrate("ALTER FUNCTION pg_catalog.pg_current_wal_lsn RENAME TO refused")
        try await initialize([server.url])
        #expect(try await Redlock.firstAnswer(of: server.url) == "granted")
    }

    @Test("A partitioned PostgreSQL table is refused")
    func partitions() async throws {
        let server = try await PostgreSQLServer.start()
        try server.administrate("CREATE UNLOGGED TABLE part () INHERITS (redlock)")
        #expect(try await Redlock.firstAnswer(of: server.url).contains("is partitioned"))
    }

    @Test("A lock survives a PostgreSQL crash even if the holder's role has synchronous_commit off")
    func asynchronousRole() async throws {
        let server = try await PostgreSQLServer.start(settings: [
            "-c", "wal_writer_delay=10s", "-c", "bgwriter_delay=10s",
        ])
        try server.administrate("ALTER ROLE client SET synchronous_commit = off")
        let redlock = try Redlock.forTest([server.url])
        let lease = try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .zero)
        try await server.restart()
        #expect(server.value(of: "resource") != nil)
        await lease.release()
        await redlock.shutdown()
    }

    @Test("Resetting PostgreSQL's statistics does not change the server's identity")
    func statistics() async throws {
        let server = try await PostgreSQLServer.start()
        func identity() async throws -> String? {
            let doctor = try await CLI.run([
                "doctor", "--json", "--time-limit", "20s", "--node", server.url,
            ])
            return doctor.lines.joined().split(separator: ",").first { $0.contains("run_id") }.map { String($0) }
        }
        let before = try #require(try await identity())
        try server.administrate("SELECT pg_stat_reset_shared('bgwriter')")
        #expect(try await identity() == before)
    }
}
#endif

#if Etcd
@Suite("An etcd cluster that is not what it was", .timeLimit(.minutes(4)), .throttled(.servers))
struct EtcdIdentityTests {
    @Test("Two URLs of one etcd cluster have one vote, and a URL that mixes two clusters is refused")
    func members() async throws {
        let members = try await EtcdServer.startMembers(2)
        let (redlock, events) = try Redlock.observed(members.map(\.url))
        await events.nodesConnected(2)
        #expect(await redlock.health.voting == 1)
        await redlock.shutdown()
        let other = try await EtcdServer.start()
        let (mixed, news) = try Redlock.observed(["\(members[0].url),\(other.name)"])
        await news.wait { $0.reason?.contains("different clusters") == true }
        await mixed.shutdown()
    }

    /// Slow: the members elect leaders.
    @Test("A lock survives a hang of any one member of its etcd cluster")
    func hungMember() async throws {
        let members = try await EtcdServer.startMembers(3)
        let url = "etcd://" + members.map(\.name).joined(separator: ",")
        let (redlock, events) = try Redlock.observed([url]) { $0.nodeTimeout = .milliseconds(250) }
        let lease = try await redlock.acquire("held", ttl: .seconds(600), waitingUpTo: .seconds(60))
        for member in members {
            member.pause()
            try await eventually("it is extended") { (try? await lease.extend()) != nil }
            try await eventually("a new client gets a lock") {
                // Use a new resource each time, because a failed attempt may leave its key, and an election may be
                // under way.
                let client = try Redlock.forTest([url])
                let lease = try? await client.acquire("r\(UInt64.random(in: 0 ... .max))", waitingUpTo: .zero)
                await lease?.release()
                await client.shutdown()
                return lease != nil
            }
            member.resume()
        }
        #expect(
            !events.events.contains { $0.reason?.contains("stopped responding") == true },
            "it left within the node timeout")
        await lease.release()
        await redlock.shutdown()
    }

    @Test("redlock doctor reports a database that is full")
    func full() async throws {
        let server = try await EtcdServer.start()
        #expect(try await Redlock.firstAnswer(of: server.url) == "granted")
        server.refuse(.outOfMemory)
        let doctor = try await CLI.run(["doctor", "--time-limit", "20s", "--node", server.url])
        #expect(doctor.status == .exited(69) && doctor.lines.joined().contains("NOSPACE"), "\(doctor.lines)")
    }
}
#endif
#endif
