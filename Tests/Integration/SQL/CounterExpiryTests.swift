#if PostgreSQL || MySQL || Etcd
import Redlock
import RedlockCore
import RedlockIO
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Fencing counters expire on SQL and etcd", .timeLimit(.minutes(3)), .throttled(.servers))
struct CounterExpiryTests {
    /// Takes fenced locks with rising names until the clean-ups have deleted the counter.
    private func lock(with redlock: Redlock, until server: any StoreServer, lacks name: String) async throws {
        try await eventually("the counter of \(name) is deleted") {
            try await redlock.withLock("work:\(WallClock.microseconds)", .fenced, waitingUpTo: .seconds(30)) { _ in }
            return server.fencingCounter(of: name) == nil
        }
    }

    @Test("Old counters of free locks go, and the mark replaces them", arguments: OtherStore.all)
    func expiry(on store: OtherStore) async throws {
        let server = try await store.start()
        let now = WallClock.microseconds
        let (old, future) = (now - 2 * LowWaterMark.lag, now + 1_000 * LowWaterMark.lag)
        for (name, counter) in [("held", old), ("future", future), ("old", old)] {
            server.setFencingCounter(of: name, to: counter)
        }
        server.occupy("held", for: .seconds(600))
        let (redlock, _) = try Redlock.observed([server.url])
        try await lock(with: redlock, until: server, lacks: "old")
        // The scan comes back to the start, although new names keep appearing at the end.
        server.setFencingCounter(of: "again", to: old)
        try await lock(with: redlock, until: server, lacks: "again")
        await redlock.shutdown()
        #expect(["held", "future"].map { server.fencingCounter(of: $0) } == [old, future])
        let mark = try #require(server.lowWaterMark)
        #expect((old...WallClock.microseconds - LowWaterMark.lag).contains(mark))
    }

    #if PostgreSQL || MySQL
    @Test("No counter goes while the mark is implausible", arguments: SQLStore.allCases)
    func implausibleMark(on store: SQLStore) async throws {
        let server = try await store.start()
        server.setLowWaterMark(to: LowWaterMark.highest + 1)
        for (name, counter) in [("old", 1_000), ("work", 1_000), ("plain", Int64(0))] {
            server.setFencingCounter(of: name, to: counter)
        }
        let (redlock, _) = try Redlock.observed([server.url])
        try await eventually("a clean-up has passed") {
            try await redlock.withLock("work", .fenced, waitingUpTo: .seconds(30)) { _ in }
            return try server.administrate("SELECT count(*) FROM redlock WHERE fencing_token = 0") == "0"
        }
        await redlock.shutdown()
        #expect(server.fencingCounter(of: "old") == 1_000)
    }
    #endif
}
#endif
