#if PostgreSQL || Etcd
import Redlock
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Waiters on PostgreSQL and etcd", .throttled(.servers))
struct HandOverNoticeTests {
    @Test(
        "A grant costs few attempts, even with 24 waiting clients", arguments: OtherStore.all.filter(\.announcesGrants))
    func crowd(on store: OtherStore) async throws {
        let server = try await store.start()
        let attempts = Locked(0)
        var configuration = Redlock.Configuration()
        configuration.observe { if $0.kind == .attempt { attempts.withLock { $0 += 1 } } }
        let clients = try (0..<24).map { _ in try Redlock(nodes: [server.url], configuration: configuration) }
        try await withThrowingDiscardingTaskGroup { group in
            for client in clients {
                group.addTask {
                    try await client.withLock("hot", waitingUpTo: .seconds(300)) { _ in
                        try await Task.sleep(for: .milliseconds(150))
                    }
                }
            }
        }
        // Each client tries when it arrives, when it has subscribed, and when it wins. If all tried at each release,
        // 276 more attempts would fail.
        #expect(attempts.withLock { $0 } < 24 * 3 + 180)
        for client in clients { await client.shutdown() }
    }
}

extension OtherStore {
    fileprivate var announcesGrants: Bool { !"\(self)".contains("mariaDB") && !"\(self)".contains("mySQL") }
}
#endif
