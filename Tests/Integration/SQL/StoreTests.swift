import RedlockAdmin

#if PostgreSQL || MySQL || Etcd
import RedlockHost
import RedlockServers
import RedlockIO
import RedlockPlatform
import Redlock
import RedlockTestSupport
import Testing

#if PostgreSQL
@testable import RedlockSQL
@testable import RedlockIntegrationSupport
#endif

/// What holds for one node of any other store than Redis, beyond what holds for all nodes.
@Suite("A node of another store", .timeLimit(.minutes(4)), .throttled(.servers))
struct OtherStoreTests {
    private static let ttl = Duration.seconds(60)

    /// Slow: fifty clients sign in to each store.
    @Test("Of fifty contenders one gets the lock, in each race", arguments: OtherStore.all)
    func races(on store: OtherStore) async throws {
        let server = try await store.start()
        // No attempt may outlast the quarantine, and this load can take over 3 s on a busy machine.
        let contenders = try (0..<50).map { _ in try Redlock.withQuarantine([server.url]) }
        for (_, events) in contenders { await events.nodesConnected(1) }
        for race in 1...(isThorough ? 30 : 5) {
            let leases = try await withThrowingTaskGroup(of: Lease?.self) { group in
                for (redlock, _) in contenders {
                    group.addTask {
                        do {
                            return try await redlock.tryAcquire("race \(race)", ttl: Self.ttl)
                        } catch let error as RedlockError where error.message.contains("has locked the row") {
                            // The losers queue for the winner's row. On a busy machine, that can exceed the server's
                            // limit.
                            return nil
                        }
                    }
                }
                return try await group.reduce(into: [Lease]()) { if let lease = $1 { $0.append(lease) } }
            }
            #expect(leases.count == 1)
            for lease in leases { await lease.release() }
        }
        for (redlock, _) in contenders { await redlock.shutdown() }
    }

    /// Slow: a lock expires on each store.
    @Test("An expired lock is taken over, and not earlier", arguments: OtherStore.all)
    func expiry(on store: OtherStore) async throws {
        let server = try await store.start()
        let (redlock, events) = try Redlock.observed([server.url]) { $0.fallbackDelay = .seconds(3_000) }
        await events.nodesConnected(1)
        let start = ContinuousClock.now
        server.occupy("resource", for: .milliseconds(1_500))
        let lease = try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: Self.ttl)
        #expect(ContinuousClock.now - start >= .milliseconds(1_500))
        await lease.release()
        await redlock.shutdown()
    }

    /// Slow: each store recovers from its log twice.
    @Test(
        "A server that is killed while locks are in flight serves again after its restart", arguments: OtherStore.all
    )
    func restart(on store: OtherStore) async throws {
        let server = try await store.start()
        let redlock = try Redlock.forTest([server.url])
        let work = Task {
            await withTaskGroup(of: Void.self) { group in
                for number in 0..<50 {
                    group.addTask {
                        while !Task.isCancelled {
                            guard
                                let lease = try? await redlock.acquire(
                                    "lock \(number)", ttl: Self.ttl, waitingUpTo: .zero)
                            else {
                                try? await Task.sleep(for: .milliseconds(1))
                                continue
                            }
                            await lease.release()
                        }
                    }
                }
            }
        }
        for _ in 1...2 {
            let lease = try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: Self.ttl)
            try await server.restart()
            // The release is owed, and follows when the node is back.
            await lease.release()
        }
        work.cancel()
        await work.value
        let lease = try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: Self.ttl)
        await lease.release()
        await redlock.shutdown()
        #expect(server.keyCount == 0)
    }

    @Test("Commands that gather while the server is busy share transactions", arguments: OtherStore.all)
    func inFlight(on store: OtherStore) async throws {
        let server = try await store.start()
        let (redlock, events) = try Redlock.observed([server.url])
        await events.nodesConnected(1)
        let before = try #require(try server.transactionCount())
        server.pause()
        let requests = (0..<200).map { number in
            Task { try await redlock.acquire("lock \(number)", ttl: Self.ttl, waitingUpTo: Self.ttl) }
        }
        try await eventually("the window is full") { events.events.count { $0.kind == .attempt } >= 60 }
        server.resume()
        var leases: [Lease] = []
        for request in requests { leases.append(try await request.value) }
        #expect(try #require(try server.transactionCount()) - before < 20)
        for lease in leases { await lease.release() }
        await redlock.shutdown()
        #expect(server.keyCount == 0)
    }

    #if PostgreSQL && MySQL && Etcd
    @Test(
        "A Redis, a PostgreSQL, a MariaDB and an etcd server make one quorum, and any one of them may hang",
        arguments: 0..<4)
    func everyStore(hung: Int) async throws {
        let redis = try await startCluster(nodes: 1)
        var servers: [any StoreServer] = []
        for store in [OtherStore.sql(.postgreSQL), .sql(.mariaDB), .etcd] { servers.append(try await store.start()) }
        let nodes: [any TestNode] = [RedisNode(server: redis.nodes[0], owner: redis)] + servers
        let urls = redis.urls + servers.map(\.url)
        let (holder, events) = try Redlock.observed(urls)
        let (waiter, waiting) = try Redlock.observed(urls)
        await events.nodesConnected(4)
        await waiting.nodesConnected(4)
        let lease = try await holder.acquire("resource", ttl: Self.ttl, waitingUpTo: .zero)
        try await eventually("a key on every node") { nodes.allSatisfy { $0.value(of: "resource") != nil } }
        nodes[hung].pause()
        try await lease.extend()
        let next = Task { try await waiter.acquire("resource", ttl: Self.ttl, waitingUpTo: Self.ttl) }
        await waiting.wait(for: .retry)
        await lease.release()
        await (try next.value).release()
        nodes[hung].resume()
        await holder.shutdown()
        await waiter.shutdown()
    }
    #endif
}
#endif

#if PostgreSQL || MySQL
/// What holds for one SQL server, beyond what holds for all nodes.
@Suite("A node that is a SQL server", .timeLimit(.minutes(4)), .throttled(.servers))
struct SQLNodeTests {
    private static let ttl = Duration.seconds(60)

    /// Slow: clients delete old rows in portions, by the clock.
    @Test("Rows of expired locks are deleted, and those with a recent counter are kept", arguments: SQLStore.allCases)
    func cleaning(on store: SQLStore) async throws {
        let server = try await store.start()
        try server.administrate(
            store(
                postgreSQL: """
                    INSERT INTO redlock (resource, owner, expires, fencing_token)
                    SELECT ('old ' || n)::bytea, 'x', clock_timestamp() - interval '1 min', (n = 7)::int * 4e15
                    FROM generate_series(1, 700) n
                    """,
                mariaDB: """
                    INSERT INTO redlock (resource, owner, expires, fencing_token)
                    WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < 700)
                    SELECT CONCAT('old ', n), 'x', UTC_TIMESTAMP(6) - INTERVAL 1 MINUTE, (n = 7) * 4e15 FROM numbers
                    """))
        let redlock = try Redlock.forTest([server.url])
        try await eventually("the rows are gone") {
            let lease = try? await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .zero)
            await lease?.release()
            return await onOwnThread {
                (try? server.administrate("SELECT count(*) FROM redlock WHERE resource BETWEEN 'old' AND 'ole'")) == "1"
            }
        }
        await redlock.shutdown()
    }

    @Test(
        "A row that another session has locked does not hinder the clean-up",
        arguments: SQLStore.allCases)
    func lockedRow(on store: SQLStore) async throws {
        let server = try await store.start(
            settings: store(postgreSQL: ["-c", "max_prepared_transactions=1"], mariaDB: []))
        let rows = (0..<1_200).map { "('old \($0)', '', '1970-01-01', \($0 % 2))" }.joined(separator: ",")
        try server.administrate("INSERT INTO redlock (resource, owner, expires, fencing_token) VALUES \(rows)")
        let change = "UPDATE redlock SET owner = 'x' WHERE resource IN ('old 0', 'old 1')"
        try server.administrate(
            store(
                postgreSQL: "BEGIN; \(change); PREPARE TRANSACTION 'open'",
                mariaDB: "XA START 'open'; \(change); XA END 'open'; XA PREPARE 'open'"))
        let redlock = try Redlock.forTest([server.url])
        try await eventually("the other rows are gone") {
            _ = await redlock.answer()
            return await onOwnThread {
                (try? server.administrate("SELECT count(*) FROM redlock WHERE resource BETWEEN 'old' AND 'ole'")) == "2"
            }
        }
        await redlock.shutdown()
    }

    @Test("Settings of the user that would break the lock have no effect", arguments: SQLStore.allCases)
    func settings(on store: SQLStore) async throws {
        let server = try await store.start()
        try server.administrate(
            store(
                postgreSQL: """
                    ALTER ROLE client SET default_transaction_isolation = 'serializable';
                    ALTER ROLE client SET timezone = 'Asia/Kathmandu'; ALTER ROLE client SET bytea_output = 'escape'
                    """,
                mariaDB: """
                    SET GLOBAL time_zone = '+05:45', GLOBAL autocommit = 0, GLOBAL completion_type = 'CHAIN',
                    GLOBAL sql_mode = 'ANSI_QUOTES,NO_BACKSLASH_ESCAPES';
                    SET GLOBAL TRANSACTION ISOLATION LEVEL SERIALIZABLE
                    """))
        let redlock = try Redlock.forTest([server.url])
        let lease = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .zero)
        #expect(server.lifetime(of: "resource") <= .seconds(60))
        #expect(server.lifetime(of: "resource") > .zero)
        try await lease.extend()
        await lease.release()
        await redlock.shutdown()
        #expect(server.keyCount == 0)
    }

    @Test("init repairs an emptied table, which then has the quarantine of a restore", arguments: SQLStore.allCases)
    func emptiedTable(on store: SQLStore) async throws {
        let server = try await store.start()
        try server.administrate("DELETE FROM redlock")
        #expect(try await Redlock.firstAnswer(of: server.url).contains("run `redlock init` to repair it"))
        #expect(try await CLI.run(["init", "--quarantine", "1s", "--node", server.url]).status == .exited(0))
        #expect(try await Redlock.firstAnswer(of: server.url).hasPrefix("quarantined"))
    }

    #if PostgreSQL
    @Test("A release that is being committed while a client asks is noticed soon")
    func changing() async throws {
        let server = try await PostgreSQLServer.start(settings: ["-c", "max_prepared_transactions=1"])
        let (redlock, events) = try Redlock.observed([server.url]) { $0.fallbackDelay = .seconds(3_000) }
        server.occupy("resource", for: .seconds(3_000))
        // Nothing announces this release.
        try server.administrate("BEGIN; \(Self.release); PREPARE TRANSACTION 'release'")
        async let lease = redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .seconds(3_000))
        try await eventually("it keeps asking") {
            events.events.contains { $0.kind == .retry && ($0.attempt ?? 0) >= 5 }
        }
        try server.administrate("COMMIT PREPARED 'release'")
        try await lease.release()
        await redlock.shutdown()
    }

    @Test(
        "PostgreSQL tells a client to retry soon only if the row changed after the query's snapshot",
        arguments: [
            (before: "SELECT", during: release, asksSoon: true),
            (before: "BEGIN; \(release); ROLLBACK", during: "RESET ALL", asksSoon: false),
            (before: "SELECT FROM redlock FOR UPDATE", during: "RESET ALL", asksSoon: false),
        ])
    func changed(before: String, during: String, asksSoon: Bool) async throws {
        let server = try await PostgreSQLServer.start()
        server.occupy("resource", for: .seconds(3_000))
        try server.administrate("CREATE EXTENSION dblink")
        try server.administrate(before)
        // The isolation level keeps the snapshot, as a statement does while it runs.
        let state = try server.administrate(
            """
            BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT dblink_exec('\(server.url)', $$\(during)$$);
            PREPARE state AS \(Self.statements.text(.state)); EXECUTE state('resource')
            """)
        #expect(state.hasSuffix("|5|0") == asksSoon, "\(state)")
    }

    @Test("While an old transaction keeps every version of a row, a statement reads only a few pages")
    func oldVersions() async throws {
        let server = try await PostgreSQLServer.start(settings: ["-c", "max_prepared_transactions=1"])
        server.occupy("resource", for: .seconds(3_000))
        try server.administrate("BEGIN; SELECT txid_current(); PREPARE TRANSACTION 'old'")
        try server.administrate("DO $$BEGIN FOR turn IN 1..3000 LOOP UPDATE redlock SET holder = ''; END LOOP; END$$")
        let own = "'resource', 'other'"
        let calls: [PostgreSQLStatements.Name: String] = [
            .take: "(\(own), 1000, '', 'q', 'r')", .extend: "(\(own), 1000)", .shorten: "(\(own), 1000)",
            .raise: "(\(own), 7)",
            .state: "('resource')", .free: "(\(own), '', 0, 'q', '')", .holder: "('resource')",
            .counter: "('resource')",
            .serverInfo: "",
        ]
        let refused = [(PostgreSQLStatements.Name.free, "('resource', 'mine', '', 0, 'q', '')")]
        for (statement, arguments) in calls.map({ ($0, $1) }) + refused {
            let count = "pg_stat_get_xact_blocks_fetched('redlock'::regclass)"
            let output = try server.administrate(
                """
                BEGIN; SET LOCAL enable_seqscan = off; PREPARE tried AS \(Self.statements.text(statement));
                SELECT set_config('pages.before', \(count)::text, true); EXECUTE tried\(arguments);
                SELECT ' ' || \(count) - current_setting('pages.before')::int
                """)
            let pages = try #require(output.split(whereSeparator: \.isWhitespace).last.flatMap { Int($0) })
            #expect((1...15).contains(pages), "\(statement) reads \(pages) pages")
        }
    }

    @Test("The server ends a clean-up that takes long, so the commands behind it go on")
    func slowCleaning() async throws {
        let server = try await PostgreSQLServer.start()
        try server.administrate(
            """
            CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM pg_sleep(3000); RETURN NULL; END$$;
            CREATE TRIGGER slow BEFORE DELETE ON redlock EXECUTE FUNCTION slow()
            """)
        let redlock = try Redlock.forTest([server.url])
        let lease = try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .zero)
        try await lease.extend()
        await lease.release()
        #expect(server.keyCount == 0)
        await redlock.shutdown()
    }

    @Test("An extension succeeds even if another transaction updates the row concurrently")
    func movedRow() async throws {
        let server = try await PostgreSQLServer.start()
        server.occupy("resource", for: .seconds(3_000))
        try server.administrate("CREATE EXTENSION dblink")
        let extend = "PREPARE extend AS \(Self.statements.text(.extend)); EXECUTE extend('resource', 'other', 9e6)"
        let output = try server.administrate(
            """
            SELECT dblink_connect('holder', '\(server.url)'); SELECT dblink_connect('mover', '\(server.url)');
            SELECT dblink_exec('mover', $$BEGIN; UPDATE redlock SET holder = '' WHERE owner = 'other'$$);
            SELECT dblink_send_query('holder', $$\(extend)$$);
            DO $$BEGIN WHILE NOT EXISTS (SELECT FROM pg_locks WHERE NOT granted) LOOP END LOOP; END$$;
            SELECT dblink_exec('mover', 'COMMIT');
            SELECT FROM dblink_get_result('holder') prepared (status text);
            SELECT count(*) || ' changed' FROM dblink_get_result('holder') changed (one int)
            """)
        #expect(output.hasSuffix("1 changed"), "\(output)")
        #expect(server.lifetime(of: "resource") > .seconds(3_000))
    }

    @Test("The programs of a test server start outside the clone, to which their user may have no access")
    func workingDirectory() throws {
        #expect(try ServerProcess.run(["pwd"]) == "/\n")
    }

    @Test("A killed test server leaves no shared memory segment")
    func sharedMemory() async throws {
        let server = try await PostgreSQLServer.start()
        let id = try server.sharedMemoryID()
        func segmentExists() -> Bool {
            var status = shmid_ds()
            return unsafe shmctl(id, IPC_STAT, &status) == 0
        }
        #expect(segmentExists())
        server.kill()
        try await eventually("the segment is gone") { !segmentExists() }
    }

    @Test("The release of a ticket is not lost while an extension is being committed, although the key looks expired")
    func extendedAtItsEnd() async throws {
        let server = try await PostgreSQLServer.start(settings: ["-c", "max_prepared_transactions=1"])
        let redlock = try Redlock.forTest([server.url])
        let ticket = try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .zero).detach()
        try server.administrate("UPDATE redlock SET expires = 'epoch' WHERE resource = 'resource'")
        try server.administrate(
            "BEGIN; UPDATE redlock SET expires = now() + '1 h' WHERE resource = 'resource'; PREPARE TRANSACTION 'slow'")
        let error = await #expect(throws: RedlockError.self) { try await redlock.release(ticket) }
        #expect(error?.code == .unavailable)
        try server.administrate("COMMIT PREPARED 'slow'")
        // The client repeats the failed release by itself, so this call may find the key gone.
        try await redlock.release(ticket)
        #expect(server.value(of: "resource") == nil)
        await redlock.shutdown()
    }

    private static let statements = PostgreSQLStatements(schema: nil)
    private static let release = "UPDATE redlock SET expires = 'epoch' WHERE owner = 'other'"
    #endif
}

/// Each state of a server in which it gives no locks, and the words for it.
@Suite("A SQL server that gives no locks says why", .timeLimit(.minutes(2)), .throttled(.servers))
struct SQLFailureTests {
    struct Case: Sendable, CustomTestStringConvertible {
        let store: SQLStore
        let name: String
        var user = SQLUser.client.login
        var database = "locks"
        /// What an administrator did before the client connects.
        var change = "SELECT 1"
        let words: [String]

        var testDescription: String { "\(name) \(store.testDescription)" }
    }

    static let cases = SQLStore.allCases.flatMap { cases(of: $0) }

    private static func cases(of store: SQLStore) -> [Case] {
        [
            Case(
                store: store, name: "wrong password", user: "client:wrong",
                words: [store(postgreSQL: "password authentication failed", mariaDB: "Access denied for user 'client'")]
            ),
            Case(
                store: store, name: "missing database", database: "other",
                words: [store(postgreSQL: "\"other\" does not exist", mariaDB: "to database 'other'")]),
            Case(store: store, name: "missing table", change: "DROP TABLE redlock", words: ["redlock init"]),
            Case(
                store: store, name: "missing permissions", user: SQLUser.poor.login,
                words: [store(postgreSQL: "permission denied", mariaDB: "Access denied"), "GRANT SELECT"]),
            Case(
                store: store, name: "missing right to write",
                change: "REVOKE UPDATE ON redlock FROM client" + store(postgreSQL: "", mariaDB: "@'%'"),
                words: [store(postgreSQL: "a permission is missing", mariaDB: "UPDATE command denied"), "GRANT SELECT"]),
            Case(
                store: store, name: "read-only",
                change: store(
                    postgreSQL: "ALTER ROLE client SET default_transaction_read_only = on",
                    mariaDB: "SET GLOBAL read_only = 1"),
                words: store(postgreSQL: ["cannot store locks", "read_only"], mariaDB: ["the server is a replica"])),
            Case(
                store: store, name: "table of another version",
                change: "UPDATE redlock SET owner = 'redlock table version 0' WHERE resource = ''",
                words: ["unknown format"]),
            Case(
                store: store, name: "table of another program",
                change: "DROP TABLE redlock; CREATE TABLE redlock (a int)"
                    + store(postgreSQL: "; GRANT ALL ON redlock TO client", mariaDB: ""),
                words: ["format"]),
        ]
    }

    @Test(
        "A table that could not keep a lock is refused with the statement that fixes it", arguments: SQLStore.allCases)
    func tables(on store: SQLStore) async throws {
        let server = try await store.start()
        let drop = "ALTER TABLE redlock DROP " + store(postgreSQL: "CONSTRAINT redlock_pkey", mariaDB: "PRIMARY KEY")
        let add = "ALTER TABLE redlock ADD PRIMARY KEY (resource)"
        let others = store(
            postgreSQL: [
                ("ALTER TABLE redlock SET UNLOGGED", "ALTER TABLE redlock SET LOGGED"),
                ("ALTER TABLE redlock ENABLE ROW LEVEL SECURITY", "ALTER TABLE redlock DISABLE ROW LEVEL SECURITY"),
            ],
            mariaDB: [
                (
                    "ALTER TABLE redlock MODIFY resource VARBINARY(900), ENGINE = MyISAM",
                    "ALTER TABLE redlock ENGINE = InnoDB"
                )
            ])
        let connected = try Redlock.forTest([server.url])
        #expect(await connected.answer() == "granted")
        for (change, fix) in [(drop, add)] + others {
            try server.administrate(change)
            #expect(try await Redlock.firstAnswer(of: server.url).contains(fix))
            if fix == add { #expect(await connected.answer().contains(add), "also between two looks") }
            try server.administrate(fix)
        }
        await connected.shutdown()
        try server.administrate("\(drop), ADD PRIMARY KEY (resource, owner)")
        #expect(try await Redlock.firstAnswer(of: server.url).contains(add))
    }

    /// Slow: each case breaks a server of its own.
    @Test(arguments: cases)
    func words(_ scene: Case) async throws {
        let server = try await scene.store.start()
        try server.administrate(scene.change)
        let redlock = try Redlock.forTest([server.url(user: scene.user, database: scene.database)])
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .zero)
        }
        #expect([.unavailable, .accessDenied].contains(error?.code))
        let detail = error?.votes.first?.detail ?? ""
        for words in scene.words { #expect(detail.contains(words), "\(detail)") }
        #expect(![SQLUser.client, .poor].map(\.password).contains { detail.contains($0) })
        await redlock.shutdown()
    }

    @Test("a wrong password or a missing permission ends any wait", arguments: SQLStore.allCases)
    func denied(on store: SQLStore) async throws {
        let server = try await store.start()
        for user in ["client:wrong", SQLUser.poor.login] {
            let redlock = try Redlock.forTest([server.url(user: user)])
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.acquire("r", waitingUpTo: .seconds(30))
            }
            #expect(error?.code == .accessDenied, "\(user)")
            await redlock.shutdown()
        }
    }
}
#endif
