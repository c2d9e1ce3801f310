import Redlock
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// `REDLOCK_TEST_FAULTS=70` makes each run take about ten minutes.
@Suite(
    "Contention during failovers and slot moves", .slowInCI("each fault is followed by a quarantine"),
    .throttled(.servers))
struct TopologyLiveTests {
    private static let ttl = Duration.seconds(4)

    @Test(
        "Under faults on Sentinel and Cluster, no two holders overlap, and no update is lost",
        arguments: ["sentinel", "cluster"])
    func contention(topology: String) async throws {
        let set = topology == "sentinel" ? try await LocalSentinels.start(downAfter: 1_000) : nil
        let cluster = set == nil ? try await LocalShards.start(hasReplicas: true, nodeTimeout: 1_500) : nil
        let counter = Locked((value: 0, increments: 0, holders: 0, overlaps: 0, token: Int64(0), lowerTokens: 0))
        let clients = try (0..<4).map { _ in
            var configuration = Redlock.Configuration()
            configuration.quarantine = .fixed(Self.ttl + .seconds(5))
            return try Redlock(nodes: [set?.url ?? cluster!.url], configuration: configuration)
        }
        let workers = clients.map { redlock in
            Task {
                while !Task.isCancelled {
                    try? await redlock.withLock("counter", .fenced, ttl: Self.ttl, waitingUpTo: .seconds(60)) { lease in
                        let value = counter.withLock {
                            $0.holders += 1
                            if $0.holders > 1 { $0.overlaps += 1 }
                            if lease.fencingToken <= $0.token { $0.lowerTokens += 1 }
                            $0.token = lease.fencingToken
                            return $0.value
                        }
                        defer { counter.withLock { $0.holders -= 1 } }
                        try await Task.sleep(for: .milliseconds(Int.random(in: 0..<100) == 0 ? 2_000 : 5))
                        counter.withLock { ($0.value, $0.increments) = (value + 1, $0.increments + 1) }
                    }
                }
            }
        }
        for fault in 0...Faults.count {
            let before = counter.withLock { $0.increments }
            try await eventually("the work goes on after fault \(fault)", within: .seconds(120)) {
                counter.withLock { $0.increments } > before + 100
            }
            guard fault < Faults.count else { break }
            try await onOwnThread {
                if let set { try Self.cause(fault, on: set) } else { try Self.cause(fault, on: cluster!) }
            }
        }
        for worker in workers { worker.cancel() }
        for redlock in clients { await redlock.shutdown() }
        let end = counter.withLock { $0 }
        print("\(topology): \(Faults.count) faults, \(end)")
        #expect(end.overlaps == 0 && end.lowerTokens == 0 && end.value == end.increments)
    }

    private static func cause(_ fault: Int, on set: LocalSentinels) throws {
        try set.waitUntilWatched()
        func isInStep(_ node: LocalNode) -> Bool { node.text("INFO", "replication").contains("master_link_status:up") }
        while !set.servers.nodes.contains(where: isInStep) { usleep(100_000) }
        let (primary, replica) = (set.servers.nodes.first { !isInStep($0) }!, set.servers.nodes.first(where: isInStep)!)
        try disturb(primary, until: replica, fault % 3, planned: set.failOver)
    }

    private static func cause(_ fault: Int, on cluster: LocalShards) throws {
        try cluster.waitUntilWhole(replicas: 3)
        guard fault % 4 != 3 else {
            let finish = try cluster.beginToMove(slotOf: "{redlock}")
            sleep(2)
            return finish()
        }
        let primary = try cluster.owner(of: "{redlock}")
        let replica = try #require(cluster.replica(of: primary))
        try disturb(primary, until: replica, fault % 4) { replica.command("CLUSTER", "FAILOVER") }
    }

    /// Causes a failover, and brings the old primary back once the replica has taken over.
    private static func disturb(_ primary: LocalNode, until replica: LocalNode, _ kind: Int, planned: () throws -> Void)
        throws
    {
        if kind == 0 { try planned() } else if kind == 1 { primary.kill() } else { primary.pause() }
        for _ in 0..<300 where !replica.text("INFO", "replication").contains("role:master") { usleep(100_000) }
        if kind == 1 { try primary.start() } else { primary.resume() }
    }
}
