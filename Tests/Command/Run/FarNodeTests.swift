import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("A short job, and a node that is far away", .throttled(.servers))
struct FarNodeTests {
    /// Runs `body` with three nodes, and the variable that reaches the third with a round trip of 140 ms.
    private func withFarNode(_ body: (LocalCluster, _ nodes: String) async throws -> Void) async throws {
        let cluster = try await startCluster(nodes: 3)
        let proxy = try LinkProxy(links: [LinkSettings(port: cluster.nodes[2].port)])
        try proxy.start()
        defer { proxy.stop() }
        proxy.change(0) { $0.delay = 70_000_000 }
        try await body(
            cluster, "REDLOCK_NODES=\(cluster.urls[0]),\(cluster.urls[1]),redis://127.0.0.1:\(proxy.ports[0])")
    }

    @Test(
        "The record and the minimum hold reach the far node",
        arguments: [("--once v1", "GET r@v1:redlock-run | grep succeeded"), ("--at-least 14m", "TTL r | grep ^8..$")])
    func write(options: String, check: String) async throws {
        try await withFarNode { cluster, nodes in
            try await cluster.expect("\(nodes) $RUN \(options) r -- true && redis-cli -u \(cluster.urls[2]) \(check)")
        }
    }

    @Test("A run is not repeated if only the far node has its record")
    func read() async throws {
        try await withFarNode { cluster, nodes in
            try await cluster.expect("REDLOCK_NODES=\(cluster.urls[2]) $RUN --once v1 r -- true")
            try await cluster.expect("\(nodes) $RUN --once v1 r -- true", exits: 77)
        }
    }
}
