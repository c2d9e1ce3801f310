#if PostgreSQL || MySQL || Etcd
import RedlockHost
import RedlockServers
import Redlock
import RedlockIO
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

#if PostgreSQL || MySQL
/// The command on nodes of other stores than Redis.
@Suite("The command redlock with SQL nodes", .timeLimit(.minutes(2)), .throttled(.servers))
struct SQLCommandTests {
    /// What it printed, with single spaces: long lines are wrapped.
    private typealias Outcome = (text: String, status: ChildProcess.Status)

    private static func redlock(_ words: String...) async throws -> Outcome {
        let outcome = try await CLI.run(words)
        return (Self.words(in: outcome.lines.joined(separator: " ")), outcome.status)
    }

    private static func words(in text: String) -> String {
        text.split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }

    @Test("redlock init can run side by side on a database without a table", arguments: SQLStore.allCases)
    func parallelInit(store: SQLStore) async throws {
        let server = try await store.start()
        try server.administrate("DROP TABLE redlock")
        let words = CLI.words(["init", "--never-used"], on: [server.url(user: SQLUser.admin.login)])
        for process in try (1...6).map({ _ in try Conversation(words) }) {
            await process.skip(to: "the nodes are ready")
            await process.expect(exit: 0)
        }
    }

    @Test("redlock init creates the table once, and a client can lock then", arguments: SQLStore.allCases)
    func initialise(on store: SQLStore) async throws {
        let server = try await store.start()
        try server.administrate("DROP TABLE redlock" + store(postgreSQL: "", mariaDB: "; SET GLOBAL autocommit = 0"))
        let admin = server.url(user: SQLUser.admin.login)

        let dry = try await Self.redlock("init", "--dry-run", "--node", admin)
        #expect(dry.status == .exited(0))
        #expect(dry.text.contains(Self.words(in: try #require(try store.table))))
        #expect(!dry.text.contains(SQLUser.admin.password))

        let denied = try await Self.redlock("init", "--never-used", "--node", server.url)
        #expect(denied.status == .exited(69))
        let words = store(postgreSQL: "permission denied for schema public", mariaDB: "CREATE command denied")
        #expect(denied.text.contains(words), "\(denied.text)")

        for words in ["created", "already exists"] {
            let made = try await Self.redlock("init", "--never-used", "--node", admin)
            #expect(made.status == .exited(0))
            #expect(made.text.contains(words), "\(made.text)")
        }
        let run = try await Self.redlock("run", "--node", admin, "job", "--", "echo", "done")
        #expect(run.status == .exited(0))
        #expect(run.text == "done")

        try server.administrate("BEGIN; UPDATE redlock SET owner = 'redlock table version 0'; COMMIT")
        let other = try await Self.redlock("init", "--never-used", "--node", admin)
        #expect(other.status == .exited(69))
        #expect(other.text.contains("unknown format"), "\(other.text)")
    }

    @Test("redlock doctor reports a node's durability, its permissions and its settings", arguments: SQLStore.allCases)
    func doctor(on store: SQLStore) async throws {
        let server = try await store.start()
        func examine(_ user: String = SQLUser.client.login) async throws -> Outcome {
            try await Self.redlock(
                "doctor", "--time-limit", "20s", "--node", server.url(user: user))
        }
        // A single node is a warning.
        let fine = try await examine()
        #expect(fine.status == .exited(0))
        let name = store(postgreSQL: "PostgreSQL", mariaDB: "MariaDB")
        #expect(fine.text.contains("votes") && fine.text.contains(name), "\(fine.text)")
        #expect(!fine.text.contains("lose commits"), "\(fine.text)")

        let unknown = try await examine("client:wrong")
        #expect(unknown.status == .exited(69))
        let denial = store(postgreSQL: "password authentication failed", mariaDB: "Access denied for user 'client'")
        #expect(unknown.text.contains(denial), "\(unknown.text)")
        let poor = try await examine(SQLUser.poor.login)
        #expect(poor.text.contains("GRANT SELECT, INSERT, UPDATE, DELETE"), "\(poor.text)")

        try server.administrate(
            store(
                postgreSQL: "ALTER SYSTEM SET fsync = off", mariaDB: "SET GLOBAL innodb_flush_log_at_trx_commit = 2"))
        try server.administrate(store(postgreSQL: "SELECT pg_reload_conf()", mariaDB: "SELECT 1"))
        try await eventually("it is reported") { try await examine().text.contains("can lose commits") }

        server.kill()
        let gone = try await examine()
        #expect(gone.text.contains("the server refused the connection"), "\(gone.text)")
    }

    @Test("redlock status says who holds a lock", arguments: SQLStore.allCases)
    func status(on store: SQLStore) async throws {
        let server = try await store.start()
        let free = try await Self.redlock("status", "--node", server.url, "job")
        #expect(free.text.contains("free"), "\(free.text)")
        let held = try await Self.redlock(
            "run", "--node", server.url, "--holder", "nightly", "job", "--", Programs.redlock,
            "status",
            "--node", server.url, "job")
        #expect(held.text.contains("nightly"), "\(held.text)")
    }

    /// Slow: each dial takes 5 s.
    @Test("The subcommands work although a name lookup takes 5 s", arguments: SQLStore.allCases)
    func slowLookup(on store: SQLStore) async throws {
        let server = try await store.start()
        let url = server.url.replacing("127.0.0.1", with: "slow.test")
        let shell = try await preloading(Programs.shim("lookup")) + ["R=\(Programs.redlock)", "REDLOCK_NODES=\(url)"]
        let commands = try [
            "run -n job -- true", "status other | grep 'is free'", "doctor", "list --key-prefix other:",
            "extend $($R acquire ticket)",
        ].map {
            try Conversation(shell + ["sh", "-c", "exec $R \($0)"])
        }
        for command in commands { await command.expect(exit: 0) }
        withExtendedLifetime(server) {}
    }
}
#endif

@Suite("The low-water mark on SQL and etcd", .timeLimit(.minutes(2)), .throttled(.servers))
struct StoreNumberTests {
    @Test("A new token exceeds the low-water mark, also if the client's clock is far behind", arguments: OtherStore.all)
    func aboveMark(on store: OtherStore) async throws {
        let server = try await store.start()
        let mark: Int64 = 4_000_000_000_000_000
        server.setLowWaterMark(to: mark)
        let (redlock, events) = try Redlock.observed([server.url]) { $0.fencing = true }
        await events.nodesConnected(1)
        let lease = try await redlock.acquire("lock:a", ttl: .seconds(60), waitingUpTo: .zero)
        #expect(lease.fencingTokenIfAny == mark + 1)
        await lease.release()
        await redlock.shutdown()
    }

    #if Etcd
    @Test("A low-water mark that is not a 19-digit number fails a fenced lock, and is not taken for another holder")
    func malformedLowWaterMark() async throws {
        let server = try await EtcdServer.start()
        server.setLowWaterMark(text: "1700000000000000")
        let (redlock, events) = try Redlock.observed([server.url]) { $0.fencing = true }
        await events.nodesConnected(1)
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("new", ttl: .seconds(60), waitingUpTo: .zero)
        }
        #expect(error?.code == .unavailable && error?.votes.first?.detail?.contains("19-digit") == true)
        await redlock.shutdown()
    }
    #endif
}
#endif
