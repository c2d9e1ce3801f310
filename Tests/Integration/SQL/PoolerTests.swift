#if PostgreSQL
import RedlockServers
import Redlock
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// PostgreSQL servers that locks share with other programs.
@Suite("Locks as guests of a PostgreSQL server", .timeLimit(.minutes(2)), .throttled(.servers))
struct PoolerTests {
    private static let ttl = Duration.seconds(60)

    @Test(
        "Through PgBouncer, locks exclude, waiters are woken, and nothing stays in the sessions",
        arguments: [("session", 4), ("transaction", 1)])
    func pooled(mode: String, sessions: Int) async throws {
        let server = try await PostgreSQLServer.start()
        try server.administrate("ALTER ROLE client SET default_transaction_isolation = 'serializable'")
        let pooler = try await server.startPooler(mode, sessions: sessions)
        let url = "postgres://client@127.0.0.1:\(pooler.port)/locks"
        let (holder, _) = try Redlock.observed([url]) { $0.fencing = true }
        let (waiter, waiting) = try Redlock.observed([url]) { $0.fallbackDelay = .seconds(3_000) }
        let lease = try await holder.acquire("resource", ttl: .seconds(3_000), waitingUpTo: .zero)
        async let next = waiter.acquire("resource", ttl: Self.ttl, waitingUpTo: .seconds(3_000))
        await waiting.wait(for: .retry)
        try await lease.extend()
        await lease.release()
        try await next.release()
        await holder.shutdown()
        await waiter.shutdown()
        let question = """
            SELECT (SELECT count(*) FROM pg_settings WHERE source = 'session' AND setting <> reset_val
            AND name <> 'application_name' AND setting <> 'serializable') + (SELECT count(*) FROM pg_prepared_statements)
            + (SELECT count(*) FROM pg_listening_channels()) + (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory')
            """
        #expect(try ServerProcess.run(["psql", "-XqAt", url, "-c", question]) == "0\n")
    }

    @Test(
        "A grant does not count if PgBouncer has switched the connection to another database", arguments: [false, true])
    func failover(toSameServer: Bool) async throws {
        let first = try await PostgreSQLServer.start()
        let second = toSameServer ? first : try await PostgreSQLServer.start()
        try second.administrate("CREATE DATABASE copy TEMPLATE locks", in: "postgres")
        let pooler = try await first.startPooler(sessions: 1)
        let url = "postgres://client@127.0.0.1:\(pooler.port)"
        let (redlock, _) = try Redlock.observed(["\(url)/locks"])
        first.occupy("resource", for: .seconds(3_000))
        try ServerProcess.run([
            "sed", "-i", "s/port=\(first.port)/port=\(second.port) dbname=\(toSameServer ? "copy" : "locks")/",
            "\(pooler.folder)/settings",
        ])
        // This takes a probe with it, so the next one is not due for a second.
        #expect(await redlock.answer().hasPrefix("heldByAnother"))
        try ServerProcess.run(["psql", "-Xq", "\(url)/pgbouncer", "-c", "RELOAD", "-c", "WAIT_CLOSE"])
        #expect(await redlock.answer() != "granted")
        await redlock.shutdown()
    }

    @Test(
        "A client that waits for many locks uses a bounded number of advisory locks, and sees each release"
    )
    func manyWaiters() async throws {
        let server = try await PostgreSQLServer.start()
        let (holder, _) = try Redlock.observed([server.url])
        let (waiter, waiting) = try Redlock.observed([server.url]) { $0.fallbackDelay = .seconds(3_000) }
        var leases: [Lease] = []
        for number in 0..<100 {
            leases.append(try await holder.acquire("lock \(number)", ttl: .seconds(3_000), waitingUpTo: .zero))
        }
        let waiters = (0..<100).map { number in
            Task { try await waiter.acquire("lock \(number)", ttl: Self.ttl, waitingUpTo: .seconds(3_000)).release() }
        }
        try await eventually("all wait") { waiting.events.count { $0.kind == .retry && $0.attempt == 1 } == 100 }
        try await eventually("all listen") {
            try server.administrate("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'") == "25"
        }
        for lease in leases { await lease.release() }
        for task in waiters { _ = try await task.value }
        await holder.shutdown()
        await waiter.shutdown()
    }
}
#endif
