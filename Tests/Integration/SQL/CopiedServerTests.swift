#if PostgreSQL || MySQL
import RedlockServers
import Redlock
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// More ways in which a server gets the data of another one. All clients are new.
@Suite(
    "A SQL server with the data of another", .slow("each test has two servers"), .timeLimit(.minutes(4)),
    .throttled(.servers))
struct CopiedServerTests {
    /// Starts a server on the backup of another one, and returns what a client is told.
    private func answer(of target: any SQLTestServer, onBackUpOf source: any SQLTestServer) async throws -> String {
        target.kill()
        try ServerProcess.run(["mv", "\(source.process.folder)/backup", target.process.folder])
        try target.restore()
        try await target.start()
        return try await Redlock.firstAnswer(of: target.url)
    }

    @Test("A delayed replica gives no locks, and is quarantined after its promotion", arguments: SQLStore.allCases)
    func delayedReplica(on store: SQLStore) async throws {
        let primary = try await store.start(settings: store(postgreSQL: [], mariaDB: ["--log-bin"]))
        #expect(try await Redlock.firstAnswer(of: primary.url) == "granted")
        let replica = try await primary.standby()
        let delay = store(
            postgreSQL: ["ALTER SYSTEM SET recovery_min_apply_delay = '1h'", "SELECT pg_reload_conf()"],
            mariaDB: ["STOP REPLICA", "CHANGE MASTER TO MASTER_DELAY = 3600", "START REPLICA"],
            mySQL: ["STOP REPLICA", "CHANGE REPLICATION SOURCE TO SOURCE_DELAY = 3600", "START REPLICA"])
        for statement in delay { try replica.administrate(statement) }
        primary.occupy("resource", for: .seconds(600))
        #expect(try await Redlock.firstAnswer(of: replica.url).contains("replica"))
        primary.kill()
        try replica.promote()
        let answer = try await Redlock.firstAnswer(of: replica.url)
        #expect(answer.contains(replaced))
    }

    #if PostgreSQL
    @Test("A former primary is quarantined after `pg_rewind`, which takes its last locks away")
    func rewound() async throws {
        let old = try await PostgreSQLServer.start(settings: ["-c", "wal_log_hints=on", "-c", "wal_keep_size=64MB"])
        #expect(try await Redlock.firstAnswer(of: old.url) == "granted")
        let new = try await onOwnThread { try old.startedStandby() }
        try new.promote()
        old.occupy("resource", for: .seconds(600))
        try await onOwnThread { try old.rewind(to: new) }
        try await old.start()
        try await eventually("it has recovered") { (try? old.administrate("SELECT pg_is_in_recovery()")) == "f" }
        #expect(old.value(of: "resource") == nil)
        #expect(try await Redlock.firstAnswer(of: old.url).contains(replaced))
    }
    #endif

    #if MySQL
    @Test("A clone of a MySQL server is quarantined", .enabled(if: MySQLServer.Product.mySQL.isInstalled))
    func clone() async throws {
        let source = try await MySQLServer.start(.mySQL, settings: ["--plugin-load-add=mysql_clone.so"])
        let target = try await MySQLServer.start(.mySQL)
        #expect(try await Redlock.firstAnswer(of: source.url) == "granted")
        try source.administrate("CLONE LOCAL DATA DIRECTORY = '\(source.process.folder)/backup'")
        #expect(try await answer(of: target, onBackUpOf: source).contains(replaced))
    }

    @Test(
        "The members of a Galera cluster share their locks, and have one vote",
        .enabled(if: GaleraMember.isInstalled))
    func galeraMembers() async throws {
        let founder = try await GaleraMember()
        let first = founder.server
        let second = try await GaleraMember(joining: founder).server
        try await eventually("the second member serves") {
            try await Redlock.firstAnswer(of: second.url, quarantine: .seconds(1)) == "granted"
        }
        let (both, events) = try Redlock.observed([first.url, second.url])
        await events.wait(for: .sameServer)
        await both.shutdown()
        first.occupy("resource", for: .seconds(600))
        #expect(try await Redlock.firstAnswer(of: second.url, quarantine: .seconds(1)).hasPrefix("heldByAnother"))
    }
    #endif
}
#endif
