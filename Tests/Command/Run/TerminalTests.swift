import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("redlock run on a terminal", .throttled(.servers))
struct TerminalTests {
    @Test(
        "A command that reads gets the terminal; a pager after it and a script around it also keep working",
        .enabled(if: Terminal.isAvailable, "there are no terminals"))
    func terminalOnDemand() async throws {
        let cluster = try await startCluster(nodes: 1)
        func run(_ script: String) -> String {
            CLI.words(["run", "r", "--", "sh", "-c", script], on: cluster.urls).map(quoted).joined(separator: " ")
        }
        let pager = "sh -c 'cat >/dev/null; echo asks; read word </dev/tty; echo pager $word'"
        let terminal = try Terminal(
            running: """
                \(run("echo asks; read word; echo command $word"))
                \(run("echo output; sleep 0.2")) | \(pager)
                for i in 1 2; do \(run("kill -INT $$")); echo round $i; done
                """)
        var output = ""
        for name in ["command", "pager"] {
            let asked = output.contains("asks") ? output : await terminal.read { $0.contains("asks") }
            #expect(asked.contains("asks"))
            terminal.type("one\n")
            let answered = await terminal.read { $0.contains("\(name) one") }
            #expect(answered.contains("\(name) one"))
            output = answered
        }
        // A signal that no key of the terminal sent reaches no other process.
        output += await terminal.read { _ in false }
        #expect(output.contains("round 2"), "\(output)")
    }

    @Test(
        "Ctrl-C ends a script that runs redlock in a loop, both while the command runs and while redlock waits",
        .enabled(if: Terminal.isAvailable, "there are no terminals"), arguments: [true, false])
    func interruptInAScript(_ isHeld: Bool) async throws {
        let cluster = try await startCluster(nodes: 1)
        if !isHeld { cluster.takeAway("r") }
        let command = CLI.words(
            ["run", "-v", "--wait", "1h", "r", "--", "sh", "-c", "echo ready; exec sleep 600"], on: cluster.urls)
        let script =
            "for i in 1 2 3; do \(command.map(quoted).joined(separator: " ")); echo round $i; done; echo all"
        let terminal = try Terminal(running: script)
        let start = isHeld ? "ready" : "retry"
        let before = await terminal.read { $0.contains(start) }
        #expect(before.contains(start), "\(before)")
        terminal.type("\u{3}")
        let after = await terminal.read { _ in false }
        #expect(!after.contains("round") && !after.contains("all"), "\(after)")
        #expect(await terminal.status() == .signalled(SIGINT))
        try await eventually("nothing is left") { isHeld ? !cluster.hasKey("r") : cluster.values(of: "r") == ["taken"] }
    }

    @Test(
        "Ctrl-C after the end of the command ends the script after the release, also through an outer run",
        .enabled(if: Terminal.isAvailable, "there are no terminals"),
        arguments: [(true, false), (false, false), (true, true)])
    func lateInterrupt(hasWorker: Bool, isNested: Bool) async throws {
        let cluster = try await startCluster(nodes: 1)
        // Either a worker or the node delays the release.
        let work = hasWorker ? "sleep 600 &" : "redis-cli -u \(cluster.urls[0]) client pause 600000 write"
        let outer = isNested ? CLI.words(["run", "outer", "--"], on: cluster.urls) : []
        let command = outer + CLI.words(["run", "-v", "r", "--", "sh", "-c", work], on: cluster.urls)
        let terminal = try Terminal(running: "\(command.map(quoted).joined(separator: " ")); echo went on")
        _ = await terminal.read { $0.contains("command ended") }
        terminal.type("\u{3}")
        _ = await terminal.read { $0.contains("^C") }
        cluster.onAll("CLIENT", "UNPAUSE")
        #expect(await terminal.status() == .signalled(SIGINT))
        #expect(!cluster.hasKey("r"))
    }

    @Test(
        "Ctrl-C ends the script after a loss, and if the end of the command is not noticed yet",
        .enabled(if: Terminal.isAvailable, "there are no terminals"), arguments: [true, false])
    func interruptAtTheEnd(isLost: Bool) async throws {
        let cluster = try await startCluster(nodes: 1)
        let work =
            isLost
            ? "trap 'echo ready' TERM; redis-cli -u \(cluster.urls[0]) set r x; while :; do sleep 0.1; done"
            : "owner=${REDLOCK_HELD%% *}; kill -STOP $owner; echo $owner $PPID ready"
        let command = CLI.words(
            ["run", "--grace", "15s", "r", "--", "sh", "-c", work], on: cluster.urls)
        let terminal = try Terminal(running: "\(command.map(quoted).joined(separator: " ")); echo went on")
        let ids = await terminal.read { $0.contains("ready") }.split(separator: " ").compactMap { pid_t($0) }
        try #require(isLost || ids.count == 2)
        if !isLost { try await eventually("the command and its watchdog have ended") { hasEnded(ids[1]) } }
        terminal.type("\u{3}")
        _ = await terminal.read { $0.contains("^C") }
        if !isLost { kill(ids[0], SIGCONT) }
        #expect(await terminal.status() == .signalled(SIGINT))
    }

    @Test(
        "The script goes on if a command with the terminal dies of INT because of a signal from redlock",
        .enabled(if: Terminal.isAvailable, "there are no terminals"),
        arguments: [("redis-cli -u $0 set r x", 76), ("kill -INT $PPID", 130), ("kill $PPID", 130)])
    func noKey(cause: String, code: Int32) async throws {
        let cluster = try await startCluster(nodes: 1)
        let work = "trap 'kill -INT $$' TERM; read line; \(cause); while :; do sleep 0.1; done"
        let command = CLI.words(
            ["run", "--ttl", code == 76 ? "6s" : "60s", "r", "--", "sh", "-c", work, cluster.urls[0]], on: cluster.urls)
        let terminal = try Terminal(running: "\(command.map(quoted).joined(separator: " ")); exit $?")
        terminal.type("\n")
        #expect(await terminal.status() == .exited(code))
    }

    @Test(
        "A command that traps Ctrl-C and QUIT, then dies of INT, ends the script",
        .enabled(if: Terminal.isAvailable, "there are no terminals"), arguments: ["-INT $$", "$PPID", "-INT $PPID"])
    func promptAfterKeys(kill: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        let work = """
            trap 'key=1' INT; trap 'kill -INT $$' TERM; echo ready; until [ $key ]; do sleep 0.1; done
            ulimit -c 0; trap 'key=' QUIT; echo next; while [ $key ]; do sleep 0.1; done
            trap - INT; echo sure; read line; kill \(kill); while :; do sleep 0.1; done
            """
        let command = CLI.words(["run", "r", "--", "sh", "-c", work], on: cluster.urls)
        let terminal = try Terminal(running: "\(command.map(quoted).joined(separator: " ")); exit $?")
        for (prompt, answer) in [("ready", "\u{3}"), ("next", "\u{1c}"), ("sure", "\n")] {
            _ = await terminal.read { $0.contains(prompt) }
            terminal.type(answer)
        }
        #expect(await terminal.status() == .signalled(SIGINT))
    }

    @Test(
        "Ctrl-C during the wait ends the script, even if a wrapper passes it on",
        .enabled(if: Terminal.isAvailable, "there are no terminals"), arguments: ["run", "acquire"])
    func keyBehindWrapper(verb: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.takeAway("r")
        var command = CLI.words(
            ["run", "--wait", "200s", "r"] + (verb == "run" ? ["--", "true"] : []), on: cluster.urls)
        command[1] = verb
        let line = command.map(quoted).joined(separator: " ")
        let terminal = try Terminal(running: "timeout --foreground 300 \(line); exit $?")
        _ = await terminal.read { $0.contains("waiting") }
        terminal.type("\u{3}")
        #expect(await terminal.status() == .signalled(SIGINT))
    }

    @Test(
        "Ctrl-C ends the script while a refused acquire waits for a slow node",
        .enabled(if: Terminal.isAvailable, "there are no terminals"))
    func keyAfterRefusal() async throws {
        let cluster = try await startCluster(nodes: 3)
        cluster.takeAway("r")
        var command = CLI.words(["run", "--wait", "4s", "r"], on: cluster.urls)
        command[1] = "acquire"
        let terminal = try Terminal(running: "\(command.map(quoted).joined(separator: " ")); exit $?")
        _ = await terminal.read { $0.contains("waiting") }
        cluster.nodes[0].command("CLIENT", "PAUSE", "300000", "WRITE")
        // Nothing shows the end of the wait. A key before it must have the same effect.
        try await Task.sleep(for: .seconds(2))
        terminal.type("\u{3}")
        _ = await terminal.read { $0.contains("^C") }
        cluster.nodes[0].command("CLIENT", "UNPAUSE")
        #expect(await terminal.status() == .signalled(SIGINT))
    }

    @Test(
        "Ctrl-C ends an inner --forever whose command takes its time",
        .enabled(if: Terminal.isAvailable, "there are no terminals"))
    func innerForever() async throws {
        let cluster = try await startCluster(nodes: 1)
        let work = "trap 'sleep 1.2; exit 3' INT; echo ready; while :; do sleep 0.1; done"
        let command =
            CLI.words(["run", "outer", "--"], on: cluster.urls)
            + CLI.words(["run", "--forever", "r", "--", "sh", "-c", work], on: cluster.urls)
        let terminal = try Terminal(running: "\(command.map(quoted).joined(separator: " ")); echo code $?")
        _ = await terminal.read { $0.contains("ready") }
        terminal.type("\u{3}")
        let output = await terminal.read { $0.contains("ready") }
        #expect(output.hasSuffix("code 3\r\n"), "\(output)")
    }

    @Test(
        "A command that handles Ctrl-C continues, and so does the script",
        .enabled(if: Terminal.isAvailable, "there are no terminals"))
    func interruptTaken() async throws {
        let cluster = try await startCluster(nodes: 1)
        let inner = "trap 'echo taken; exit 4' INT; echo ready; while :; do sleep 0.05; done"
        let command = CLI.words(["run", "r", "--", "bash", "-c", inner], on: cluster.urls).map(quoted).joined(
            separator: " ")
        let terminal = try Terminal(running: "\(command); echo code $?")
        _ = await terminal.read { $0.contains("ready") }
        terminal.type("\u{3}")
        let after = await terminal.read { _ in false }
        #expect(after.contains("taken") && after.contains("code 4"), "\(after)")
    }

    /// Takes the wait of 6 s.
    @Test(
        "On a terminal a long wait prints one line that says what it waits for",
        .enabled(if: Terminal.isAvailable, "there are no terminals"))
    func waitingLine() async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.takeAway("r")
        let command = CLI.words(["run", "--wait", "6s", "r", "--", "true"], on: cluster.urls).map(quoted).joined(
            separator: " ")
        let terminal = try Terminal(running: "\(command); echo code $?")
        let text = await terminal.read { _ in false }
        #expect(text.components(of: "waiting for 'r'") == 2, "\(text)")
        #expect(text.contains("code 75"), "\(text)")
    }
}

extension String {
    /// The number of parts into which the separator splits this text.
    fileprivate func components(of separator: String) -> Int {
        var (count, rest) = (1, self[...])
        while let first = rest.indices.first(where: { rest[$0...].hasPrefix(separator) }) {
            count += 1
            rest = rest[first...].dropFirst(separator.count)
        }
        return count
    }
}
