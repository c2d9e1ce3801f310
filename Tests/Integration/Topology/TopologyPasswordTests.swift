import Redlock
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Every connection of a topology signs in", .timeLimit(.minutes(5)), .throttled(.servers))
struct TopologyPasswordTests {
    /// Returns a holder that signs in as the only user who may lock. The default user keeps what the test and the
    /// Sentinels need.
    private func hold(at url: String, on servers: LocalCluster) async throws -> (Redlock, Lease) {
        servers.onAll("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all")
        servers.onAll("ACL", "SETUSER", "default", "-eval", "-evalsha", "-get", "-set", "-time")
        let (redlock, _) = try Redlock.withQuarantine([url.replacing("://", with: "://app:secret@")])
        return (redlock, try await redlock.acquire("r", ttl: .seconds(3_600), waitingUpTo: .zero, autoRenew: false))
    }

    private func expectRenewal(of lease: Lease, as key: String, on server: LocalNode) async throws {
        try await eventually("the holder renews on the new primary") {
            _ = try? await lease.extend(ttl: .seconds(7_200))
            guard case .integer(let seconds) = server.command("TTL", key) else { return false }
            return seconds > 3_600
        }
    }

    @Test("With a password, a holder renews during and after the migration of its slot")
    func slotMoves() async throws {
        let cluster = try await LocalShards.start(shards: 2)
        let (redlock, lease) = try await hold(at: cluster.url, on: cluster.servers)
        let finish = try await onOwnThread { try cluster.beginToMove(slotOf: "{redlock}") }
        try await lease.extend()
        finish()
        try await expectRenewal(of: lease, as: "{redlock}r", on: cluster.owner(of: "{redlock}"))
        await lease.release()
        await redlock.shutdown()
    }

    @Test("With a password, a holder follows a Redis Cluster failover")
    func cluster() async throws {
        let cluster = try await LocalShards.start(hasReplicas: true)
        let replica = try #require(cluster.replica(of: cluster.owner(of: "{redlock}")))
        let (redlock, lease) = try await hold(at: cluster.url, on: cluster.servers)
        replica.command("CLUSTER", "FAILOVER")
        try await eventually("it is promoted") { cluster.primaries.contains { $0.port == replica.port } }
        try await expectRenewal(of: lease, as: "{redlock}r", on: replica)
        await lease.release()
        await redlock.shutdown()
    }

    @Test("With a password, a holder follows a Sentinel failover")
    func sentinel() async throws {
        let set = try await LocalSentinels.start()
        try await onOwnThread { try set.waitUntilWatched() }
        let replica = set.servers.nodes[1]
        let (redlock, lease) = try await hold(at: set.url, on: set.servers)
        try await onOwnThread { try set.failOver() }
        try await eventually("it is promoted") { replica.text("INFO", "replication").contains("role:master") }
        try await expectRenewal(of: lease, as: "r", on: replica)
        await lease.release()
        await redlock.shutdown()
    }
}
