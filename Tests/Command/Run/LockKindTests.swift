import Redlock
import RedlockAdmin
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("redlock run with other kinds of locks", .throttled(.servers))
struct LockKindTests {
    /// Eight commands at a time write when they begin and end, while nodes are killed and started. Returns the greatest
    /// number that ran at the same time, for each kind.
    private static func run(
        _ cluster: LocalCluster, _ kinds: [(name: String, options: [String])]
    ) async throws -> (most: [String: Int], wasMixed: Bool) {
        let faults = Task {
            for node in cluster.nodes.prefix(2) {
                node.kill()
                try? await Task.sleep(for: .milliseconds(200))
                try await onOwnThread { try node.start() }
            }
        }
        let journal = Locked<[String]>([])
        try await withThrowingTaskGroup { group in
            for number in 0..<16 {
                let kind = kinds[number % kinds.count]
                group.addTask {
                    let nodes = cluster.urls.flatMap { ["--node", $0] }
                    let command = try Conversation(
                        CLI.words(["run"]) + nodes + ["--ttl", "10s", "--wait", "120s", "--node-timeout", "5s"]
                            + kind.options + ["r", "--", "sh", "-c", "echo begin; read line; echo end"])
                    let first = await command.readLine()
                    #expect(first == "begin")
                    journal.withLock { $0.append("+\(kind.name)") }
                    try await Task.sleep(for: .milliseconds(30))
                    journal.withLock { $0.append("-\(kind.name)") }
                    command.write("end")
                    #expect(await command.finish().status == .exited(0))
                }
            }
            try await group.waitForAll()
        }
        try await faults.value
        var (inside, most, wasMixed) = ([String: Int](), [String: Int](), false)
        for line in journal.withLock({ $0 }) {
            let name = String(line.dropFirst())
            inside[name, default: 0] += line.hasPrefix("+") ? 1 : -1
            most[name] = max(most[name] ?? 0, inside[name]!)
            if inside.values.count(where: { $0 > 0 }) > 1 { wasMixed = true }
        }
        return (most, wasMixed)
    }

    @Test("Readers and writers do not mix, and no two writers run together, while nodes die")
    func shared() async throws {
        let cluster = try await startCluster(nodes: 5)
        let (most, wasMixed) = try await Self.run(
            cluster, [("writer", []), ("reader", ["--shared"]), ("reader", ["--shared"])])
        #expect(most["writer"] == 1 && !wasMixed, "\(most)")
    }

    @Test("No more commands run than there are permits, while nodes die")
    func permits() async throws {
        let cluster = try await startCluster(nodes: 5)
        let (most, _) = try await Self.run(cluster, [("holder", ["--permits", "3"])])
        #expect(most["holder"]! <= 3, "\(most)")
    }

    @Test("The command sees the number of its permit")
    func environment() async throws {
        let cluster = try await startCluster(nodes: 3)
        let words = ["--permits", "1", "r", "--", "sh", "-c", "echo $REDLOCK_PERMIT"]
        let nodes = cluster.urls.flatMap { ["--node", $0] }
        #expect(try await CLI.run(["run"] + nodes + words).lines == ["0"])
    }

    @Test(
        "Wrong arguments exit with 64, and the message says what is right",
        arguments: [
            (["--permits", "0"], "must be a number from 1 to 256"), (["--permits", "257"], "from 1 to 256"),
            (["--permits", "many"], "from 1 to 256"), (["--shared", "--permits", "3"], "cannot be combined with"),
            (["--shared", "--at-least", "3s"], "--at-least cannot be combined with --shared"),
            (["--permits", "3", "--once", "2026-12-01"], "--once cannot be combined with --permits"),
            (["--shared", "--fencing"], "--fencing cannot be combined with --shared"),
        ])
    func usage(_ options: [String], _ words: String) async throws {
        let outcome = try await CLI.run(["run"] + options + ["r", "--", "true"])
        #expect(outcome.status == .exited(64))
        #expect(outcome.lines[0].contains(words), "\(outcome.lines)")
    }

    @Test("A waiter for two resources does not block --nonblock on the free resource indefinitely")
    func freeName() async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.onAll("SET", "a", "another client", "EX", "3600")
        let waiter = try cluster.start("exec $RUN -v --wait 1h a b -- true")
        await waiter.skip(to: "queued")
        try await cluster.expect("timeout 60 sh -c 'until $RUN -n b -- true; do sleep 0.5; done'")
        cluster.onAll("DEL", "a")
        await waiter.expect(exit: 0)
    }

    @Test("A minimum hold needs a command that was started, but not one that succeeded")
    func minimumHold() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect("$RUN --at-least 1h r -- /no/such", exits: 127)
        try await cluster.expect("$RUN --at-least 1h -n r -- false", exits: 1)
        try await cluster.expect("$RUN -n r -- true", exits: 75)
    }

    @Test("redlock run holds all of its resources, and names them to the command")
    func severalNames() async throws {
        let cluster = try await startCluster(nodes: 3)
        let run = CLI.words(["run"], on: cluster.urls)
        let inner =
            CLI.words(["run", "--nonblock"], on: cluster.urls) + ["b", "--", "true"]
        let outcome = try await Programs.run(
            run + ["b", "a", "--", "sh", "-c", "echo $REDLOCK_RESOURCE; \"$@\" || echo $?", "-"] + inner)
        #expect(outcome.lines.first == "a b")
        #expect(outcome.lines.last == "75", "\(outcome.lines)")
        #expect(outcome.lines.contains { $0.contains("deadlock") }, "\(outcome.lines)")
    }

    @Test(
        "Wrong arguments exit with 64, and the message says what is right",
        arguments: [
            (["a", "a"], "'a' is listed twice"),
            (["--shared", "a", "b"], "--shared cannot be combined with several resources"),
            (["--every", "15m", "a", "b"], "--every cannot be combined with several resources"),
            (
                ["a", "--wait", "3s"],
                "expected '--' after the resource, found '--wait'; options go before the resource"
            ),
            ((0..<33).map(String.init), "33 resources"),
        ])
    func severalNamesUsage(_ words: [String], _ message: String) async throws {
        let outcome = try await CLI.run(["run", "--node", "redis://127.0.0.1:1"] + words + ["--", "true"])
        #expect(outcome.status == .exited(64))
        #expect(outcome.lines[0].contains(message), "\(outcome.lines)")
    }

    @Test("redlock run --fencing passes the token to its command; without it, no token is inherited")
    func fencing() async throws {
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
