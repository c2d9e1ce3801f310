import Redlock
import RedlockAdmin
import RedlockRedis
import RedlockServers

/// Measures a cluster of three shards with twelve partitions, beside a single server.
struct ShardUse {
    /// Times are in microseconds.
    struct Result: Sendable {
        /// Each shard's share of the commands.
        var shares: [Double]
        /// The median time of one caller's acquire and release.
        var cycle: Double
        var cycleOnSingleServer: Double
        /// The CPU time of the servers for one cycle, with many callers.
        var serverCPU: Double
        var serverBytesPerLease: Double
    }

    static let partitions = 12
    private static let (callers, turns, leases) = (256, 7, 10_000)

    /// The length of each measurement.
    let time: Duration

    func run() async throws -> Result {
        let (cluster, single) = (try LocalShards(), try LocalCluster(nodes: 1, persistence: .none))
        defer { for servers in [cluster.servers, single] { servers.stop() } }
        single.nodes[0].declareEmpty()
        var configuration = Redlock.Configuration()
        configuration.partitions = Self.partitions
        return try await withRedlock([cluster.url], configuration) { partitioned in
            try await partitioned.initializeNodes(neverUsed: true)
            return try await withRedlock(single.urls) { plain in
                let loads = [partitioned, plain].map { LibraryLoad(redlock: $0, keyPrefix: "shards:") }
                // Connect every partition before the measurement.
                for load in loads { _ = try await load.run(callers: Self.callers, for: .milliseconds(50)) }
                var cycles: [[Double]] = [[], []]
                // Alternate, so that other load on the machine affects both equally.
                for turn in 0..<2 * Self.turns {
                    cycles[turn % 2].append(try await loads[turn % 2].run(callers: 1, for: time / Self.turns).median)
                }
                let (commands, cpu) = (read("total_commands_processed", of: cluster), readCPU(of: cluster))
                let count = try await loads[0].run(callers: Self.callers, for: time).cycles
                let sent = zip(read("total_commands_processed", of: cluster), commands).map(-)
                return Result(
                    shares: sent.map { $0 / sent.reduce(0, +) }, cycle: cycles[0].median,
                    cycleOnSingleServer: cycles[1].median,
                    serverCPU: (readCPU(of: cluster) - cpu) * 1e6 / Double(count),
                    serverBytesPerLease: try await bytesPerLease(partitioned, on: cluster))
            }
        }
    }

    private func bytesPerLease(_ redlock: Redlock, on cluster: LocalShards) async throws -> Double {
        let before = read("used_memory", of: cluster).reduce(0, +)
        var leases: [Lease] = []
        for index in 0..<Self.leases {
            leases.append(
                try await redlock.acquire(
                    "shards:held:\(index)", ttl: .seconds(60), waitingUpTo: .zero, autoRenew: false))
        }
        let after = read("used_memory", of: cluster).reduce(0, +)
        for lease in leases { await lease.release() }
        return (after - before) / Double(Self.leases)
    }

    private func readCPU(of cluster: LocalShards) -> Double {
        (read("used_cpu_user", of: cluster) + read("used_cpu_sys", of: cluster)).reduce(0, +)
    }

    private func read(_ field: String, of cluster: LocalShards) -> [Double] {
        cluster.servers.nodes.map { InfoText($0.text("INFO"))[field].flatMap { Double($0) } ?? 0 }
    }
}
