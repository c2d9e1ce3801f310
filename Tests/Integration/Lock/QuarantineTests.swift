import Redlock
import RedlockServers
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import RedlockIntegrationSupport

@Suite("New requests on nodes that may have lost locks", .throttled(.servers))
struct QuarantineTests {
    @Test(
        "A node that has just started has no vote, and the error says why",
        arguments: [Store.redis, .memory])
    func justStarted(on store: Store) async throws {
        let nodes = try await startNodes(1, on: store, keepsKeys: false)
        try await nodes[0].restart()
        let (redlock, _) = try nodes.observed { $0.quarantine = .endless }
        #expect(
            await redlock.answer().contains("is new"))
        await redlock.shutdown()
    }

    /// Slow: each case waits for a quarantine.
    @Test(
        "After each kind of loss, one process waits for the quarantine, and later ones do not",
        arguments: [
            [], [["REPLICAOF", "127.0.0.1", "1"], ["REPLICAOF", "NO", "ONE"]],
        ])
    func shared(commands: [[String]]) async throws {
        let cluster = try await startCluster(nodes: 1, isInitialized: false)
        for command in commands { cluster.nodes[0].command(command) }
        let (redlock, events) = try Redlock.withQuarantine(cluster.urls, quarantine: .seconds(3))
        await (try redlock.acquire("resource", ttl: .seconds(3), waitingUpTo: .seconds(60), autoRenew: false)).release()
        #expect(commands.isEmpty || events.events.contains { $0.kind == .nodeQuarantined })
        await redlock.shutdown()
        try await eventually("the record's end has come") {
            try await Redlock.firstAnswer(of: cluster.urls[0], quarantine: .seconds(3)) == "granted"
        }
    }

    @Test("SAVE and a new replica cause no quarantine, but a restart after them does")
    func replicaAttaches() async throws {
        let cluster = try await startCluster(nodes: 2)
        let (primary, replica) = (cluster.nodes[0], cluster.nodes[1])
        try await replica.follow(primary)
        primary.command("SAVE")
        #expect(try await Redlock.firstAnswer(of: primary.url) == "granted")
        try await RedisNode(server: primary).restart()
        #expect(try await Redlock.firstAnswer(of: primary.url).contains("the server may have lost locks"))
    }

    @Test(
        "A new process notices that keys were deleted since the start",
        arguments: [["FLUSHALL"], ["FLUSHDB"], ["SWAPDB", "0", "1"]])
    func flushed(command: [String]) async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.nodes[0].command(command)
        #expect(try await Redlock.firstAnswer(of: cluster.urls[0]).hasPrefix("quarantined"))
    }

    @Test(
        "A restart that switches the append-only file on, or back on, lets in no second holder",
        arguments: [false, true])
    func logSwitchedOn(byConfigSet: Bool) async throws {
        let cluster = try await startCluster(nodes: 1, persistence: byConfigSet ? .everyWrite : .none)
        let node = cluster.nodes[0]
        if byConfigSet { node.command("CONFIG", "SET", "appendonly", "no") }
        node.command("SET", "resource", "a holder that is cut off", "PX", "600000")
        node.setPersistence(.everyWrite)
        try await RedisNode(server: node).restart()
        #expect(!cluster.hasKey("resource"))
        #expect(try await Redlock.firstAnswer(of: node.url).hasPrefix("quarantined"))
    }

    @Test(
        "A client notices a promotion or FLUSHALL on its open connection",
        arguments: [[["REPLICAOF", "127.0.0.1", "1"], ["REPLICAOF", "NO", "ONE"]], [["FLUSHALL"]]])
    func openConnection(commands: [[String]]) async throws {
        let cluster = try await startCluster(nodes: 1)
        let (redlock, events) = try Redlock.withQuarantine(cluster.urls)
        let lease = try await redlock.acquire("held", ttl: .seconds(600), waitingUpTo: .zero)
        for command in commands { cluster.nodes[0].command(command) }
        await events.wait(for: .renewed)
        #expect(await redlock.answer().hasPrefix("quarantined") && cluster.hasKey("held"))
        await lease.release()
        await redlock.shutdown()
    }

    @Test("A write that a replica refuses ends the connection, if the node does not report its role")
    func readOnly() async throws {
        let cluster = try await startCluster(nodes: 1, options: ["--rename-command", "INFO", ""])
        let (redlock, events) = try Redlock.observed(cluster.urls) { $0.quarantine = .off }
        await events.nodesConnected(1)
        cluster.nodes[0].command("REPLICAOF", "127.0.0.1", "1")
        _ = await redlock.answer()
        await events.wait {
            $0.kind == .nodeDisconnected && $0.reason == "the server is a replica; only the primary accepts writes"
        }
        await redlock.shutdown()
    }

    @Test("A server without INFO is refused, unless the quarantine is off, and the doctor agrees")
    func unidentified() async throws {
        let cluster = try await startCluster(nodes: 1, options: ["--rename-command", "INFO", ""], isInitialized: false)
        try await cluster.expect("$RUN r -- true", exits: 69, saying: "unknown command", "--quarantine off")
        try await cluster.expect("$R doctor $LOOK", exits: 69, saying: "unknown command", "--quarantine off")
        try await cluster.expect("$RUN --quarantine off r -- true")
        try await cluster.expect("$R doctor $LOOK --quarantine off", exits: 1)
    }

    @Test("A user who may not run INFO is refused, unless the quarantine is off, and the advice helps")
    func withoutInfo() async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.onAll("ACL", "SETUSER", "bob", "on", ">secret1", "~*", "&*", "+@all", "-@dangerous")
        let run = "$R run -n --node-timeout 10s --node redis://bob:secret1@127.0.0.1:\(cluster.nodes[0].port)"
        try await cluster.expect("\(run) r -- true", exits: 69, saying: "add +info to its ACL")
        try await cluster.expect("\(run) --quarantine off r -- true")
        cluster.onAll("ACL", "SETUSER", "bob", "+info")
        try await cluster.expect("\(run) r -- true")
    }

    // MARK: Settings

    @Test("A server that evicts keys is announced by one line of the command, and by one event")
    func eviction() async throws {
        let cluster = try await startCluster(
            nodes: 1, options: ["--maxmemory", "100mb", "--maxmemory-policy", "volatile-lru"])
        // The job does not wait for standard error, so its own output could come before the warning.
        let lines = try await cluster.expect("$RUN r -- true")
        #expect(lines.count == 1 && lines[0].contains("volatile-lru"), "\(lines)")
        let (redlock, events) = try Redlock.observed(cluster.urls)
        #expect(await redlock.answer() == "granted")
        cluster.nodes[0].command("CLIENT", "KILL", "TYPE", "normal")
        await events.wait(for: .nodeDisconnected)
        try await eventually("it has reconnected") { await redlock.answer() == "granted" }
        await redlock.shutdown()
        #expect(events.events.count { $0.kind == .nodeEvicts } == 1)
    }

    @Test("The data-loss marker's key, redlock:node, is refused as a lock name")
    func reservedName() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect("$RUN redlock:node -- true", exits: 64, saying: "redlock:node")
    }

    // MARK: Traffic

    @Test("An endless INFO ends the connection")
    func endless() async throws {
        let server = try HostileServer(.says(info: String(repeating: "x", count: 300_000)))
        let (redlock, events) = try Redlock.observed([server.url])
        await events.wait {
            $0.kind == .nodeDisconnected && $0.reason?.contains("reply exceeds 65536 bytes") == true
        }
        #expect(await redlock.answer().hasPrefix("unreachable"))
        await redlock.shutdown()
    }

    @Test("A lock is one SET; clocks are read at intervals, however many locks are taken")
    func traffic() async throws {
        let cluster = try await startCluster(nodes: 1)
        let (redlock, _) = try Redlock.withQuarantine(cluster.urls)
        #expect(await redlock.answer() == "granted")
        cluster.nodes[0].command("CONFIG", "RESETSTAT")
        let start = ContinuousClock.now
        for _ in 1...200 { await (try redlock.acquire("resource", ttl: .seconds(10), waitingUpTo: .zero)).release() }
        guard case .string(let text) = cluster.nodes[0].command("INFO", "commandstats") else {
            Issue.record("no INFO")
            return
        }
        let seconds = start.duration(to: .now) / .seconds(1)
        func calls(_ command: String) -> Int {
            let line = text.split(whereSeparator: \.isNewline).first { $0.hasPrefix("cmdstat_\(command):calls=") }
            let number = line?.dropFirst("cmdstat_\(command):calls=".count).prefix { $0.isNumber }
            return number.flatMap { Int($0) } ?? 0
        }
        #expect(calls("set") == 200)
        #expect(Double(calls("time")) <= 3 * (seconds + 2))
        await redlock.shutdown()
    }
}
