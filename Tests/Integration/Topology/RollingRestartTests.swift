import Redlock
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// Restarts four of five initialized nodes in turn while the fifth is down, beside a running job and a client. The
/// quorum needs each restarted node, so both have a quarantine of 3 s.
struct RollingRestart {
    private static let downtime = Duration.seconds(2)
    private static let longestPause = Duration.seconds(15)

    let urls: [String]
    /// Both take the index of a node.
    let stop: (Int) async throws -> Void
    let start: (Int) async throws -> Void

    func run() async throws {
        let job = try Conversation([
            "env", "R=\(Programs.redlock)", "REDLOCK_NODES=\(urls.joined(separator: ","))", "sh", "-c",
            "exec $R run --quarantine 3s job -- sh -c 'echo working; read line; echo finished'",
        ])
        await job.skip(to: "working")
        try await stop(4)
        let redlock = try Redlock(nodes: urls, configuration: .init(quarantine: .fixed(.seconds(3))))
        let requests = Task { try await Self.requestUntilCancelled(redlock) }
        defer { requests.cancel() }
        try await Self.request("before", from: redlock)
        for node in 0..<4 {
            try await stop(node)
            try await Task.sleep(for: Self.downtime)
            // The quorum now needs every node that has been restarted.
            try await Self.request("during", from: redlock)
            let events = redlock.events()
            try await start(node)
            _ = await events.first { $0.kind == .nodeAvailable }
        }
        requests.cancel()
        await #expect(throws: CancellationError.self) { try await requests.value }
        await job.expect(exit: 0, ["finished"])
        await redlock.shutdown()
    }

    private static func requestUntilCancelled(_ redlock: Redlock) async throws {
        while true {
            try await request("load", from: redlock)
            try await Task.sleep(for: .milliseconds(50))
        }
    }

    private static func request(_ resource: Resource, from redlock: Redlock) async throws {
        await (try redlock.acquire(resource, ttl: .seconds(5), waitingUpTo: longestPause)).release()
    }
}

@Suite("A rolling restart", .timeLimit(.minutes(3)), .throttled(.servers))
struct RollingRestartTests {
    /// Slow: four servers are down for 2 s each.
    @Test("with a short quarantine, a rolling restart with one node down stops neither requests nor a job")
    func localServers() async throws {
        let cluster = try await startCluster()
        let nodes = TestNodes(cluster)
        try await RollingRestart(urls: cluster.urls, stop: { nodes[$0].kill() }, start: { try await nodes[$0].start() })
            .run()
    }
}
