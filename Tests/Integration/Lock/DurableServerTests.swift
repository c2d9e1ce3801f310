import Redlock
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("A Redis that is declared durable", .throttled(.servers))
struct DurableServerTests {
    private func url(_ cluster: LocalCluster) -> String { cluster.urls[0] + "?durable=true" }

    /// Whether a new process that has the option faces the full quarantine.
    private func isQuarantineFull(on cluster: LocalCluster) async throws -> Bool {
        let (redlock, events) = try Redlock.withQuarantine([url(cluster)])
        await events.wait(for: .nodeQuarantined)
        await redlock.shutdown()
        return events.events.contains { $0.quarantineEndsIn ?? .zero > .seconds(3) }
    }

    @Test("After restarts, the holder keeps its lock, and a request without a wait succeeds")
    func restart() async throws {
        let cluster = try await startCluster(nodes: 1)
        let (redlock, events) = try Redlock.withQuarantine([url(cluster)])
        let lease = try await redlock.acquire("held", waitingUpTo: .zero)
        for _ in 1...2 {
            let marker = cluster.values(of: "redlock:node")
            try await cluster.restart()
            try await eventually("the client has noticed") { cluster.values(of: "redlock:node") != marker }
        }
        try await redlock.withLock("other", waitingUpTo: .zero) { _ in }
        try await cluster.expect("$RUN --node '\(url(cluster))' -n held -- true", exits: 75)
        #expect(await lease.release() && !events.events.contains { $0.kind == .nodeUnverified })
        await redlock.shutdown()
    }

    @Test("A client without the option keeps the full quarantine, and leaves the marker alone")
    func withoutOption() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.restart()
        try await cluster.expect("$R init --node '\(url(cluster))'", saying: "waiting 3 s")
        #expect(try await Redlock.firstAnswer(of: cluster.urls[0]).contains("may have lost locks"))
        #expect(cluster.values(of: "redlock:node")[0]?.contains("durable-restart") == true)
    }

    @Test("A flush before the restart causes the full quarantine, and another restart does not end it")
    func flush() async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.nodes[0].command("FLUSHALL")
        for _ in 1...2 {
            try await cluster.restart()
            #expect(try await isQuarantineFull(on: cluster))
            try await eventually("the marker is stored") { cluster.hasKey("redlock:node") }
        }
    }

    @Test(
        "A setting that can lose a write causes the full quarantine, and the doctor names it",
        arguments: [
            ["--appendonly", "no"], ["--appendfsync", "everysec"], ["--no-appendfsync-on-rewrite", "yes"],
            ["--io-threads", "2"], ["--maxmemory-policy", "volatile-lru", "--maxmemory", "100mb"],
        ])
    func settings(options: [String]) async throws {
        let cluster = try await startCluster(nodes: 1, options: options)
        let setting = "`\(options[0].dropFirst(2))`"
        try await cluster.expect("$RUN --node '\(url(cluster))' r -- true", saying: "full quarantine", setting)
        try await cluster.expect("$R doctor --node '\(url(cluster))'", exits: 1, saying: "durable=true", setting)
        cluster.nodes[0].command("SAVE")
        try await cluster.restart()
        #expect(try await isQuarantineFull(on: cluster))
    }

    @Test("A replica, or a server that hides its settings, refutes the declaration")
    func unverifiable() async throws {
        let cluster = try await startCluster(nodes: 2)
        let run = "$RUN --node '\(url(cluster))' r -- true"
        try await cluster.nodes[1].follow(cluster.nodes[0])
        try await cluster.expect(run, saying: "replicas")
        let hidden = try await startCluster(nodes: 1, options: ["--rename-command", "CONFIG", "hidden"])
        try await hidden.expect("$RUN --node '\(url(hidden))' r -- true", saying: "+config|get")
    }

    @Test("The doctor suggests the option where it would work")
    func suggestion() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect("$R doctor --json | grep -c couldBeDurable")
        try await cluster.expect("$R doctor --json --node '\(url(cluster))' | grep -c couldBeDurable", exits: 1)
    }
}
