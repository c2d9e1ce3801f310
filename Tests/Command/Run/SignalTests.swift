import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("redlock run and signals", .throttled(.servers))
struct SignalTests {
    /// Starts a second process, which ends only by a signal. It prints its process ID itself: between
    /// fork and exec a shell's child ignores signals that the shell traps.
    private static let background = "sh -c 'echo $$; exec sleep 600' &"

    @Test(
        "If a signal kills the command, its orphans end, and redlock dies of that signal",
        arguments: [SIGTERM, SIGHUP, SIGUSR1])
    func signals(_ signal: Int32) async throws {
        let cluster = try await startCluster(nodes: 3)
        let nodes = cluster.urls.flatMap { ["--node", $0] }
        let script = "\(Self.background) wait"
        let program = try Conversation(
            CLI.words(["run"]) + nodes + ["r", "--", "sh", "-c", script])
        let background = try #require(await program.readLine().flatMap { Int32($0) })
        program.process.signal(signal)
        let outcome = await program.finish()
        #expect(outcome.status == .signalled(signal))
        try await eventually("the whole group is gone") { hasEnded(background) }
        #expect(!cluster.hasKey("r"))
    }

    @Test("A signal during the wait ends the wait, and redlock dies of that signal")
    func signalWhileWaiting() async throws {
        let cluster = try await startCluster(nodes: 3)
        for node in cluster.nodes { node.command("SET", "r", "other", "PX", "300000") }
        let nodes = cluster.urls.flatMap { ["--node", $0] }
        let program = try Conversation(
            CLI.words(["run", "--json"]) + nodes + ["--wait", "1h", "r", "--", "true"])
        while let line = await program.readLine(), !line.contains("\"retry\"") {}
        program.process.signal(SIGTERM)
        #expect(await program.finish().status == .signalled(SIGTERM))
        #expect(cluster.values(of: "r") == ["other", "other", "other"])
    }

    @Test("A lost lock ends the command and its group, and exits with 76")
    func lossReachesGroup() async throws {
        let cluster = try await startCluster(nodes: 3)
        let nodes = cluster.urls.flatMap { ["--node", $0] }
        let script = "trap 'echo told' TERM; \(Self.background) wait; sleep 600"
        let program = try Conversation(
            CLI.words(["run", "--ttl", "4s", "--grace", "2s"]) + nodes + ["r", "--", "sh", "-c", script])
        let background = try #require(await program.readLine().flatMap { Int32($0) })
        for node in cluster.nodes[..<2] { node.kill() }
        let outcome = await program.finish()
        #expect(outcome.status == .exited(76))
        #expect(outcome.lines.contains("told"))
        // The last line before the hint.
        #expect(outcome.lines.dropLast().last?.hasPrefix("redlock: lost lock 'r'") == true)
        try await eventually("the whole group is gone") { hasEnded(background) }
    }

    private static let canDropPermissions = getuid() == 0

    /// Runs without permission to signal the processes of other users.
    private static let withoutPermissions = ["setpriv", "--bounding-set=-kill", "--inh-caps=-kill"]

    private static let asAnotherUser = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "sh", "-c"]

    @Test(
        "A command that may not be signalled gets a warning at once, and redlock waits for its end",
        .enabled(if: canDropPermissions, "permissions have to be given up"))
    func notPermitted() async throws {
        let cluster = try await startCluster(nodes: 3)
        let program = try Conversation(
            Self.withoutPermissions + CLI.words(["run", "--ttl", "3s", "r", "--"], on: cluster.urls)
                + Self.asAnotherUser
                + ["echo ready; read line; exit 5"])
        await program.expect("ready")
        cluster.takeAway("r")
        let warning = await program.readLine()
        #expect(
            warning?.contains("is still running WITHOUT the lock: it runs as another user") == true,
            "\(warning ?? "nothing")")
        #expect(warning?.contains("lost lock 'r'") == true)
        let outcome = await program.finish()
        #expect(outcome.status == .exited(76))
        #expect(outcome.lines.last?.contains("could not be stopped") == true, "\(outcome.lines)")
    }

    @Test(
        "A signal that may not be passed on is reported",
        .enabled(if: canDropPermissions, "permissions have to be given up"))
    func signalNotPermitted() async throws {
        let cluster = try await startCluster(nodes: 1)
        let program = try Conversation(
            Self.withoutPermissions + CLI.words(["run", "r", "--"], on: cluster.urls) + Self.asAnotherUser + [
                "echo ready; read line; exit 5"
            ])
        await program.expect("ready")
        program.process.signal(SIGTERM)
        #expect(await program.readLine()?.contains("signal 15 was not forwarded") == true)
        #expect(await program.finish().status == .exited(5))
    }

    @Test("A stop signal does not stop redlock while its command runs", arguments: [SIGTSTP, SIGTTIN, SIGTTOU])
    func stopSignals(_ signal: Int32) async throws {
        let cluster = try await startCluster(nodes: 1)
        let script = "trap '' TSTP; echo ready; exec cat"
        let program = try Conversation(
            CLI.words(["run", "--ttl", "3s", "r", "--", "sh", "-c", script], on: cluster.urls))
        await program.expect("ready")
        program.process.signal(signal)
        try await cluster.waitForExtension(of: "r")
        await program.expect("still here", to: "still here")
        #expect(await program.finish().status == .exited(0))
    }

    @Test("In an orphaned process group, nothing is stopped", arguments: [true, false])
    func orphanedGroup(_ isRunning: Bool) async throws {
        let cluster = try await startCluster(nodes: 1)
        if !isRunning { cluster.takeAway("r") }
        let program = try Conversation(CLI.words(["run", "-v", "--wait", "1h", "r", "--", "cat"], on: cluster.urls))
        let start = isRunning ? "command started" : "retry"
        while let line = await program.readLine(), !line.contains(start) {}
        program.process.signal(SIGTSTP)
        if isRunning {
            program.write("goes on")
            while let line = await program.readLine(), line != "goes on" {}
        } else {
            for node in cluster.nodes { node.command("DEL", "r") }
            while let line = await program.readLine(), !line.contains("command started") {}
        }
        #expect(await program.finish().status == .exited(0))
    }

    @Test("The command inherits the ignored and blocked signals of redlock unchanged")
    func inheritedSignals() async throws {
        let cluster = try await startCluster(nodes: 1)
        func state(_ prefix: [String]) async throws -> [String] {
            let script = ["grep", "-E", "^Sig(Blk|Ign):", "/proc/self/status"]
            return try await Programs.run(prefix + CLI.words(["run", "r", "--"], on: cluster.urls) + script).lines
        }
        func bare(_ prefix: [String]) async throws -> [String] {
            try await Programs.run(prefix + ["grep", "-E", "^Sig(Blk|Ign):", "/proc/self/status"]).lines
        }
        for prefix in [
            ["env"], ["env", "--ignore-signal=PIPE,CHLD,HUP,INT,USR1,TTOU,TSTP"],
            ["env", "--block-signal=TERM,USR2,CHLD,WINCH,PIPE"],
        ] {
            #expect(try await state(prefix) == bare(prefix))
        }
    }

    @Test(
        "The exit code of the command is known even if SIGCHLD was ignored or blocked",
        arguments: ["--ignore-signal=CHLD", "--block-signal=CHLD"])
    func childSignal(_ option: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        let words = ["env", option] + CLI.words(["run", "r", "--", "sh", "-c", "exit 3"], on: cluster.urls)
        #expect(try await Programs.run(words).status == .exited(3))
        #expect(!cluster.hasKey("r"))
    }

    @Test("A child whose status was collected elsewhere counts as ended, with an unknown status")
    func statusTaken() async throws {
        let child = try ChildProcess(["sh", "-c", "exit 3"])
        #expect(await onOwnThread { child.wait() } == .exited(3))
        #expect(child.poll() == .unknown)
        #expect(child.wait() == .unknown)
    }

    @Test(
        "A signal that was ignored or blocked at the start does not end the wait",
        arguments: ["--ignore-signal=HUP", "--block-signal=HUP"])
    func ignoredWhileWaiting(_ option: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.nodes[0].command("SET", "r", "other", "PX", "300000")
        let program = try Conversation(
            ["env", option]
                + CLI.words(["run", "--json", "--wait", "1h", "r", "--", "echo", "it runs"], on: cluster.urls))
        while let line = await program.readLine(), !line.contains("\"retry\"") {}
        program.process.signal(SIGHUP)
        // The lock becomes free only after the signal.
        cluster.nodes[0].command("DEL", "r")
        let outcome = await program.finish()
        #expect(outcome.status == .exited(0))
        #expect(outcome.lines.contains("it runs"))
    }

    @Test(
        "A signal goes only to the command, so that its worker can finish",
        arguments: [SIGTERM, SIGHUP, SIGINT, SIGUSR1])
    func onlyCommand(_ signal: Int32) async throws {
        let cluster = try await startCluster(nodes: 1)
        let worker = #"env --default-signal sh -c "echo begins; read x; echo finished" <&3 &"#
        let program = try cluster.start(
            #"exec $RUN r -- sh -c 'exec 3<&0; trap "echo told" \#(signal); \#(worker) wait; wait'"#)
        await program.skip(to: "begins")
        program.process.signal(signal)
        await program.skip(to: "told")
        await program.expect(exit: 0, ["finished"])
    }

    @Test("A slow stop names the processes and --signal-all, with which the script's trap runs")
    func scriptWithTrap() async throws {
        let cluster = try await startCluster(nodes: 1)
        let script = #"r -- bash -c 'trap "exit 3" TERM; sh -c "kill $PPID; exec cat"'"#
        let slow = try cluster.start("exec $RUN \(script)")
        await slow.skip(to: "(cat). Workers may be finishing their tasks. Use --signal-all")
        await slow.expect(exit: 3)
        let advised = try cluster.start("exec $RUN --signal-all \(script)")
        try await eventually("it ends") { hasEnded(advised.process.id) }
    }

    @Test(
        "As process 1, redlock exits with 128 + n", .enabled(if: canDropPermissions, "permissions have to be given up"))
    func firstProcess() async throws {
        let cluster = try await startCluster(nodes: 1)
        let script =
            "unshare -pf --mount-proc true || exit 143; exec unshare -pf --mount-proc $RUN r -- sh -c 'kill 1; exec sleep 60'"
        try await cluster.expect(script, exits: 143)
        #expect(!cluster.hasKey("r"))
    }
}
