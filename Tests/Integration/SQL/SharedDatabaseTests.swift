#if PostgreSQL && MySQL
import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Locks in an application's database", .timeLimit(.minutes(4)), .throttled(.servers))
struct SharedDatabaseTests {
    /// The roles of a PostgreSQL database. `first` runs `redlock init`, and `second` takes a lock.
    struct Roles: CustomTestStringConvertible {
        let testDescription: String
        let statements: String
        /// Whether `second` may run `redlock init` again.
        var trustsOwner = true

        static let ordinary = [
            Roles(
                testDescription: "superusers in another role's database",
                statements:
                    "ALTER ROLE first SUPERUSER; ALTER ROLE second SUPERUSER; ALTER DATABASE locks OWNER TO poor"),
            Roles(
                testDescription: "a managed service's administrator, with default privileges for others",
                statements: """
                    ALTER ROLE first CREATEROLE CREATEDB; ALTER DATABASE locks OWNER TO first;
                    ALTER DEFAULT PRIVILEGES FOR ROLE first GRANT ALL ON TABLES TO second, poor
                    """),
            Roles(
                testDescription: "a migration role beside an application role",
                statements: """
                    GRANT CREATE ON SCHEMA public TO first;
                    ALTER DEFAULT PRIVILEGES FOR ROLE first GRANT SELECT, INSERT, UPDATE, DELETE ON TABLES TO second
                    """, trustsOwner: false),
            Roles(
                testDescription: "rotating logins that act as one role",
                statements: """
                    GRANT CREATE ON SCHEMA public TO poor; GRANT poor TO first, second; ALTER ROLE first SET role = poor;
                    ALTER ROLE second SET role = poor
                    """),
            Roles(
                testDescription: "a migration role that can become the application role",
                statements: """
                    GRANT CREATE ON SCHEMA public TO first; GRANT second TO first;
                    ALTER DEFAULT PRIVILEGES FOR ROLE first GRANT ALL ON TABLES TO second
                    """),
        ]
    }

    @Test("After init, each role with permissions on the table can lock", arguments: Roles.ordinary)
    func roles(_ roles: Roles) async throws {
        let server = try await PostgreSQLServer.start(isInitialized: false)
        try server.administrate(
            """
            DROP TABLE redlock; CREATE ROLE first LOGIN PASSWORD 'secret'; CREATE ROLE second LOGIN PASSWORD 'secret';
            \(roles.statements)
            """)
        for (user, succeeds) in [("first", true), ("second", roles.trustsOwner), ("first", true)] {
            let url = server.url(user: "\(user):secret")
            let outcome = try await CLI.run(["init", "--never-used", "--node", url])
            #expect((outcome.status == .exited(0)) == succeeds, "\(user): \(outcome.lines)")
            let run = try await CLI.run(["run", "--node", url, "job", "--", "true"])
            #expect(run.status == .exited(0), "\(user): \(run.lines)")
        }
    }

    @Test("Grants on all tables and row security stop neither a holder nor a new client")
    func migrations() async throws {
        let server = try await PostgreSQLServer.start()
        try server.administrate("ALTER ROLE client CREATEROLE CREATEDB; ALTER TABLE redlock OWNER TO client")
        let redlock = try Redlock.forTest([server.url])
        let lease = try await redlock.acquire("leader", ttl: .seconds(300), waitingUpTo: .zero)
        for migration in [
            "GRANT ALL ON ALL TABLES IN SCHEMA public TO poor", "ALTER TABLE redlock ENABLE ROW LEVEL SECURITY",
            "CREATE POLICY everything ON redlock USING (true); ALTER TABLE redlock FORCE ROW LEVEL SECURITY",
        ] {
            try server.administrate(migration)
            try await lease.extend()
            #expect(try await Redlock.firstAnswer(of: server.url) == "granted", "\(migration)")
        }
        await lease.release()
        await redlock.shutdown()
    }

    @Test("A trigger that needs the application's search_path is named as the cause, and the advice works")
    func auditTrigger() async throws {
        let server = try await PostgreSQLServer.start()
        try server.administrate(
            """
            CREATE TABLE audit (); GRANT ALL ON audit TO client;
            CREATE FUNCTION record() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit DEFAULT VALUES; RETURN NEW; END';
            CREATE TRIGGER log BEFORE INSERT ON redlock FOR EACH ROW EXECUTE FUNCTION record()
            """)
        #expect(try await Redlock.firstAnswer(of: server.url).contains("give its function its own search_path"))
        try server.administrate("ALTER FUNCTION record() SET search_path = public")
        #expect(try await Redlock.firstAnswer(of: server.url) == "granted")
    }

    /// Slow: the client must have time to replace its connection several times.
    @Test(
        "While a synchronous standby is away, a service leaves few sessions, a new process does not write, and all name the cause",
        arguments: [SQLStore.postgreSQL, .mariaDB])
    func stall(on store: SQLStore) async throws {
        let server = try await store.start(settings: store(postgreSQL: [], mariaDB: ["--log-bin", "--sync-binlog=1"]))
        // As with rotating logins, the client acts as another role.
        try server.administrate(
            store(
                postgreSQL:
                    "GRANT SELECT, INSERT, UPDATE, DELETE ON redlock TO poor; REVOKE ALL ON redlock FROM client; "
                    + "ALTER ROLE client NOINHERIT; GRANT poor TO client; ALTER ROLE client SET role = poor",
                mariaDB: "SELECT 1"))
        func doctor() async throws -> String {
            try await CLI.run(["doctor", "--json", "--node", server.url]).lines.joined()
        }
        #expect(try await !doctor().contains("synchronous"))
        let (redlock, events) = try Redlock.observed([server.url]) { $0.nodeTimeout = .milliseconds(500) }
        await events.nodesConnected(1)
        let stall = store(
            postgreSQL: ["ALTER SYSTEM SET synchronous_standby_names = '*'", "SELECT pg_reload_conf()"],
            mariaDB: ["SET GLOBAL rpl_semi_sync_master_timeout = 1000000, rpl_semi_sync_master_enabled = 1"])
        for statement in stall { try server.administrate(statement) }
        try await eventually("the doctor knows before any commit waits") { try await doctor().contains("synchronous") }

        let end = ContinuousClock.now + .seconds(40)
        while ContinuousClock.now < end {
            _ = try? await redlock.acquire(
                "order \(UInt64.random(in: 0 ... .max))", ttl: .seconds(30), waitingUpTo: .zero)
            try await Task.sleep(for: .milliseconds(500))
        }
        let waiting = store(
            postgreSQL: "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'",
            mariaDB: "SELECT count(*) FROM information_schema.processlist WHERE user = 'client' AND time > 3")
        #expect(["1", "2"].contains(try server.administrate(waiting)))
        let late = try Redlock.forTest([server.url])
        #expect(await late.answer().contains("commits are waiting for a synchronous standby"))
        #expect(try await doctor().contains("commits are waiting for a synchronous standby"))

        let cure = store(
            postgreSQL: ["ALTER SYSTEM RESET synchronous_standby_names", "SELECT pg_reload_conf()"],
            mariaDB: ["SET GLOBAL rpl_semi_sync_master_enabled = 0"])
        for statement in cure { try server.administrate(statement) }
        for client in [redlock, late] {
            try await eventually("the client recovers") { await client.answer() == "granted" }
            await client.shutdown()
        }
    }

    @Test("A role with synchronous_commit = local needs no standby, and the doctor agrees")
    func localCommits() async throws {
        let server = try await PostgreSQLServer.start()
        try server.administrate("ALTER ROLE client SET synchronous_commit = local")
        try server.administrate("ALTER SYSTEM SET synchronous_standby_names = '*'")
        server.kill()
        try await server.start()
        #expect(try await Redlock.firstAnswer(of: server.url) == "granted")
        for (user, isStalled) in [(SQLUser.client, false), (.admin, true)] {
            let report = try await CLI.run(["doctor", "--json", "--node", server.url(user: user.login)])
            #expect(report.lines.joined().contains("synchronous standby") == isStalled)
        }
    }

    @Test("A holder whose session freezes replaces it, and does so again after a renewal")
    func frozenSessions() async throws {
        let server = try await PostgreSQLServer.start()
        defer { server.resume() }
        let (redlock, _) = try Redlock.observed([server.url]) { $0.nodeTimeout = .milliseconds(500) }
        let lease = try await redlock.acquire("leader", ttl: .seconds(300), waitingUpTo: .seconds(60))
        for _ in 1...2 {
            let sessions = try server.administrate("SELECT pid FROM pg_stat_activity WHERE usename = 'client'")
            for id in sessions.split(separator: "\n").compactMap({ pid_t($0) }) { kill(id, SIGSTOP) }
            try await eventually("a renewal succeeds") { (try? await lease.extend()) != nil }
        }
        await lease.release()
        await redlock.shutdown()
    }
}
#endif
