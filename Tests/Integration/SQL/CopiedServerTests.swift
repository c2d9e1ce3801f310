#if PostgreSQL || MySQL
import RedlockServers
import RedlockPlatform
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

    private static let galera = "/usr/lib/galera/libgalera_smm.so"

    @Test(
        "The members of a Galera cluster share their locks, and have one vote",
        .enabled(if: unsafe access(galera, R_OK) == 0))
    func galeraMembers() async throws {
        // Each member has a port for the group, and two for transfers of data.
        let reserved = try (0..<6).map { _ in try ServerProcess() }
        func start(_ member: Int, joining group: String) async throws -> MySQLServer {
            let addresses = reserved[(3 * member)...].map { "127.0.0.1:\($0.port)" }
            return try await MySQLServer.start(
                .mariaDB,
                settings: [
                    "--binlog-format=ROW", "--innodb-autoinc-lock-mode=2", "--wsrep-on=ON",
                    "--wsrep-provider=\(Self.galera)",
                    "--wsrep-cluster-address=gcomm://\(group)", "--wsrep-node-address=\(addresses[0])",
                    "--wsrep-provider-options=gmcast.listen_addr=tcp://\(addresses[0]);ist.recv_addr=\(addresses[1]);gcache.size=4M",
                    "--wsrep-sst-receive-address=\(addresses[2])",
                ], isInitialized: false)
        }
        let first = try await start(0, joining: "")
        let second = try await start(1, joining: "127.0.0.1:\(reserved[0].port)")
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
