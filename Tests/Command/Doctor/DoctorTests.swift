import FoundationEssentials
import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockAdmin
@testable import RedlockCLI
@testable import RedlockIntegrationSupport

@Suite("redlock doctor", .throttled(.servers))
struct DoctorTests {
    struct Report: Decodable {
        struct Security: Decodable {
            struct Certificate: Decodable {
                let subject: String
                let seconds_left: Int
            }
            let `protocol`: String
            let cipher: String
            let names: String?
            let chain: [Certificate]
            let plain_port: UInt16?
        }
        struct Node: Decodable {
            let node: String
            let reachable: Bool
            let votes: Bool
            let run_id: String?
            let role: String?
            let quarantine_left_us: Int?
            let missing_permissions: [String]?
            let tls: Security?
        }
        struct Finding: Decodable {
            let severity: String
            let code: String
            let nodes: [String]
            let seen: String
            let risk: String
            let change: String
        }
        let schema: String
        let verdict: String
        let exit_code: Int32
        let voting: Int
        let nodes: [Node]
        var findings: [Finding]

        /// The codes of the findings that are more than notes.
        var codes: [String] { findings.filter { $0.severity != "note" }.map(\.code) }
    }

    func report(_ nodes: [String], _ arguments: [String] = []) async throws -> Report {
        let outcome = try await CLI.run(["doctor", "--json"] + arguments, on: nodes)
        #expect(outcome.lines.count == 1, "\(outcome.lines)")
        var report = try JSONDecoder().decode(Report.self, from: Data(outcome.lines.joined().utf8))
        // Every server of these tests earns this suggestion. DurableServerTests checks it.
        report.findings.removeAll { $0.code == "couldBeDurable" }
        #expect(report.schema == "redlock-doctor")
        #expect(outcome.status == .exited(report.exit_code))
        return report
    }

    @Test("The doctor exits with 0 for five durable nodes, prints a row for each, and writes nothing")
    func healthy() async throws {
        let cluster = try await startCluster(nodes: 5)
        cluster.onAll("SAVE")
        cluster.onAll("CONFIG", "RESETSTAT")
        let outcome = try await CLI.run(["doctor"], on: cluster.urls)
        #expect(outcome.status == .exited(0), "\(outcome.lines)")
        #expect(outcome.lines.last == "fine: 5 nodes, quorum 3: tolerates 2 failures.")
        for (node, line) in zip(cluster.nodes, outcome.lines.dropFirst()) {
            #expect(line.hasPrefix("127.0.0.1:\(node.port) ") && line.contains(" votes "))
            #expect(line.contains(" always ") && line.contains(" primary ") && line.contains(" all "))
            #expect(RedisNode(server: node).keyCount == 0)
            // No write was made and then deleted, and no command was refused.
            for (section, words, isThere) in [
                ("persistence", "rdb_changes_since_last_save:0\r\n", true), ("errorstats", "errorstat_", false),
            ] {
                guard case .string(let info) = node.command("INFO", section) else {
                    Issue.record("no INFO")
                    continue
                }
                #expect(info.contains(words) == isThere, "\(info)")
            }
        }
        let report = try await report(cluster.urls)
        #expect(report.verdict == "fine" && report.voting == 5 && report.codes == [])
        #expect(Set(report.nodes.map(\.run_id)).count == 5)
    }

    @Test("The doctor shows the quarantine of new nodes, or warns of missing persistence if it is off")
    func forgetful() async throws {
        let cluster = try await startCluster(nodes: 3, persistence: .none, isInitialized: false)
        let waiting = try await report(cluster.urls, ["--quarantine", "1h"])
        #expect(waiting.exit_code == 0 && waiting.voting == 3)
        #expect(waiting.nodes.allSatisfy { $0.reachable && $0.quarantine_left_us! > 0 })
        #expect(!cluster.hasKey("redlock:node"), "the doctor does not start the quarantine")
        let voting = try await report(cluster.urls, ["--quarantine", "off"])
        #expect(voting.exit_code == 1 && voting.voting == 3)
        #expect(voting.codes == ["notDurable", "notDurable", "notDurable"])
    }

    /// Takes the timeout of 10 s.
    @Test("The doctor needs only one timeout to find that a dead node and two hung nodes cannot vote")
    func faults() async throws {
        let cluster = try await startCluster(nodes: 5)
        cluster.nodes[0].kill()
        let one = try await report(cluster.urls)
        #expect(one.exit_code == 1 && one.voting == 4 && one.codes == ["refused"])
        cluster.nodes[1].pause()
        cluster.nodes[2].pause()
        defer { for node in cluster.nodes[1...2] { node.resume() } }
        let start = ContinuousClock.now
        let two = try await report(cluster.urls, ["--time-limit", "10s"])
        // One after the other, they would take two timeouts. The timeout is long because the machine may be slow.
        #expect(ContinuousClock.now - start < .seconds(20))
        #expect(two.exit_code == 69 && two.codes == ["refused", "hung", "hung", "noQuorum"])
    }

    @Test("The doctor reports two names of one server")
    func sameServer() async throws {
        let cluster = try await startCluster(nodes: 3)
        let port = cluster.nodes[0].port
        let report = try await report(cluster.urls + ["redis://localhost:\(port)"])
        #expect(report.exit_code == 1 && report.voting == 3)
        #expect(report.codes == ["sameServer", "noSpare"])
        #expect(report.findings[0].nodes == ["127.0.0.1:\(port)", "localhost:\(port)"])
    }

    @Test("The doctor rejects a replica, and a cluster without slots")
    func roles() async throws {
        let cluster = try await startCluster(nodes: 3)
        cluster.nodes[1].command("REPLICAOF", "127.0.0.1", "\(cluster.nodes[0].port)")
        try await eventually("the replica is known") {
            guard case .string(let info) = cluster.nodes[0].command("INFO", "replication") else { return false }
            return info.contains("connected_slaves:1")
        }
        let replicas = try await report(cluster.urls)
        #expect(replicas.codes.contains("replica") && replicas.findings.contains { $0.code == "hasReplicas" })
        #expect(!replicas.nodes[1].votes && replicas.nodes[1].role == "replica")

        let clustered = try await startCluster(nodes: 1, options: ["--cluster-enabled", "yes"], isInitialized: false)
        #expect(try await report(clustered.urls).codes == ["noPrimary", "noQuorum"])
    }

    @Test("The doctor warns of an eviction policy, and reports that a node with full memory cannot vote")
    func memory() async throws {
        let cluster = try await startCluster(nodes: 3)
        cluster.nodes[0].command("CONFIG", "SET", "maxmemory", "100mb")
        cluster.nodes[0].command("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        cluster.nodes[1].command("CONFIG", "SET", "maxmemory", "1")
        let report = try await report(cluster.urls)
        #expect(report.codes == ["evicts", "refusesWrites", "noSpare"])
        #expect(report.findings[1].seen.contains("OOM"))
    }

    @Test("the doctor lists the ignored options, without their values")
    func ignoredOptions() async throws {
        let cluster = try await startCluster(nodes: 1)
        let lines = try await cluster.expect(
            "$R doctor --json $LOOK --node \"$REDLOCK_NODES?family=hidden\"; true", saying: "ignoredOptions", "family")
        #expect(!lines.joined().contains("hidden"))
    }

    @Test("The documented commands find bad fencing counters, and correct them")
    func badCounters() async throws {
        let cluster = try await startCluster(nodes: 3)
        try await initialize(cluster.urls, keyPrefix: "lock:")
        let (redlock, events) = try Redlock.observed(cluster.urls) { $0.fencing = true }
        await events.nodesConnected(3)
        let lease = try await redlock.acquire("lock:r", ttl: .seconds(30), waitingUpTo: .zero)
        let token = try #require(lease.fencingTokenIfAny)
        // Before the release, because a node that lacks the script is not asked again after it.
        try await eventually("the number on every node") {
            cluster.values(of: "{lock:r}:fencing").allSatisfy { $0 == String(token) }
        }
        await lease.release()
        await redlock.shutdown()
        let page = TextFile.lines(of: "docs/operations/maintenance.md").joined(separator: "\n")
        let nodes = cluster.urls.map { "--node \($0)" }.joined(separator: " ")
        // The functions, the command for a number, and that for a low-water mark.
        let blocks = page.matches(of: /```bash\n([^`]*)```/).map { block in
            String(block.1).replacing("-h ", with: "-p ").replacing("BAD", with: String(cluster.nodes[1].port))
                .replacing("redlock run", with: "\(Programs.redlock) run --key-prefix lock:")
                .replacing("--node … invoice:42", with: "\(nodes) r").replacing("invoice:42", with: "lock:r")
                .replacing("sleep 30", with: "true").replacing("MARK", with: String(token))
        }
        try #require(blocks.count == 3)
        func shell(_ command: String) async throws -> [String] {
            try await Programs.run(["bash", "-c", blocks[0] + command]).lines
        }
        let suspects = "suspects \(cluster.nodes[1].port)"
        cluster.nodes[1].command("MSET", "shop:fencing-panels", "oak", "sport:fencing", "foil")
        #expect(try await shell(suspects) == [])
        for bad in ["9007199254740990", "4503599627370497", "word"] {
            cluster.nodes[1].command("SET", "{lock:r}:fencing", bad)
            #expect(try await shell(suspects) == ["{lock:r}:fencing \(bad)"])
            #expect(try await shell(blocks[1]).last == "OK")
            #expect(
                (token + 1...1 << 52).contains(
                    cluster.values(of: "{lock:r}:fencing")[1].flatMap { Int64($0) } ?? 0))
        }
        // The writes of an earlier run arrive late.
        let place = "\(cluster.nodes[1].port) late"
        cluster.nodes[1].command("SET", "late", "77")
        _ = try await shell("word=$(block \(place)); block \(place); correct \(place) $word 1")
        #expect(cluster.values(of: "late")[1]?.hasSuffix("-was-77") == true)

        cluster.nodes[1].command("SET", "redlock:fencing-low-water-mark", "9007199254740990")
        #expect(try await shell(suspects) == ["redlock:fencing-low-water-mark 9007199254740990"])
        #expect(try await shell(blocks[2]) == ["OK"])
        #expect(try await shell(suspects) == [])
    }
}

// MARK: - Permissions

extension DoctorTests {
    /// The rules that docs/operations/checklist.md shows.
    private static let rules: [String] = {
        let line = TextFile.lines(of: "docs/operations/checklist.md").first { $0.hasPrefix("    user redlock ") } ?? ""
        return line.split(separator: " ").dropFirst().map { $0 == ">PASSWORD" ? ">secret" : String($0) }
    }()

    @Test("The doctor checks the same permissions that the documented ACL rule grants")
    func samePermissions() {
        #expect(
            Set(Permission.all.map(\.rule))
                == Set(Self.rules.filter { $0.hasPrefix("+") && !["+config|get", "+scan", "+getrange"].contains($0) }))

    }

    @Test("The documented ACL user passes the doctor's checks, which add nothing to the ACL log")
    func allPermissions() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await initialize(cluster.urls, keyPrefix: "lock:")
        let node = cluster.nodes[0]
        node.command(["ACL", "SETUSER"] + Self.rules)
        let urls = ["redis://redlock:secret@127.0.0.1:\(node.port)"]
        try Self.closeToStrangers(node)
        let report = try await report(urls, ["--key-prefix", "lock:"])
        #expect(report.codes == [])
        #expect(report.nodes[0].missing_permissions == [])
        #expect(try Self.asAdministrator(node, "ACL", "LOG") == .array([]))
        // Without the prefix of the names, the finding says which option to give.
        let unknown = try await self.report(urls)
        #expect(unknown.codes == ["otherNames"])
        #expect(unknown.findings[0].change.contains("--key-prefix"))
        let others = try await self.report(urls, ["--key-prefix", "other:"])
        #expect(others.codes == ["unidentified", "otherNames", "noQuorum"])
    }

    @Test("The doctor checks permissions on a key that starts with the bytes of --key-prefix")
    func prefixBytes() async throws {
        let cluster = try await startCluster(nodes: 1)
        let node = cluster.nodes[0]
        node.command(["ACL", "SETUSER"] + Self.rules + ["resetkeys", "resetchannels"])
        // Keys and channels with a prefix that is not valid text.
        let prefix: [UInt8] = [0xff, 0x3a]
        let words = ["ACL", "SETUSER", "redlock", "~", "&redlock:"].map { [UInt8]($0.utf8) }
        let rule = words[..<3] + words[3...].map { $0 + prefix + [UInt8(ascii: "*")] }
        #expect(try BlockingClient(port: node.port).command(Array(rule)) == .status("OK"))
        try Self.closeToStrangers(node)
        func doctor(_ prefix: String) async throws -> Programs.Outcome {
            let script =
                #"exec "$1" doctor --time-limit 30s --node-timeout 1m --node "$2" --key-prefix "$(printf '\#(prefix)')""#
            let url = "redis://redlock:secret@127.0.0.1:\(node.port)"
            return try await Programs.run(["sh", "-c", script, "sh", Programs.redlock, url])
        }
        let right = try await doctor("\\377:")
        #expect(right.status == .exited(0), "\(right.lines)")
        #expect(!right.lines.joined().contains("not allowed to use"), "\(right.lines)")
        let wrong = try await doctor("\\376:")
        #expect(wrong.status == .exited(69))
        #expect(wrong.lines.joined(separator: " ").contains(#"'\xfe:redlock-doctor-"#), "\(wrong.lines)")
    }

    /// The other rule of the page. It shuts out the default user, so the administrator needs a user of his own.
    private static func closeToStrangers(_ node: LocalNode) throws {
        node.command("ACL", "SETUSER", "admin", "on", ">admin", "~*", "&*", "+@all")
        node.command("ACL", "SETUSER", "default", "off")
        #expect(node.command("GET", "lock:x") != .null)
    }

    private static func asAdministrator(_ node: LocalNode, _ words: String...) throws -> BlockingClient.Answer? {
        let client = try BlockingClient(port: node.port)
        _ = client.command("AUTH", "admin", "admin")
        return client.command(words)
    }

    @Test("A password that is not needed is reported until the default user is off or has no permissions")
    func unneededPassword() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await initialize(cluster.urls, keyPrefix: "lock:")
        let node = cluster.nodes[0]
        node.command(["ACL", "SETUSER"] + Self.rules)
        let urls = ["redis://redlock:secret@127.0.0.1:\(node.port)"]
        let open = try await report(urls, ["--key-prefix", "lock:"])
        #expect(open.codes == ["passwordNotNeeded"])
        #expect(open.findings[0].change.contains("user default off"))
        // Without a password in the URL, on the loopback interface, this is the usual trial setup.
        #expect(try await report(cluster.urls).findings.map(\.code) == ["noSpare"])
        try Self.closeToStrangers(node)
        #expect(try await report(urls, ["--key-prefix", "lock:"]).codes == [])
        _ = try Self.asAdministrator(node, "ACL", "SETUSER", "default", "on", "nopass", "-@all", "+ping")
        #expect(try await report(urls, ["--key-prefix", "lock:"]).codes == [])
        _ = try Self.asAdministrator(node, "ACL", "SETUSER", "default", "+del", "resetkeys", "~cache:*")
        #expect(try await report(urls, ["--key-prefix", "lock:"]).codes == [])
        _ = try Self.asAdministrator(node, "ACL", "SETUSER", "default", "~lock:*")
        #expect(try await report(urls, ["--key-prefix", "lock:"]).codes == ["passwordNotNeeded"])
    }

    @Test("A node without a password on another address than loopback gets a note, not a warning")
    func noPassword() async throws {
        let cluster = try await startCluster(nodes: 3)
        // 0.0.0.0 is not a loopback address by name, but leads to this machine.
        let report = try await report(cluster.nodes.map { "redis://0.0.0.0:\($0.port)" })
        #expect(report.verdict == "fine")
        #expect(report.findings.map(\.code) == ["noPassword", "noPassword", "noPassword", "sameHost"])
        #expect(report.findings[0].severity == "note")
    }

    @Test("The doctor reports each revoked ACL permission as missing", arguments: Permission.all.map { $0.rule })
    func missing(_ rule: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        try await initialize(cluster.urls, keyPrefix: "lock:")
        let node = cluster.nodes[0]
        #expect(node.command(["ACL", "SETUSER"] + Self.rules + ["-" + rule.dropFirst()]) == .status("OK"))
        let report = try await report(
            ["redis://redlock:secret@127.0.0.1:\(node.port)"], ["--key-prefix", "lock:"])
        #expect(report.nodes[0].missing_permissions == [rule])
        let right = Permission.all.first { $0.rule == rule }!
        // The quarantine needs INFO, so clients refuse a node without it.
        #expect(report.exit_code == (right.need == .vote || rule == "+info" ? 69 : 1))
        #expect(report.findings.contains { $0.change.contains("Grant \(rule) ") })
    }

    @Test("A wrong password, a missing password and a missing database are reported without the password")
    func signingIn() async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.onAll("CONFIG", "SET", "requirepass", "secret")
        let place = "127.0.0.1:\(cluster.nodes[0].port)"
        for (url, code) in [
            ("redis://:wrong@\(place)", "signIn"), ("redis://\(place)", "signIn"),
            ("redis://:secret@\(place)/99", "database"),
        ] {
            let report = try await report([url])
            #expect(report.codes == [code, "noQuorum"])
            let text = report.findings.map { $0.seen + $0.change + $0.risk }.joined()
            #expect(!text.contains("wrong") && !text.contains("secret"), "\(text)")
        }
        #expect(try await report(["redis://:secret@\(place)"]).codes == [])
    }
}

// MARK: - Other servers, and the command itself

extension DoctorTests {
    @Test("The doctor reports a server that is not Redis")
    func strangers() async throws {
        for (behaviour, code) in [
            (HostileServer.Behaviour.closesAtOnce, "connectionLost"), (.sends("HTTP/1.1 400 Bad\r\n"), "notRedis"),
            (.sends("-DENIED Redis is running in protected mode\r\n"), "turnedAway"), (.floods, "notRedis"),
            (.speaksTLS, "tlsNeeded"),
        ] {
            let server = try HostileServer(behaviour)
            let report = try await report([server.url])
            #expect(report.codes == [code, "noQuorum"], "\(behaviour.testDescription)")
        }
        let nowhere = try await report(["unix:///tmp/no/such.sock", "redis://no-such-host.invalid"])
        #expect(nowhere.codes == ["unreachable", "nameUnknown", "noQuorum"])
    }

    @Test(
        "Wrong arguments exit with 64 and a message",
        arguments: [
            ([], "no nodes"), (["--node", "http://a"], "unknown scheme"),
            (["--node", "redis://a", "b"], "unexpected argument 'b'"),
            (["--node", "redis://a", "--node", "redis://a"], "twice"), (["--time-limit", "0s"], "--time-limit"),
            (["--quarantine", "long"], "off, or a time"),
        ])
    func usage(_ arguments: [String], _ words: String) async throws {
        let outcome = try await CLI.run(["doctor"] + arguments)
        #expect(outcome.status == .exited(64))
        #expect(outcome.lines.joined().contains(words), "\(outcome.lines)")
    }
}
