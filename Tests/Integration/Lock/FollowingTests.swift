import Redlock
import RedlockAdmin
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Following a leader on each store", .timeLimit(.minutes(4)), .throttled(.servers))
struct FollowingTests {
    private static let longest = String(repeating: "ü' \t", count: 204) + "\\%\0 "

    private static func lead(_ redlock: Redlock, announcing value: String) -> Task<Void, any Error> {
        Task { try await redlock.lead("scheduler", announcing: value) { await $0.lease.waitForLoss() } }
    }

    /// Returns a client that does not poll within the test's time, so that only a notification tells it of a change.
    private static func patientClient(of nodes: TestNodes) throws -> Redlock {
        var configuration = Redlock.Configuration.forTest
        configuration.fallbackDelay = .seconds(600)
        configuration.ttl = .seconds(600)
        return try nodes.redlock(configuration)
    }

    @Test(
        "A follower is notified of a handover and of the end, also if its process stands by", arguments: Store.available
    )
    func handover(on store: Store) async throws {
        let nodes = try await startNodes(1, on: store)
        let (one, two) = (try Self.patientClient(of: nodes), try Self.patientClient(of: nodes))
        let first = Self.lead(one, announcing: Self.longest)
        let leaders = try two.leaders(of: "scheduler")
        // This follower keeps the subscription, so that no later loop begins with a read.
        let keeper = Task { for await _ in leaders {} }
        let term = try #require(await leaders.compactMap(\.leader).first { _ in true })
        #expect(term.value == Self.longest)
        let second = Self.lead(two, announcing: "b")
        try await eventually("a standby waits") { try await one.status(of: "scheduler").waiters.count == 1 }
        first.cancel()
        let next = try #require(await leaders.compactMap(\.leader).first { $0 != term })
        #expect(next.value == "b" && next.fencingToken ?? 0 > term.fencingToken ?? .max)
        second.cancel()
        #expect(await leaders.first { $0 != .leader(next) } == .noLeader)
        _ = await second.result
        #expect(!nodes.hasKey("scheduler"))
        for client in [one, two] { await client.shutdown() }
        await keeper.value
    }

    @Test("A leader restores its value on a node that has lost the key", arguments: Store.available)
    func repair(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (leader, follower) = (try nodes.client(), try nodes.client())
        let task = Self.lead(leader, announcing: "a")
        let term = try await follower.leaders(of: "scheduler").first { $0.leader != nil }
        try await nodes.waitUntilAllHave("scheduler")
        // Afterwards, every quorum has only restored keys.
        for node in nodes.prefix(2) {
            node.delete("scheduler")
            try await nodes.waitUntilAllHave("scheduler")
        }
        nodes[2].kill()
        #expect(try await follower.leader(of: "scheduler") == term)
        task.cancel()
        for client in [leader, follower] { await client.shutdown() }
    }
}
