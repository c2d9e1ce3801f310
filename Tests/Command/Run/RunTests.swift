import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("redlock run", .throttled(.servers))
struct RunTests {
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
        // With a folder in PATH that this user may not search, the error would be a missing permission.
        let missing = try await CLI.run(
            ["run", "r", "--", "no-such-command-here"], on: cluster.urls, environment: ["PATH=/usr/bin"])
        #expect(missing.status == .exited(127))
        #expect(
            missing.lines == [
                "redlock: no-such-command-here was not found; if it exists, check its interpreter (the #! line)"
            ])
        #expect(try await CLI.run(["run", "r", "--", "/"], on: cluster.urls).status == .exited(126))
        #expect(!cluster.hasKey("r"))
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

    @Test("The old and the new list of nodes can be given together in REDLOCK_NODES")
    func twoLists() async throws {
        let cluster = try await startCluster(nodes: 4)
        let (old, new) = (cluster.urls[0...2], cluster.urls[1...3])
        let list = old.joined(separator: ",") + " | " + new.joined(separator: ",")
        let both = try await CLI.run(["run", "-v", "r", "--", "true"], environment: ["REDLOCK_NODES=\(list)"])
        #expect(both.status == .exited(0), "\(both.lines)")
        #expect(both.lines.first?.hasPrefix("redlock: 4 nodes, quorum 2: ") == true, "\(both.lines)")
        let outcome = try await CLI.run(["run", "r", "--", "true"], environment: ["REDLOCK_NODES=\(list)|redis://a"])
        #expect(outcome.status == .exited(64))
        #expect(outcome.lines.first?.contains("REDLOCK_NODES has 3 lists") == true, "\(outcome.lines)")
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
        let prefix = #"--key-prefix "$(printf '\377é:')""#
        try await cluster.expect("$R init --never-used \(prefix)")
        let program = try cluster.start(#"exec $RUN \#(prefix) r -- sh -c 'echo "$REDLOCK_RESOURCE"; read line'"#)
        #expect(await program.readLine() == "r")
        #expect(cluster.nodes[0].command("EVAL", #"return redis.call('EXISTS', '\255é:r')"#, "0") == .integer(1))
        program.write("")
        #expect(await program.finish().status == .exited(0))
        #expect(RedisNode(server: cluster.nodes[0]).keyCount == 0)
    }

    @Test("A server under two names is reported on one line, also without -v")
    func sameServer() async throws {
        let cluster = try await startCluster(nodes: 2)
        let port = cluster.nodes[0].port
        let program = try Conversation(
            CLI.words(["run", "--node", cluster.urls[0]])
                + ["--node", cluster.urls[1], "--node", "redis://127.1:\(port)", "r", "--", "cat"])
        let line = await program.readLine()
        #expect(line?.contains(":\(port): same server as 127.") == true, "\(line ?? "nothing")")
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

    @Test("A script without #! runs as in a shell; a missing interpreter gets a hint")
    func interpreters() async throws {
        let cluster = try await startCluster(nodes: 1)
        // The folder of the servers may be on a file system that executes nothing.
        let scripts = try TemporaryFolder()
        defer { withExtendedLifetime(scripts) {} }
        let folder = scripts.path
        func run(_ name: String, _ text: String, mode: String = "+x") async throws -> Programs.Outcome {
            let path = "\(folder)/\(name)"
            let make = try await Programs.run([
                "sh", "-c", #"printf %b "$1" >"$0" && chmod "$2" "$0""#, path, text, mode,
            ])
            #expect(make.status == .exited(0))
            return try await CLI.run(["run", "r", "--", path, "word"], on: cluster.urls)
        }
        #expect(try await run("plain", "echo hello $1; exit 4\\n") == (["hello word"], .exited(4)))
        let missing = try await run("missing", "#! /no/such/interpreter -x\\n")
        #expect(missing.status == .exited(127))
        #expect(missing.lines.first?.contains("interpreter") == true)
        #expect(try await run("forbidden", "echo hello\\n", mode: "-x").status == .exited(126))
    }

    @Test("flock's options work, and a bare number is seconds")
    func flock() async throws {
        let cluster = try await startCluster(nodes: 1)
        for options in [
            "-x", "--exclusive --wait forever", "-s --nb", "--timeout 2 --ttl 5 --grace 0.1", "--once 'any name/é'",
        ] {
            try await cluster.expect("$RUN \(options) r -- true")
        }
        for options in ["--nb", "-s --nonblock", "--timeout 0.1"] {
            try await cluster.expect("$RUN r -- $RUN \(options) r -- true", exits: 75)
        }
        try await cluster.expect("$RUN -x -s r -- true", exits: 64, saying: "cannot be combined with")
    }

    @Test("The value of a variable in the place of the command is not printed")
    func misplacedVariable() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect("$RUN r -- DB=secret true", exits: 127, saying: "DB=… was not found")
    }
}
