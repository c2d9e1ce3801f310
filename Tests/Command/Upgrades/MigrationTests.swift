#if PostgreSQL || MySQL
import Redlock
import RedlockHost
import RedlockIO
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("redlock init migrates an older table", .timeLimit(.minutes(4)), .throttled(.servers))
struct MigrationTests {
    private func text(_ words: String..., on url: String) async throws -> String {
        try await CLI.run(words, on: [url]).lines.joined(separator: "\n")
    }

    @Test(
        "A client names the command, also after an interruption", arguments: SQLStore.allCases)
    func interrupted(on store: SQLStore) async throws {
        let (server, _) = try await store.start(withTableOf: "5ecdf99b")
        let rows = try server.lockRows()
        let advice = "run `redlock init` to migrate it"
        #expect(try await text("run", "-n", "job", "--", "true", on: server.url).contains(advice))
        let refusal = try await text("init", on: server.url)
        #expect(
            refusal.contains(store(postgreSQL: "role that owns the table", mariaDB: "ALTER command denied")),
            "\(refusal)")

        try server.administrate(
            "ALTER TABLE redlock RENAME COLUMN token TO owner; ALTER TABLE redlock RENAME COLUMN number TO fencing_token"
        )
        #expect(try await text("status", "hold", on: server.url).contains(advice))
        #expect(try await text("init", on: server.url).contains("was migrated"))
        #expect(try server.lockRows() == rows)
    }

    @Test("Processes that migrate at once all succeed", arguments: SQLStore.allCases)
    func together(on store: SQLStore) async throws {
        let (server, _) = try await store.start(withTableOf: "dd6d4f9")
        let all = try (0..<4).map { _ in
            try Conversation(CLI.words(["init"], on: [server.url(user: SQLUser.admin.login)]))
        }
        for process in all { await process.expect(exit: 0) }
        #expect(try await text("status", "hold", on: server.url).contains("web-1"))
    }

    @Test("The other nodes of a list are not declared empty", arguments: SQLStore.allCases.prefix(1))
    func otherNodes(on store: SQLStore) async throws {
        let (server, _) = try await store.start(withTableOf: "5ecdf99b")
        let cluster = try await startCluster(nodes: 1, isInitialized: false)
        let nodes = [server.url(user: SQLUser.admin.login)] + cluster.urls
        let outcome = try await CLI.run(["init", "--never-used", "--quarantine", "1s"], on: nodes)
        #expect(outcome.status == .exited(0) && !outcome.lines.joined().contains("declared"), "\(outcome.lines)")
        #expect(try await Redlock.firstAnswer(of: cluster.urls[0]).hasPrefix("quarantined"))
    }

    @Test("A newer table is called newer, and stays as it is", arguments: SQLStore.allCases)
    func newer(on store: SQLStore) async throws {
        let server = try await store.start()
        try server.administrate("UPDATE redlock SET owner = 'redlock table version 10' WHERE resource = ''")
        let url = server.url(user: SQLUser.admin.login)
        for message in [try await text("init", on: url), try await text("run", "-n", "job", "--", "true", on: url)] {
            #expect(
                message.contains("newer format (version 10)") && message.contains("upgrade this client"), "\(message)")
        }
    }

    #if MySQL
    @Test("A replica's table is not migrated")
    func replica() async throws {
        let (server, _) = try await SQLStore.mariaDB.start(withTableOf: "5ecdf99b")
        try server.administrate("SET GLOBAL read_only = 1")
        #expect(try await text("init", on: server.url(user: SQLUser.admin.login)).contains("is a replica"))
        #expect(try server.administrate("SELECT token FROM redlock WHERE resource = ''") == "redlock table version 2")
    }
    #endif
}

extension SQLStore {
    /// Starts a server with the table of a fixture, whose rows have as much time left as when it was written.
    func start(withTableOf commit: String) async throws -> (any SQLTestServer, Dump) {
        let server = try await start(isInitialized: false)
        let dump = try Dump("\(commit)-\(self(postgreSQL: "postgresql", mariaDB: "mysql")).sql")
        let age = WallClock.microseconds / 1_000_000 - dump.time
        try server.administrate(
            """
            DROP TABLE redlock; \(dump.lines.joined(separator: "\n"))
            UPDATE redlock SET expires = expires + INTERVAL '\(age)' SECOND WHERE expires > '2000-01-01';
            GRANT SELECT, INSERT, UPDATE, DELETE ON redlock TO client
            """)
        return (server, dump)
    }
}

extension SQLTestServer {
    /// All rows but the version row.
    func lockRows() throws -> String {
        try administrate("SELECT * FROM redlock WHERE resource <> '' ORDER BY resource")
    }
}
#endif
