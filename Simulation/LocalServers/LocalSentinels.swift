/// A primary, a replica and three Sentinels on this machine. All functions block.
package final class LocalSentinels: Sendable {
    package let servers: LocalCluster
    package let sentinels: LocalCluster

    package var hosts: String { sentinels.nodes.map { "127.0.0.1:\($0.port)" }.joined(separator: ",") }
    package var url: String { "redis+sentinel://\(hosts)/main" }

    /// - Parameter downAfter: How long the primary must be silent before a failover, in milliseconds.
    package init(persistence: LocalNode.Persistence = .none, launcher: [String] = [], downAfter: Int = 600_000) throws {
        servers = try LocalCluster(
            nodes: 2, persistence: persistence, options: ["--repl-diskless-sync-delay", "0"], launcher: launcher)
        sentinels = try LocalCluster(nodes: 3, persistence: .none, options: ["--sentinel"])
        let primary = servers.nodes[0]
        let replica = servers.nodes[1]
        replica.command("REPLICAOF", "127.0.0.1", "\(primary.port)")
        try waitUntil("the replica is in sync") {
            replica.text("INFO", "replication").contains("master_link_status:up")
        }
        for sentinel in sentinels.nodes {
            sentinel.command("SENTINEL", "MONITOR", "main", "127.0.0.1", "\(primary.port)", "2")
            sentinel.command(
                "SENTINEL", "SET", "main", "down-after-milliseconds", "\(downAfter)", "failover-timeout", "3000")
        }
    }

    /// Waits until the Sentinels know each other and the replica, which takes about 2 s.
    package func waitUntilWatched() throws {
        try waitUntil("the Sentinels know all servers") {
            sentinels.nodes.allSatisfy { $0.text("INFO", "sentinel").contains("slaves=1,sentinels=3") }
        }
    }

    /// Begins a planned failover.
    package func failOver() throws {
        try waitUntil("a failover has begun") {
            sentinels.nodes[0].command("SENTINEL", "FAILOVER", "main") == .status("OK")
        }
    }
}
