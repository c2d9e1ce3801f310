#if PostgreSQL && MySQL
import Redlock
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("A holder that cannot log in to its SQL server again", .timeLimit(.minutes(3)), .throttled(.servers))
struct SQLConfirmationTests {
    @Test(
        "Renewals count only if the server has never had a replica, which may have been promoted",
        arguments: [SQLStore.postgreSQL, .mariaDB], [false, true])
    func cutOff(on store: SQLStore, hasReplica: Bool) async throws {
        let primary = try await store.start(settings: store(postgreSQL: [], mariaDB: ["--log-bin"]))
        let standby = hasReplica ? try await primary.standby() : nil
        var link = LinkSettings(port: primary.port)
        link.serverSpeaksFirst = store == .mariaDB
        let proxy = try LinkProxy(links: [link])
        try proxy.start()
        defer { proxy.stop() }
        let (redlock, _) = try Redlock.withQuarantine([
            primary.url.replacing(":\(primary.port)", with: ":\(proxy.ports[0])")
        ])
        let lease = try await redlock.acquire("r", ttl: .seconds(300), waitingUpTo: .seconds(60))
        // No event shows the end of a confirmation. After this time, only a new dial or evidence lets a vote count.
        let confirmationLifetime = Duration.seconds(3)
        try await Task.sleep(for: confirmationLifetime)
        try await lease.extend()

        proxy.change(0) { $0.port = 1 }
        try standby?.promote()
        try await Task.sleep(for: confirmationLifetime)
        let isExtended = (try? await lease.extend()) != nil
        #expect(isExtended == !hasReplica)

        // The connection has stayed open in both cases.
        await lease.release()
        #expect(primary.value(of: "r") == nil)
        await redlock.shutdown()
    }
}
#endif
