import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@Suite("redlock run")
struct CommandTests {
    @Test(
        "redlock run returns the exit code of its command, which gets the name of the resource",
        arguments: [
            ("exit 0", ChildProcess.Status.exited(0)), ("exit 3", .exited(3)), ("kill -9 $$", .exited(137)),
            ("test \"$REDLOCK_RESOURCE\" = 'a resource'", .exited(0)),
        ])
    func exitCode(_ script: String, _ status: ChildProcess.Status) async throws {
        let cluster = try await startCluster(nodes: 3)
        let outcome = try await CLI.run(["run", "a resource", "--", "sh", "-c", script], on: cluster.urls)
        #expect(outcome.status == status, "\(outcome.lines)")
        #expect(!cluster.hasKey("a resource"))
    }

    @Test("A missing command exits with 127, one that cannot be executed with 126, and neither leaves a key")
    func notExecutable() async throws {
        let cluster = try await startCluster(nodes: 1)
        let missing = try await CLI.run(["run", "r", "--", "no-such-command-here"], on: cluster.urls)
        #expect(missing.status == .exited(127))
        #expect(
            missing.lines == [
                "redlock: no-such-command-here was not found; if it exists, check its interpreter (the #! line)"
            ])
        #expect(try await CLI.run(["run", "r", "--", "/"], on: cluster.urls).status == .exited(126))
        #expect(!cluster.hasKey("r"))
    }

    @Test(
        "Wrong arguments exit with 64 and a message",
        arguments: [
            (["run"], "resource is missing"),
            (["run", "r"], "must follow the resource"),
            (["run", "r", "--"], "command is missing"),
            (["run", "r", "true"], "must follow the resource"),
            (["run", "--ttl", "r", "--", "true"], "--ttl 'r'"),
            (["run", "--ttl"], "needs a value"),
            (["run", "--nonsense", "r", "--", "true"], "--nonsense"),
            (["run", "--json=yes", "r", "--", "true"], "takes no value"),
            (["run", "-n", "--wait", "0s", "r", "--", "true"], "give either --nonblock or --wait"),
            (["run", "-nw5", "r", "--", "true"], "give either --nonblock or --wait"),
            (["run", "-E256", "r", "--", "true"], "a number from 0 to 255"),
            (["run", "-w", "1w", "r", "--", "true"], "write seconds, or a number and a unit"),
            (["run", "r", "-c", "make all"], "no option -c; write RESOURCE -- sh -c 'COMMAND'"),
            (["run", "-nc", "make all", "r"], "no option -c; write RESOURCE -- sh -c 'COMMAND'"),
            (["run", "--nodes", "redis://a", "r", "--", "true"], "no option --nodes; write --node URL for each"),
            (["status", "--nodes=redis://a", "r"], "no option --nodes; write --node URL for each"),
            (["run", "r", "--", "true"], "no nodes"),
            (["run", "--node", "http://a", "r", "--", "true"], "unknown scheme; write redis://"),
            (["run", "--node", "redis://a:0", "r", "--", "true"], "from 1 to 65535"),
            (["run", "--node", "redis://a", "--node", "redis://a", "r", "--", "true"], "twice"),
            (["run", "--node", "redis://a", "--ttl", "1ms", "r", "--", "true"], "--ttl"),
            (["run", "--node", "redis://a", "", "--", "true"], "empty"),
            (["walk"], "walk"), ([], "usage"),
        ])
    func usage(_ arguments: [String], _ words: String) async throws {
        let outcome = try await CLI.run(arguments)
        #expect(outcome.status == .exited(64))
        #expect(outcome.lines.joined().contains(words), "\(outcome.lines)")
    }

    @Test(
        "Help goes to standard output, and exits with 0",
        arguments: [["--help"], ["help", "run"], ["run", "--help"], ["version"]])
    func help(_ arguments: [String]) async throws {
        let outcome = try await CLI.run(arguments)
        #expect(outcome.status == .exited(0))
        #expect(outcome.lines.first?.contains("redlock") == true)
    }

    @Test("A lock that is held until the wait is over exits with 75; a missing quorum exits with 69")
    func refused() async throws {
        let cluster = try await startCluster(nodes: 3)
        for node in cluster.nodes { node.command("SET", "r", "other", "PX", "300000") }
        #expect(
            try await CLI.run(["run", "--wait", "0s", "r", "--", "true"], on: cluster.urls).status == .exited(75))
        #expect(
            try await CLI.run(["run", "--wait", "300ms", "r", "--", "true"], on: cluster.urls).status == .exited(75))
        for node in cluster.nodes[..<2] { node.kill() }
        #expect(try await CLI.run(["run", "--wait=0s", "r", "--", "true"], on: cluster.urls).status == .exited(69))
    }

    @Test("REDLOCK_NODES takes commas or line breaks, and any end of the last line")
    func environment() async throws {
        let cluster = try await startCluster(nodes: 3)
        for (separator, end) in [
            (",", ""), (", ", " "), (",", "\n"), (",\n", "\n"), ("\n", ""), ("\r\n", "\r\n"), ("\t", " \n\n"),
        ] {
            let nodes = cluster.urls.joined(separator: separator) + end
            let outcome = try await CLI.run(
                ["run", "r", "--", "echo", "held"], environment: ["REDLOCK_NODES=\(nodes)"])
            #expect(outcome.status == .exited(0), "\(outcome.lines)")
            #expect(outcome.lines == ["held"])
        }
    }

    @Test("The old and the new list of nodes can be given together, in REDLOCK_NODES and as options")
    func twoLists() async throws {
        let cluster = try await startCluster(nodes: 4)
        let (old, new) = (cluster.urls[0...2], cluster.urls[1...3])
        let list = old.joined(separator: ",") + " | " + new.joined(separator: ",")
        let options = (old + ["|"] + new).flatMap { ["--node", $0] }
        for outcome in [
            try await CLI.run(["run", "-v", "r", "--", "true"], environment: ["REDLOCK_NODES=\(list)"]),
            try await CLI.run(["run", "-v"] + options + ["r", "--", "true"]),
        ] {
            #expect(outcome.status == .exited(0), "\(outcome.lines)")
            #expect(outcome.lines.first?.hasPrefix("redlock: 4 nodes, quorum 2: ") == true, "\(outcome.lines)")
        }
        let outcome = try await CLI.run(["run", "r", "--", "true"], environment: ["REDLOCK_NODES=\(list)|redis://a"])
        #expect(outcome.status == .exited(64))
        #expect(outcome.lines.first?.contains("3 lists of nodes are given") == true, "\(outcome.lines)")
    }

    @Test("An empty entry of REDLOCK_NODES exits with 64 and is named by number; no password is repeated")
    func emptyEntries() async throws {
        for (nodes, number) in [
            ("redis://:secret@a,", 2), (",redis://:secret@a", 1), ("redis://:secret@a,,redis://b", 2),
            ("redis://:secret@a\nredis://b, ,redis://c", 3), (",", 1), ("redis://:secret@a,\n", 2),
        ] {
            let outcome = try await CLI.run(["run", "r", "--", "true"], environment: ["REDLOCK_NODES=\(nodes)"])
            #expect(outcome.status == .exited(64))
            #expect(outcome.lines[0].contains("entry \(number) of REDLOCK_NODES is empty"), "\(outcome.lines)")
            #expect(!outcome.lines.joined().contains("secret"))
        }
        for nodes in ["redis://:zig,zag@a,redis://b", "redis://:zig\nzag@a", "redis://:47,zig,zag@a"] {
            let outcome = try await CLI.run(["run", "r", "--", "true"], environment: ["REDLOCK_NODES=\(nodes)"])
            #expect(outcome.status == .exited(64))
            #expect(outcome.lines[0].contains("write %2C for a comma"), "\(outcome.lines)")
            for part in ["zig", "zag", "47"] { #expect(!outcome.lines.joined().contains(part)) }
        }
        for nodes in ["", "\n", " \r\n\t"] {
            #expect(
                try await CLI.run(["run", "r", "--", "true"], environment: ["REDLOCK_NODES=\(nodes)"]).lines[0]
                    .contains("no nodes"))
        }
    }

    @Test(
        "-n and -w wait as in flock(1); -E sets the exit code if another client holds the lock",
        arguments: [
            (["-n"], ChildProcess.Status.exited(75)), (["-nE9"], .exited(9)), (["-n", "-E", "0"], .exited(0)),
            (["--nonblock", "--conflict-exit-code=255"], .exited(255)), (["-w0.2"], .exited(75)),
            (["-w", ".2", "-E3"], .exited(3)), (["-w", "200ms", "--conflict", "4"], .exited(4)),
        ])
    func flockOptions(_ options: [String], _ status: ChildProcess.Status) async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.nodes[0].command("SET", "r", "other", "PX", "300000")
        let words = ["--node", cluster.urls[0]] + options
        let held = try await CLI.run(["run"] + words + ["r", "--", "true"])
        #expect(held.status == status, "\(held.lines)")
        #expect(held.lines.isEmpty == (status == .exited(0)), "only a failure is printed")
        // The command keeps its own exit code.
        let free = try await CLI.run(["run"] + words + ["free", "--", "sh", "-c", "exit 5"])
        #expect(free.status == .exited(5), "\(free.lines)")
    }

    @Test("The exit code of -E does not apply when the quorum is unreachable")
    func conflictCode() async throws {
        let words = ["run", "--node", "redis://127.0.0.1:1", "-n", "-E9", "r", "--", "true"]
        #expect(try await CLI.run(words).status == .exited(69))
    }

    @Test("The key starts with the bytes of --key-prefix, and REDLOCK_RESOURCE is the name without them")
    func prefixBytes() async throws {
        let cluster = try await startCluster(nodes: 1)
        // The shell makes bytes that are not valid text.
        let script =
            #"exec "$1" run --quarantine off --node-timeout 10s --node "$2" --key-prefix "$(printf '\377é:')" r -- "#
        let command = #"sh -c 'echo "$REDLOCK_RESOURCE"; read line'"#
        let program = try Conversation(["sh", "-c", script + command, "sh", Programs.redlock, cluster.urls[0]])
        #expect(await program.readLine() == "r")
        #expect(cluster.nodes[0].command("EVAL", #"return redis.call('EXISTS', '\255é:r')"#, "0") == .integer(1))
        program.write("")
        #expect(await program.finish().status == .exited(0))
        #expect(cluster.nodes[0].command("DBSIZE") == .integer(0))
    }

    /// Starts a second process, which ends only if the group gets the signal. It prints its process ID itself: between
    /// fork and exec a shell's child ignores signals that the shell traps.
    private static let background = "sh -c 'echo $$; exec sleep 600' &"

    @Test("A signal reaches the command and its whole group", arguments: [SIGTERM, SIGHUP, SIGUSR1])
    func signals(_ signal: Int32) async throws {
        let cluster = try await startCluster(nodes: 3)
        let nodes = cluster.urls.flatMap { ["--node", $0] }
        let script = "trap 'exit 9' USR1; \(Self.background) wait"
        let program = try Conversation(
            CLI.words(["run"]) + nodes + ["r", "--", "sh", "-c", script])
        let background = try #require(await program.readLine().flatMap { Int32($0) })
        program.process.signal(signal)
        let outcome = await program.finish()
        #expect(outcome.status == .exited(signal == SIGUSR1 ? 9 : 128 + signal))
        try await eventually("the whole group is gone") { hasEnded(background) }
        #expect(!cluster.hasKey("r"))
    }

    @Test("A signal during the wait ends the wait, with the exit code of the signal")
    func signalWhileWaiting() async throws {
        let cluster = try await startCluster(nodes: 3)
        for node in cluster.nodes { node.command("SET", "r", "other", "PX", "300000") }
        let nodes = cluster.urls.flatMap { ["--node", $0] }
        let program = try Conversation(
            CLI.words(["run", "--json"]) + nodes + ["--wait", "1h", "r", "--", "true"])
        while let line = await program.readLine(), !line.contains("\"retry\"") {}
        program.process.signal(SIGTERM)
        #expect(await program.finish().status == .exited(128 + SIGTERM))
        #expect(cluster.values(of: "r") == ["other", "other", "other"])
    }

    @Test("A lost lock ends the command and its group, and exits with 76")
    func lost() async throws {
        let cluster = try await startCluster(nodes: 3)
        let nodes = cluster.urls.flatMap { ["--node", $0] }
        let script = "trap 'echo told' TERM; \(Self.background) wait; sleep 600"
        let program = try Conversation(
            CLI.words(["run", "--ttl", "2s", "--grace", "2s"]) + nodes + ["r", "--", "sh", "-c", script])
        let background = try #require(await program.readLine().flatMap { Int32($0) })
        for node in cluster.nodes[..<2] { node.kill() }
        let outcome = await program.finish()
        #expect(outcome.status == .exited(76))
        #expect(outcome.lines.contains("told"))
        // The last line before the hint.
        #expect(outcome.lines.dropLast().last?.hasPrefix("redlock: lost lock 'r'") == true)
        try await eventually("the whole group is gone") { hasEnded(background) }
    }

    @Test("Standard error reports that a lock is at risk, and that the risk has ended")
    func atRisk() async throws {
        let cluster = try await startCluster(nodes: 3, persistence: .everyWrite)
        cluster.nodes[2].kill()
        let nodes = cluster.urls.flatMap { ["--node", $0] }
        let program = try Conversation(
            CLI.words(["run", "--node-timeout", "2s", "--ttl", "10s"]) + nodes + ["r", "--", "cat"])
        let risk = await program.readLine()
        #expect(risk?.contains("no spare node") == true, "\(risk ?? "nothing")")
        #expect(risk?.contains("127.0.0.1:\(cluster.nodes[2].port)") == true)
        try await onOwnThread { Result { try cluster.nodes[2].start() } }.get()
        #expect(await program.readLine()?.contains("no longer") == true)
        #expect(await program.finish().status == .exited(0))
        #expect(!cluster.hasKey("r"))
    }

    @Test("A server under two names is reported on one line, also without -v")
    func sameServer() async throws {
        let cluster = try await startCluster(nodes: 2)
        let port = cluster.nodes[0].port
        let program = try Conversation(
            CLI.words(["run", "--node", cluster.urls[0]])
                + ["--node", cluster.urls[1], "--node", "redis://127.1:\(port)", "r", "--", "cat"])
        let line = await program.readLine()
        #expect(line?.contains(":\(port): it is the same server as 127.") == true, "\(line ?? "nothing")")
        let outcome = await program.finish()
        #expect(outcome.status == .exited(0))
    }

    @Test("--json writes one object per line, with a timestamp")
    func json() async throws {
        let cluster = try await startCluster(nodes: 1)
        let outcome = try await CLI.run(["run", "--json", "say \"hi\"", "--", "true"], on: cluster.urls)
        #expect(outcome.lines.allSatisfy { $0.hasPrefix("{\"time\":\"20") && $0.hasSuffix("}") }, "\(outcome.lines)")
        #expect(outcome.lines.contains { $0.contains("\"resource\":\"say \\\"hi\\\"\"") })
        #expect(outcome.lines.contains { $0.hasSuffix("\",\"event\":\"commandEnded\",\"exit_code\":0}") })
    }
}
