#if PostgreSQL && MySQL
import Redlock
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("A holder that cannot log in to its SQL server again", .timeLimit(.minutes(3)), .throttled(.servers))
struct SQLPrimaryCheckTests {
    @Test(
        "Renewals count after a replication client has left, which may have been a backup or a change feed",
        arguments: SQLStore.allCases)
    func cutOff(on store: SQLStore) async throws {
        let primary = try await store.start(settings: store(postgreSQL: [], mariaDB: ["--log-bin"]))
        let standby = try await primary.standby()
        var link = LinkSettings(port: primary.port)
        link.serverSpeaksFirst = store != .postgreSQL
        let proxy = try LinkProxy(links: [link])
        try proxy.start()
        defer { proxy.stop() }
        let (redlock, _) = try Redlock.withQuarantine([
            primary.url.replacing(":\(primary.port)", with: ":\(proxy.ports[0])")
        ])
        let lease = try await redlock.acquire("r", ttl: .seconds(300), waitingUpTo: .seconds(60))
        // No event shows that a primary check has expired. After this time, only a new dial or evidence lets a vote
        // count.
        let primaryCheckLifetime = Duration.seconds(3)
        try await Task.sleep(for: primaryCheckLifetime)
        try await lease.extend()

        proxy.change(0) { $0.port = 1 }
        try standby.promote()
        try await Task.sleep(for: primaryCheckLifetime + .seconds(3))
        try await lease.extend()
        await lease.release()
        #expect(primary.value(of: "r") == nil)
        await redlock.shutdown()
    }
}
#endif
