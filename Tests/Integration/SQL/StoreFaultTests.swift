#if PostgreSQL || MySQL || Etcd
import RedlockServers
import RedlockPlatform
import Redlock
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// Servers that end and hang while clients contend.
@Suite("Servers of other stores that fail", .timeLimit(.minutes(5)), .throttled(.servers))
struct StoreFaultTests {
    private static let ttl = Duration.seconds(10)

    /// What the lock protects.
    private struct Sum {
        var value = 0
        var increments = 0
        var holders: [Lease] = []
        var overlaps = 0
    }

    /// Slow: each killed server recovers from its log.
    @Test(
        "While servers are killed and hang, no two clients hold the lock, and no increment is lost",
        arguments: OtherStore.all)
    func chaos(on store: OtherStore) async throws {
        var servers: [any StoreServer] = []
        for _ in 1...3 { servers.append(try await store.start()) }
        let clients = try (0..<8).map { _ in
            try Redlock.observed(servers.map(\.url)) { $0.nodeTimeout = .milliseconds(200) }.redlock
        }
        let sum = Locked(Sum())
        let work = clients.map { client in
            Task {
                while !Task.isCancelled {
                    guard let lease = try? await client.acquire("sum", ttl: Self.ttl, waitingUpTo: Self.ttl) else {
                        continue
                    }
                    let value = sum.withLock { sum in
                        // On a busy machine, a holder may wake up after the end of its lease.
                        if sum.holders.contains(where: \.isValid) { sum.overlaps += 1 }
                        sum.holders.append(lease)
                        return sum.value
                    }
                    try? await Task.sleep(for: .milliseconds(1))
                    sum.withLock { sum in
                        sum.holders.removeAll { $0 === lease }
                        guard lease.isValid else { return }
                        sum.value = value + 1
                        sum.increments += 1
                    }
                    await lease.release()
                }
            }
        }
        for fault in 0..<Faults.count {
            let server = servers[fault % servers.count]
            let before = sum.withLock { $0.increments }
            if fault % 2 == 0 { server.kill() } else { server.pause() }
            try await eventually("others go on") { sum.withLock { $0.increments } >= before + 10 }
            if fault % 2 == 0 { try await server.start() } else { server.resume() }
            try await eventually("all go on") { sum.withLock { $0.increments } >= before + 20 }
        }
        for task in work { task.cancel() }
        for task in work { await task.value }
        for client in clients { await client.shutdown() }
        let result = sum.withLock { $0 }
        #expect(result.overlaps == 0)
        #expect(result.value == result.increments)
        try await eventually("no key is left") { servers.allSatisfy { $0.keyCount == 0 } }
    }
}
#endif

#if PostgreSQL || MySQL
@Suite("Failover of SQL servers", .timeLimit(.minutes(2)), .throttled(.servers))
struct SQLFaultTests {
    private static let ttl = Duration.seconds(10)

    /// Slow: each standby starts from a copy of its primary.
    @Test("A standby gives no locks, and is quarantined from voting after its promotion", arguments: SQLStore.allCases)
    func failover(on store: SQLStore) async throws {
        let primary = try await store.start(settings: store(postgreSQL: [], mariaDB: ["--log-bin"]))
        #expect(try await Redlock.firstAnswer(of: primary.url) == "granted")
        let standby = try await primary.standby()
        let (redlock, events) = try Redlock.withQuarantine([standby.url])
        let replica = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .seconds(2))
        }
        #expect(replica?.votes.first?.detail?.contains("replica") == true, "\(replica?.description ?? "")")
        primary.kill()
        try standby.promote()
        await events.wait(for: .nodeQuarantined)
        #expect(await redlock.answer().contains(replaced))
        await redlock.shutdown()

        // A new client sees a server that has been running for a while.
        let (newcomer, handshakes) = try Redlock.withQuarantine([standby.url])
        await handshakes.wait(for: .nodeQuarantined)
        await newcomer.shutdown()
    }
}
#endif
