import Redlock
import RedlockServers
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import RedlockIntegrationSupport

@Suite("redlock init", .throttled(.servers))
struct InitTests {
    @Test("`redlock init` ends the wait on new nodes, and refuses nodes that are in use")
    func initialize() async throws {
        let cluster = try await startCluster(nodes: 3, persistence: .none, isInitialized: false)
        let run = "$R run -n --node-timeout 10s r -- true"
        try await cluster.expect("$R init && $R init && \(run)", saying: "declared empty")
        try await RedisNode(server: cluster.nodes[0]).restart()
        try await cluster.expect("$R init", exits: 69, saying: "node is in use", "no node was declared empty")
        #expect(cluster.values(of: "redlock:node")[0] == nil)
    }
}
