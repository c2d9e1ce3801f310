import Redlock
import RedlockAdmin
import RedlockCore
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("A holder that is cut off while its key is lost", .throttled(.servers))
struct AbsentHolderTests {
    /// Cuts a holder off, restarts a quorum without its keys, and expects that a rival's lease begins after the end of
    /// the holder's.
    private func play(nodes: Int, isRivalNew: Bool, configuration: Redlock.Configuration, runsInit: Bool = false)
        async throws
    {
        let cluster = try await startCluster(nodes: nodes, persistence: .none)
        let proxy = try LinkProxy(links: cluster.nodes.map { LinkSettings(port: $0.port) })
        try proxy.start()
        defer { proxy.stop() }
        let holder = try Redlock(nodes: proxy.ports.map { "redis://127.0.0.1:\($0)" }, configuration: configuration)
        let known = isRivalNew ? nil : try Redlock(nodes: cluster.urls, configuration: configuration)
        try await known?.withLock("warm", waitingUpTo: .seconds(60)) { _ in }
        let lease = try await holder.acquire("resource", waitingUpTo: .seconds(60))
        for node in 0..<nodes { proxy.change(node) { $0.blocksToServer = 1 } }
        for node in cluster.nodes.prefix(nodes / 2 + 1) { try await RedisNode(server: node).restart() }

        let rival = try known ?? Redlock(nodes: cluster.urls, configuration: configuration)
        if runsInit { try await rival.initializeNodes() }
        try await rival.withLock("resource", ttl: .seconds(1), waitingUpTo: .seconds(120)) { _ in
            #expect(!lease.isValid && lease.validUntil <= .now)
        }
        await rival.shutdown()
    }

    @Test("A quarantine that outlasts the TTL keeps the rival out", arguments: [1, 3], [false, true])
    func shortTimes(nodes: Int, isRivalNew: Bool) async throws {
        var configuration = Redlock.Configuration.forTest
        (configuration.ttl, configuration.quarantine) = (.seconds(2), .fixed(.milliseconds(2_500)))
        try await play(nodes: nodes, isRivalNew: isRivalNew, configuration: configuration)
    }

    @Test(
        "The shortest safe quarantine keeps the rival out, whatever the TTL, and also after `init`",
        arguments: [false, true])
    func shortestSafe(runsInit: Bool) async throws {
        var configuration = Redlock.Configuration.forTest
        (configuration.ttl, configuration.quarantine) = (.seconds(300), .fixed(.seconds(8)))
        try await play(nodes: 1, isRivalNew: true, configuration: configuration, runsInit: runsInit)
    }

    @Test(
        "The default quarantine keeps the rival out, whatever the TTL", .slowInCI("it waits for the quarantine"),
        arguments: [(30, false), (120, true)])
    func defaults(ttl: Int, isRivalNew: Bool) async throws {
        var configuration = Redlock.Configuration(ttl: .seconds(ttl))
        configuration.logsWarnings = false
        try await play(nodes: 1, isRivalNew: isRivalNew, configuration: configuration)
    }

    @Test("A service's request fails during the quarantine, also in a new process, and is told the time that is left")
    func request() async throws {
        let cluster = try await startCluster(nodes: 1, persistence: .none)
        let (redlock, events) = try Redlock.withQuarantine(cluster.urls)
        try await redlock.withLock("warm", waitingUpTo: .zero) { _ in }
        try await cluster.restart()
        await events.wait(for: .nodeQuarantined)
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("resource", waitingUpTo: .zero)
        }
        #expect(error?.code == .unavailable && error?.votes.first?.quarantineEndsIn != nil)
        #expect(error?.description.contains("s of quarantine left") == true)
        await redlock.shutdown()

        // Backdate the quarantine, because a program that starts together with it would wait for its end.
        var marker = try #require(cluster.values(of: DataLossMarker.name)[0].flatMap(DataLossMarker.init))
        marker.noticedAt = marker.noticedAt - .seconds(2)
        cluster.onAll("SET", DataLossMarker.name, marker.description)
        let deployed = try Redlock.withQuarantine(cluster.urls).redlock
        let refusal = await #expect(throws: RedlockError.self) { try await deployed.acquire("a", waitingUpTo: .zero) }
        #expect(refusal?.retryAfter ?? .zero > .seconds(86_000))
        await deployed.shutdown()
    }
}
