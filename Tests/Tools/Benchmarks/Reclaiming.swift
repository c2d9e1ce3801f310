import Redlock
import RedlockServers

/// One process with default settings holds many leases, and its only server restarts empty. What is not reclaimed
/// within its validity is lost.
enum Reclaiming {
    struct Result: Sendable {
        let count: Int
        let reclaimed: Int
        /// From the start of the server until its last key was back.
        let seconds: Double
    }

    /// The default TTL. By then, each holder knows whether it has lost its lease.
    private static let timeLimit = Duration.seconds(30)

    static func run(leases count: Int) async throws -> Result {
        let cluster = try LocalCluster(nodes: 1, persistence: .none)
        defer { cluster.stop() }
        let server = cluster.nodes[0]
        server.declareEmpty()
        return try await withRedlock(cluster.urls, Redlock.Configuration()) { redlock in
            try await redlock.holding(count) { leases in
                server.kill()
                try server.start()
                let start = ContinuousClock.now
                var last = (keys: Int64(0), at: start)
                // The server also has the data-loss marker.
                while last.keys <= count, .now < start + timeLimit {
                    try await Task.sleep(for: .milliseconds(20))
                    if case .integer(let keys) = server.command("DBSIZE"), keys > last.keys {
                        last = (Int64(keys), .now)
                    }
                }
                return Result(
                    count: count, reclaimed: leases.count(where: \.isValid), seconds: (last.at - start).seconds)
            }
        }
    }
}
