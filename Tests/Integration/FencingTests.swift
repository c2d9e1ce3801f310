import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@Suite("Fencing tokens")
struct FencingTests {
    private func fenced(_ cluster: LocalCluster) throws -> (redlock: Redlock, events: EventRecorder) {
        try fenced(TestNodes(cluster))
    }

    private func fenced(_ nodes: TestNodes) throws -> (redlock: Redlock, events: EventRecorder) {
        try nodes.observed { $0.fencing = true }
    }

    @Test("An acquire is one script on every node, and its token comes from the machine's clock")
    func oneRoundTrip() async throws {
        let cluster = try await startCluster()
        let (redlock, events) = try fenced(cluster)
        await events.nodesConnected(5)
        // A first lock, so that the nodes learn the scripts.
        let first = try await redlock.acquire("warm-up", ttl: .seconds(30))
        // Otherwise a node without the key may not have executed anything yet.
        try await eventually("all keys") { !cluster.values(of: "warm-up").contains(nil) }
        await first.release()
        try await eventually("released") { !cluster.hasKey("warm-up") }
        for node in cluster.nodes { node.command("CONFIG", "RESETSTAT") }

        let lease = try await redlock.acquire("invoice:42", ttl: .seconds(30))
        let token = try #require(lease.fencingTokenIfAny)
        // After this test was written, and before 2100.
        #expect((1_760_000_000_000_000..<4_102_444_800_000_000).contains(token))
        try await eventually("the number on every node") {
            cluster.values(of: "{invoice:42}:fencing").allSatisfy { $0 == String(token) }
        }
        #expect(Set(cluster.values(of: "invoice:42")).count == 1)
        for node in cluster.nodes {
            guard case .string(let statistics) = node.command("INFO", "commandstats") else { continue }
            #expect(statistics.contains("cmdstat_evalsha:calls=1,"), "\(statistics)")
        }
        #expect(!events.events.contains { $0.kind == .fencingTokenRaised })
        #expect(events.events.last { $0.kind == .acquired }?.fencingToken == token)
        await lease.release()
        await redlock.shutdown()
        #expect(!cluster.hasKey("invoice:42"))
        #expect(cluster.values(of: "{invoice:42}:fencing") == Array(repeating: String(token), count: 5))
    }

    @Test("Without fencing there is no token, and no number on the nodes", arguments: Store.all)
    func off(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlock = try nodes.client()
        let lease = try await redlock.acquire("r", ttl: .seconds(30))
        #expect(lease.fencingTokenIfAny == nil)
        await lease.release()
        await redlock.shutdown()
        #expect(nodes.allSatisfy { $0.fencingCounter(of: "r") == nil })
    }

    @Test("If a node knows a higher number, the token is above it", arguments: Store.all)
    func raised(on store: Store) async throws {
        let nodes = try await startNodes(on: store)
        for node in nodes[1...] { node.setFencingNumber(of: "r", to: 3_000_000_000_000_000) }
        let (redlock, events) = try fenced(nodes)
        let lease = try await redlock.acquire("r", ttl: .seconds(30))
        #expect(lease.fencingTokenIfAny == 3_000_000_000_000_001)
        #expect(events.events.first { $0.kind == .fencingTokenRaised }?.fencingToken == 3_000_000_000_000_001)
        await lease.release()
        await redlock.shutdown()
        #expect(!nodes.hasKey("r"))
    }

    @Test(
        "An invalid value in a number's key is a failed vote with a reason; a majority of them gives no lock",
        arguments: ["no number", "-7", "9007199254740990", "9007199254740993"])
    func badNumber(value: String) async throws {
        let cluster = try await startCluster(nodes: 3)
        let (redlock, events) = try fenced(cluster)
        await events.nodesConnected(3)
        cluster.nodes[0].command("SET", "{r}:fencing", value)
        let lease = try await redlock.acquire("r", ttl: .seconds(30))
        #expect(lease.fencingTokenIfAny != nil)
        await lease.release()
        try await eventually("released") { !cluster.hasKey("r") }

        cluster.nodes[1].command("DEL", "{r}:fencing")
        cluster.nodes[1].command("RPUSH", "{r}:fencing", "1")
        let error = await #expect(throws: RedlockError.self) { try await redlock.acquire("r", ttl: .seconds(30)) }
        #expect(error?.code == .unavailable)
        let details = error?.votes.filter { $0.kind == .errorReply }.map(\.detail) ?? []
        #expect(
            details.contains(
                "FENCING the key of the number holds no whole number below 6755399441055744. "
                    + "Fix it: redlock doctor --resource"))
        #expect(details.contains { $0.hasPrefix("FENCING the key of the number: WRONGTYPE") })
        await redlock.shutdown()
        #expect(!cluster.hasKey("r"))
    }

    /// Every store must return a large number unchanged. The client decides which numbers are bad.
    private static let badNumbers: [(Int64, Store)] =
        Store.links.map { ((1 << 53) - 2, $0) } + Store.all.flatMap { [(Limit.highest - 1, $0), ((1 << 52) + 1, $0)] }

    @Test(
        "One bad number on five nodes blocks no client, gives no bad token, and is named in the node's vote",
        arguments: badNumbers)
    func oneBadNumber(value: Int64, on store: Store) async throws {
        let nodes = try await startNodes(5, on: store)
        nodes[0].setFencingNumber(of: "r", to: value)
        var last: Int64 = 0
        for _ in 0..<3 {
            // A new coordinator each time remembers nothing, like a new process.
            let (redlock, events) = try fenced(nodes)
            await events.nodesConnected(5)
            let lease = try await redlock.acquire("r", ttl: .seconds(30), waitingUpTo: .seconds(10))
            let token = try #require(lease.fencingTokenIfAny)
            #expect(token > last && token < 4_102_444_800_000_000)
            last = token
            // Before the release, because a slow etcd is not sent an acquire whose release is waiting.
            try await eventually("the number on every other node") {
                nodes[1...].allSatisfy { $0.fencingCounter(of: "r") == token }
            }
            await lease.release()
            await redlock.shutdown()
        }
        #expect(nodes[0].fencingCounter(of: "r") == value)
    }

    @Test(
        "A node that reports a false number loses only its vote, and later holders get valid numbers",
        arguments: [(Int64(1) << 53) - 2, Limit.highest - 1, .max])
    func lyingNode(number: Int64) async throws {
        let cluster = try await startCluster(nodes: 3)
        let liars = try (0..<2).map { _ in try HostileServer(.reports(number: number)) }
        var last: Int64 = 0
        for _ in 0..<2 {
            let (redlock, events) = try Redlock.observed(cluster.urls + liars.map(\.url)) {
                $0.fencing = true
                $0.quarantine = .off
            }
            await events.nodesConnected(5)
            let lease = try await redlock.acquire("r", ttl: .seconds(30), waitingUpTo: .seconds(10))
            let token = try #require(lease.fencingTokenIfAny)
            #expect(token > last && token < 4_102_444_800_000_000)
            last = token
            await lease.release()
            await redlock.shutdown()
        }
        // If most of the nodes lie, there is no lock, and the votes say why.
        let (redlock, events) = try Redlock.observed(cluster.urls.prefix(1) + liars.map(\.url)) {
            $0.fencing = true
            $0.quarantine = .off
            $0.nodeTimeout = .seconds(30)
        }
        await events.nodesConnected(3)
        // A number that two of three nodes report counts as known to two of three, unless it is above the limit.
        if number >= Limit.highest {
            let error = await #expect(throws: RedlockError.self) { try await redlock.acquire("r", ttl: .seconds(60)) }
            #expect(error?.code == .unavailable)
            let details = error?.votes.filter { $0.kind == .errorReply }.map(\.detail) ?? []
            #expect(details.count == 2)
            #expect(details.allSatisfy { $0.hasPrefix("it reports the fencing counter \(number)") })
        }
        await redlock.shutdown()
        withExtendedLifetime(liars) {}
    }

    private enum Limit {
        static let ofClocks: Int64 = 1 << 52
        static let highest: Int64 = (1 << 52) + (1 << 51)
    }

    @Test("forget-counters deletes old numbers on each node, and the next token is above them on any clock")
    func forgetting() async throws {
        let cluster = try await startCluster(nodes: 3)
        let nodes = cluster.urls.flatMap { ["--node", $0] }
        let old = "1700000000000000"
        for node in cluster.nodes {
            node.command("SET", "{r}:fencing", old)
            node.command("SET", "{new}:fencing", "4000000000000000")
        }
        let dry = try await CLI.run(["admin", "forget-counters", "--older-than", "30d", "--dry-run"] + nodes)
        #expect(dry.status == .exited(0), "\(dry.lines)")
        #expect(
            dry.lines.count == 3
                && dry.lines.allSatisfy { $0.contains(": 2 counters, 1 would be deleted, low-water mark 1") })
        #expect(cluster.values(of: "{r}:fencing") == [old, old, old])
        #expect(cluster.nodes[0].command("EXISTS", "redlock:fencing-low-water-mark") == .integer(0))

        for (numbers, deleted) in [(2, 1), (1, 0)] {
            let expected = "\"numbers\":\(numbers),\"deleted\":\(deleted)"
            let outcome = try await CLI.run(["admin", "forget-counters", "--older-than", "30d", "--json"] + nodes)
            #expect(outcome.status == .exited(0), "\(outcome.lines)")
            #expect(outcome.lines.count == 3 && outcome.lines.allSatisfy { $0.contains(expected) }, "\(outcome.lines)")
        }
        #expect(!cluster.hasKey("{r}:fencing"))
        for node in cluster.nodes {
            guard case .string(let lowWaterMark) = node.command("GET", "redlock:fencing-low-water-mark") else {
                Issue.record("no low-water mark")
                continue
            }
            #expect(Int64(lowWaterMark)! > Int64(old)!)
            // Acts as if this client's clock were years behind the low-water mark.
            node.command("SET", "redlock:fencing-low-water-mark", "4000000000000000")
        }
        let (redlock, events) = try fenced(cluster)
        let lease = try await redlock.acquire("r", ttl: .seconds(30), waitingUpTo: .seconds(10))
        #expect(lease.fencingTokenIfAny == 4_000_000_000_000_001)
        #expect(events.events.contains { $0.kind == .fencingTokenRaised })
        await lease.release()
        await redlock.shutdown()

        cluster.nodes[1].command("SET", "redlock:fencing-low-water-mark", "4500000000000000")
        cluster.nodes[1].command("SET", "{new}:fencing", "4000000000000001")
        _ = try await CLI.run(["admin", "forget-counters", "--older-than", "30d"] + nodes)
        #expect(
            cluster.values(of: "{new}:fencing")[1] == "4000000000000001", "a wrong low-water mark stands for no number")

        // An unreachable node does not stop the command on the other nodes.
        cluster.nodes[0].kill()
        let partial = try await CLI.run(["admin", "forget-counters", "--older-than", "30d"] + nodes)
        #expect(partial.status == .exited(69))
        #expect(partial.lines.count == 3 && partial.lines[0].contains("; not finished: "), "\(partial.lines)")
        #expect(partial.lines[1...].allSatisfy { !$0.contains("not finished") })
        for words in [["--older-than", "59m"], [], ["--older-than", "30d", "--rate", "1"]] {
            let outcome = try await CLI.run(["admin", "forget-counters"] + words + nodes)
            #expect(outcome.status == .exited(64))
        }
    }

    @Test("redlock doctor finds bad numbers of the given resources, and the documented commands correct them")
    func doctor() async throws {
        let cluster = try await startCluster(nodes: 3)
        let (redlock, events) = try fenced(cluster)
        await events.nodesConnected(3)
        let lease = try await redlock.acquire("lock:r", ttl: .seconds(30))
        let token = try #require(lease.fencingTokenIfAny)
        // Before the release, because a node that lacks the script is not asked again after it.
        try await eventually("the number on every node") {
            cluster.values(of: "{lock:r}:fencing").allSatisfy { $0 == String(token) }
        }
        await lease.release()
        await redlock.shutdown()
        let doctor =
            CLI.words(["doctor", "--json", "--key-prefix", "lock:"], on: cluster.urls) + [
                "--resource", "other", "--resource", "r",
            ]
        #expect(try await Programs.run(doctor).status == .exited(0))
        let page = TextFile.lines(of: "docs/operations/maintenance.md").joined(separator: "\n")
        let nodes = cluster.urls.map { "--node \($0)" }.joined(separator: " ")
        // The functions, the command for a number, and that for a low-water mark.
        let blocks = page.matches(of: /```bash\n([^`]*)```/).map { block in
            String(block.1).replacing("-h ", with: "-p ").replacing("BAD", with: String(cluster.nodes[1].port))
                .replacing("redlock run", with: "\(Programs.redlock) run --quarantine off --key-prefix lock:")
                .replacing("--node … invoice:42", with: "\(nodes) r").replacing("invoice:42", with: "lock:r")
                .replacing("sleep 30", with: "true").replacing("MARK", with: String(token))
        }
        try #require(blocks.count == 3)
        func shell(_ command: String) async throws -> [String] {
            try await Programs.run(["bash", "-c", blocks[0] + command]).lines
        }
        for bad in ["9007199254740990", "4503599627370497", "word"] {
            cluster.nodes[1].command("SET", "{lock:r}:fencing", bad)
            let found = try await Programs.run(doctor)
            #expect(found.status == .exited(1))
            let line = found.lines.first ?? ""
            let node = "127.0.0.1:\(cluster.nodes[1].port)"
            #expect(line.contains("\"code\":\"badNumber\",\"nodes\":[\"\(node)\"]"), "\(line)")
            #expect(try await shell(blocks[1]).last == "OK")
            #expect(
                (token + 1...Limit.ofClocks).contains(
                    cluster.values(of: "{lock:r}:fencing")[1].flatMap { Int64($0) } ?? 0))
        }
        // The writes of an earlier run arrive late.
        let place = "\(cluster.nodes[1].port) late"
        cluster.nodes[1].command("SET", "late", "77")
        _ = try await shell("word=$(block \(place)); block \(place); correct \(place) $word 1")
        #expect(cluster.values(of: "late")[1]?.hasSuffix("-was-77") == true)

        cluster.nodes[1].command("SET", "redlock:fencing-low-water-mark", "9007199254740990")
        let lowWaterMark = try await Programs.run(doctor)
        #expect(lowWaterMark.lines.first?.contains("\"code\":\"badLowWaterMark\"") == true, "\(lowWaterMark.lines)")
        #expect(try await shell(blocks[2]) == ["OK"])
        #expect(try await Programs.run(doctor).status == .exited(0))
    }

    @Test("Clients with tokens and clients without exclude each other", arguments: [true, false], Store.all)
    func mixed(fencedHolds: Bool, on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (with, _) = try fenced(nodes)
        let without = try nodes.client()
        let (holder, other) = fencedHolds ? (with, without) : (without, with)
        let lease = try await holder.acquire("r", ttl: .seconds(30))
        let error = await #expect(throws: RedlockError.self) { try await other.acquire("r", ttl: .seconds(30)) }
        #expect(error?.code == .heldByAnother)
        await lease.release()
        let next = try await other.acquire("r", ttl: .seconds(30), waitingUpTo: .seconds(30))
        #expect((next.fencingTokenIfAny != nil) == !fencedHolds)
        await next.release()
        await with.shutdown()
        await without.shutdown()
        #expect(!nodes.hasKey("r"))
    }

    @Test("Tokens rise from holder to holder, while scripts are flushed and nodes restart", arguments: Store.links)
    func rising(on store: Store) async throws {
        let nodes = try await startNodes(5, on: store)
        let tokens = Locked<[Int64]>([])
        try await withThrowingTaskGroup { group in
            for _ in 0..<4 {
                group.addTask {
                    var configuration = Redlock.Configuration.forTest
                    configuration.fencing = true
                    configuration.retryDelay = .milliseconds(1)
                    configuration.retryJitter = .milliseconds(10)
                    let redlock = try nodes.redlock(configuration)
                    for _ in 0..<25 {
                        try await redlock.withLock("r", ttl: .seconds(60), waitingUpTo: .seconds(300)) { lease in
                            // The lock is held here, so this is the order of the holders.
                            tokens.withLock { $0.append(lease.fencingTokenIfAny ?? 0) }
                        }
                    }
                    await redlock.shutdown()
                }
            }
            group.addTask {
                for round in 0..<4 {
                    try await eventually("more holders") { tokens.withLock { $0.count } >= (round + 1) * 20 }
                    nodes[round].forgetScripts()
                    try await nodes[4].restart()
                }
            }
            try await group.waitForAll()
        }
        let found = tokens.withLock { $0 }
        #expect(found.count == 100)
        #expect(zip(found, found.dropFirst()).allSatisfy { $0 < $1 }, "\(found)")
    }

    // MARK: redlock run

    @Test("redlock run --fencing passes the token to its command; without it, no token is inherited")
    func command() async throws {
        let cluster = try await startCluster(nodes: 3)
        let nodes = cluster.urls.flatMap { ["--node", $0] }
        let script = "echo ${REDLOCK_FENCING_TOKEN-none}; env | grep -c ^REDLOCK_FENCING_TOKEN="
        func run(_ options: [String]) async throws -> [String] {
            try await Programs.run(
                ["env", "REDLOCK_FENCING_TOKEN=999"] + CLI.words(["run"]) + nodes + options
                    + ["r", "--", "sh", "-c", script]
            ).lines
        }
        #expect(try await run([]) == ["none", "0"])
        let fenced = try await run(["--fencing"])
        let token = try #require(fenced.first.flatMap { Int64($0) })
        #expect(token > 1_760_000_000_000_000)
        #expect(fenced.last == "1")
        #expect(cluster.values(of: "{r}:fencing").contains(String(token)))

        // In a nested run without --fencing, the inner command must not see the token of the outer lock.
        let nested = try await CLI.run(
            ["run", "--fencing"] + nodes + ["outer", "--"] + CLI.words(["run"]) + nodes
                + ["inner", "--", "sh", "-c", "echo ${REDLOCK_FENCING_TOKEN-none}"])
        #expect(nested.lines == ["none"])

        let events = try await CLI.run(["run", "--fencing", "--json"] + nodes + ["r", "--", "true"]).lines
        #expect(events.contains { $0.contains("\"event\":\"acquired\"") && $0.contains("\"fencing_token\":1") })
    }
}
