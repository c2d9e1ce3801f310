#if PostgreSQL && MySQL
import Redlock
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("A holder that cannot log in to its SQL server again", .timeLimit(.minutes(3)), .throttled(.servers))
struct SQLPrimaryCheckTests {
    enum Replica: CaseIterable {
        case none, following, promoted
    }

    /// Only a user with the PROCESS privilege can count the replicas of MySQL.
    private func start(_ store: SQLStore) async throws -> any SQLTestServer {
        let primary = try await store.start(
            settings: store(postgreSQL: [], mariaDB: ["--log-bin", "--performance-schema=ON"]))
        if store == .mySQL { try primary.administrate("GRANT PROCESS ON *.* TO client") }
        return primary
    }

    @Test(
        "Renewals count unless a replica has left, which may have been promoted", arguments: SQLStore.allCases,
        Replica.allCases)
    func cutOff(on store: SQLStore, replica: Replica) async throws {
        let primary = try await start(store)
        let standby = replica == .none ? nil : try await primary.standby()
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
        if replica == .promoted { try standby?.promote() }
        // MySQL and MariaDB notice that at the second heartbeat. No renewal is due in this time.
        try await Task.sleep(for: primaryCheckLifetime + .seconds(3))
        let isExtended = (try? await lease.extend()) != nil
        #expect(isExtended == (replica != .promoted))

        // The connection has stayed open in all cases.
        await lease.release()
        #expect(primary.value(of: "r") == nil)
        await redlock.shutdown()
    }
}
#endif
