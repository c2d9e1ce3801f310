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

@Suite("redlock admin forget-counters on other stores", .timeLimit(.minutes(2)), .throttled(.servers))
struct StoreNumberTests {
    /// Slow: servers of each store start.
    @Test(
        "forget-counters deletes old SQL and etcd counters by prefix; new tokens exceed the low-water mark",
        arguments: OtherStore.all
    )
    func forget(on store: OtherStore) async throws {
        let server = try await store.start()
        let (old, new): (Int64, Int64) = (1_000_000, 4_000_000_000_000_000)
        for name in ["lock:a", "lock:b", "other"] { server.setFencingCounter(of: name, to: old) }
        server.setFencingCounter(of: "lock:new", to: new)
        func run(_ words: String...) async throws -> String {
            let command = [Programs.redlock, "admin", "forget-counters", "--older-than", "1h", "--key-prefix", "lock:"]
            let outcome = try await Programs.run(command + words + ["--node", server.url])
            #expect(outcome.status == .exited(0), "\(outcome.lines)")
            return outcome.lines.joined()
        }
        #expect(try await run("--dry-run").contains("3 counters, 2 would be deleted"))
        #expect(server.fencingCounter(of: "lock:a") == old)
        #expect(try await run().contains("3 counters, 2 deleted"))
        let left = ["lock:a", "lock:b", "other", "lock:new"].map { server.fencingCounter(of: $0) }
        #expect(left == [nil, nil, old, new])

        server.kill()
        let command = [Programs.redlock, "admin", "forget-counters", "--older-than", "1h", "--node", server.url]
        let failed = try await Programs.run(command)
        #expect(failed.status == .exited(69) && failed.lines.joined().contains("not finished"), "\(failed.lines)")
        try await server.start()

        server.setLowWaterMark(to: (1 << 52) + 1)
        let refused = try await Programs.run(command)
        #expect(refused.status == .exited(69) && refused.lines.joined().contains("Correct it"), "\(refused.lines)")
        #expect(server.fencingCounter(of: "other") == old)

        // As if this client's clock were years behind the low-water mark.
        server.setLowWaterMark(to: new)
        #expect(try await run("--dry-run").contains("low-water mark \(new)"))
        let (redlock, events) = try Redlock.observed([server.url]) { $0.fencing = true }
        await events.nodesConnected(1)
        let lease = try await redlock.acquire("lock:a", ttl: .seconds(60), waitingUpTo: .zero)
        #expect(lease.fencingTokenIfAny == new + 1)
        await lease.release()
        await redlock.shutdown()
    }

    #if Etcd
    @Test("forget-counters leaves etcd unchanged if the low-water mark is not a 19-digit number")
    func malformedLowWaterMark() async throws {
        let server = try await EtcdServer.start()
        server.setFencingCounter(of: "r", to: 1_000_000)
        for text in ["1700000000000000", "", "#bad"] {
            server.setLowWaterMark(text: text)
            let outcome = try await CLI.run([
                "admin", "forget-counters", "--older-than", "1h", "--node", server.url,
            ])
            #expect(outcome.status == .exited(69) && server.fencingCounter(of: "r") == 1_000_000, "\(text)")
        }
        // A lock fails at such a low-water mark, and does not take it for another holder.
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
