import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

/// How a command ends when its lock is lost, and how a terminal ends the command and redlock.
@Suite("redlock run and the end of its command")
struct CommandEndingTests {
    private func takeAway(_ key: String, _ cluster: LocalCluster) {
        for node in cluster.nodes { node.command("SET", key, "taken", "PX", "300000") }
    }

    // MARK: - The lock is lost

    @Test("The grace period covers the whole group, also when the command itself ends at once")
    func graceOfTheGroup() async throws {
        let cluster = try await startCluster(nodes: 3)
        // The shell dies of SIGTERM; its child needs a while longer.
        let script = """
            sh -c 'trap "sleep 0.3; echo cleaned up; exit" TERM; echo ready; while :; do sleep 0.05; done' &
            wait
            """
        let program = try Conversation(
            CLI.words(["run", "--ttl", "3s", "--grace", "60s", "r", "--", "sh", "-c", script], on: cluster.urls))
        await program.expect("ready")
        takeAway("r", cluster)
        let outcome = await program.finish()
        #expect(outcome.status == .exited(76))
        #expect(outcome.lines.contains("cleaned up"), "\(outcome.lines)")
    }

    @Test("Processes of the group that outlive the grace period are killed")
    func endOfTheGrace() async throws {
        let cluster = try await startCluster(nodes: 3)
        let script = "sh -c 'trap \"\" TERM; echo $$; while :; do sleep 0.05; done' & wait"
        let program = try Conversation(
            CLI.words(["run", "--ttl", "3s", "--grace", "100ms", "r", "--", "sh", "-c", script], on: cluster.urls))
        let process = try #require(await program.readLine().flatMap { Int32($0) })
        takeAway("r", cluster)
        #expect(await program.finish().status == .exited(76))
        try await eventually("it is gone") { hasEnded(process) }
    }

    private static let canDropPermissions = getuid() == 0

    /// Runs without permission to signal the processes of other users.
    private static let withoutPermissions = ["setpriv", "--bounding-set=-kill", "--inh-caps=-kill"]
    private static let asAnotherUser = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "sh", "-c"]

    @Test(
        "A command that may not be signalled gets a warning at once, and its real end is reported",
        .enabled(if: canDropPermissions, "permissions have to be given up"))
    func notPermitted() async throws {
        let cluster = try await startCluster(nodes: 3)
        let program = try Conversation(
            Self.withoutPermissions + CLI.words(["run", "--ttl", "3s", "r", "--"], on: cluster.urls)
                + Self.asAnotherUser
                + ["echo ready; read line; exit 5"])
        await program.expect("ready")
        takeAway("r", cluster)
        let warning = await program.readLine()
        #expect(
            warning?.contains("runs on WITHOUT the lock: it runs as another user") == true, "\(warning ?? "nothing")")
        #expect(warning?.contains("lost lock 'r'") == true)
        let outcome = await program.finish()
        #expect(outcome.status == .exited(76))
        #expect(outcome.lines.last?.contains("it ended by itself") == true, "\(outcome.lines)")
        #expect(outcome.lines.last?.contains("with exit code 5") == true)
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
        #expect(await program.readLine()?.contains("signal 15 was not passed on") == true)
        #expect(await program.finish().status == .exited(5))
    }

    @Test("During the grace period signals reach the rest of the group")
    func signalInTheGrace() async throws {
        let cluster = try await startCluster(nodes: 3)
        // The command itself ends at once; its child ends only on USR1.
        let script = """
            bash -c 'trap "" TERM; trap "echo signalled; exit" USR1; echo ready; while :; do sleep 0.05; done' &
            exec sleep 600
            """
        let program = try Conversation(
            CLI.words(["run", "-v", "--ttl", "3s", "--grace", "5m", "r", "--", "bash", "-c", script], on: cluster.urls))
        while let line = await program.readLine(), line != "ready" {}
        takeAway("r", cluster)
        while let line = await program.readLine(), !line.contains("command ended") {}
        program.process.signal(SIGUSR1)
        let outcome = await program.finish()
        #expect(outcome.lines.contains("signalled"), "\(outcome.lines)")
        #expect(outcome.status == .exited(76))
    }

    // MARK: - Stopping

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
        if !isRunning { takeAway("r", cluster) }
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

    // MARK: - Terminals

    @Test(
        "A command that reads gets the terminal; a pager after it and a script around it also keep working",
        .enabled(if: Terminal.isAvailable, "there are no terminals"))
    func terminalOnDemand() async throws {
        let cluster = try await startCluster(nodes: 1)
        func run(_ script: String) -> String {
            CLI.words(["run", "r", "--", "sh", "-c", script], on: cluster.urls).map(Self.quoted).joined(separator: " ")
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
        if !isHeld { takeAway("r", cluster) }
        let command = CLI.words(
            ["run", "-v", "--wait", "1h", "r", "--", "sh", "-c", "echo ready; exec sleep 600"], on: cluster.urls)
        let script =
            "for i in 1 2 3; do \(command.map(Self.quoted).joined(separator: " ")); echo round $i; done; echo all"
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
        let terminal = try Terminal(running: "\(command.map(Self.quoted).joined(separator: " ")); echo went on")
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
            : "kill -STOP $PPID; echo $PPID $$ ready"
        let command = CLI.words(
            ["run", "--ttl", isLost ? "3s" : "60s", "--grace", "60s", "r", "--", "sh", "-c", work], on: cluster.urls)
        let terminal = try Terminal(running: "\(command.map(Self.quoted).joined(separator: " ")); echo went on")
        let ids = await terminal.read { $0.contains("ready") }.split(separator: " ").compactMap { pid_t($0) }
        try #require(isLost || ids.count == 2)
        if !isLost { try await eventually("the command has ended") { hasEnded(ids[1]) } }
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
        let terminal = try Terminal(running: "\(command.map(Self.quoted).joined(separator: " ")); exit $?")
        terminal.type("\n")
        #expect(await terminal.status() == .exited(code))
    }

    @Test(
        "A command that handles both keys and then dies of INT ends the script, unless redlock got TERM",
        .enabled(if: Terminal.isAvailable, "there are no terminals"), arguments: ["-INT $$", "$PPID", "-INT $PPID"])
    func promptAfterKeys(kill: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        let work = """
            trap 'key=1' INT; trap 'kill -INT $$' TERM; echo ready; until [ $key ]; do sleep 0.1; done
            ulimit -c 0; trap 'key=' QUIT; echo next; while [ $key ]; do sleep 0.1; done
            trap - INT; echo sure; read line; kill \(kill); while :; do sleep 0.1; done
            """
        let command = CLI.words(["run", "r", "--", "sh", "-c", work], on: cluster.urls)
        let terminal = try Terminal(running: "\(command.map(Self.quoted).joined(separator: " ")); exit $?")
        for (prompt, answer) in [("ready", "\u{3}"), ("next", "\u{1c}"), ("sure", "\n")] {
            _ = await terminal.read { $0.contains(prompt) }
            terminal.type(answer)
        }
        #expect(await terminal.status() == (kill == "$PPID" ? .exited(130) : .signalled(SIGINT)))
    }

    @Test(
        "Ctrl-C during the wait ends the script, also if a wrapper passes it on",
        .enabled(if: Terminal.isAvailable, "there are no terminals"), arguments: ["run", "acquire"])
    func keyBehindWrapper(verb: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        takeAway("r", cluster)
        var command = CLI.words(
            ["run", "--wait", "200s", "r"] + (verb == "run" ? ["--", "true"] : []), on: cluster.urls)
        command[1] = verb
        let line = command.map(Self.quoted).joined(separator: " ")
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
        takeAway("r", cluster)
        cluster.nodes[0].command("CLIENT", "PAUSE", "300000", "WRITE")
        var command = CLI.words(["run", "--wait", "4s", "r"], on: cluster.urls)
        command[1] = "acquire"
        let terminal = try Terminal(running: "\(command.map(Self.quoted).joined(separator: " ")); exit $?")
        _ = await terminal.read { $0.contains("waiting") }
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
        let terminal = try Terminal(running: "\(command.map(Self.quoted).joined(separator: " ")); echo code $?")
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
        let command = CLI.words(["run", "r", "--", "bash", "-c", inner], on: cluster.urls).map(Self.quoted).joined(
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
        takeAway("r", cluster)
        let command = CLI.words(["run", "--wait", "6s", "r", "--", "true"], on: cluster.urls).map(Self.quoted).joined(
            separator: " ")
        let terminal = try Terminal(running: "\(command); echo code $?")
        let text = await terminal.read { _ in false }
        #expect(text.components(of: "waiting for 'r'") == 2, "\(text)")
        #expect(text.contains("code 75"), "\(text)")
    }

    @Test("Without a terminal a wait prints nothing")
    func silentWait() async throws {
        let cluster = try await startCluster(nodes: 1)
        takeAway("r", cluster)
        let outcome = try await CLI.run(["run", "--wait", "4s", "r", "--", "true"], on: cluster.urls)
        #expect(outcome.lines.count == 2, "\(outcome.lines)")
        #expect(outcome.lines.first?.hasPrefix("redlock: lock 'r'") == true)
    }

    private static func quoted(_ word: String) -> String {
        "'" + word.split(separator: "'", omittingEmptySubsequences: false).joined(separator: "'\\''") + "'"
    }

    // MARK: - Starting

    @Test("A command that waits for a lock of its own `redlock run` gets an error that says so")
    func nested() async throws {
        let cluster = try await startCluster(nodes: 3)
        let inner = CLI.words(["run", "--wait", "0s", "r", "--", "true"], on: cluster.urls)
        let between = CLI.words(["run", "other", "--"], on: cluster.urls)
        for middle in [[], between] {
            let outcome = try await Programs.run(CLI.words(["run", "r", "--"], on: cluster.urls) + middle + inner)
            #expect(outcome.status == .exited(75))
            let process = outcome.lines.joined().contains("deadlock")
            #expect(process, "\(outcome.lines)")
        }
        // A lock with another key prefix or in another database is not its own.
        let database = cluster.urls.flatMap { ["--node", "\($0)/1"] }
        let elsewhere =
            CLI.words(["run"]) + database + ["r", "--", "true"]
        #expect(
            try await Programs.run(CLI.words(["run", "r", "--"], on: cluster.urls) + elsewhere) == ([], .exited(0)))
        let prefixed = CLI.words(["run", "--key-prefix", "p:", "r", "--", "true"], on: cluster.urls)
        #expect(try await Programs.run(CLI.words(["run", "r", "--"], on: cluster.urls) + prefixed) == ([], .exited(0)))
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

    @Test("A password is never printed, wherever its URL appears in the arguments")
    func misplacedPasswords() async throws {
        let url = "redis://:s3cret@127.0.0.1:1"
        let words: [[String]] = [
            ["doctor", url], ["version", url], [url], ["help", url], ["completion", url],
            ["run", "job", url, "--", "true"], ["run", "--ttl", url, "r", "--", "true"],
            ["run", "-w", url, "r", "--", "true"],
            ["run", "-w\(url)", "r", "--", "true"], ["run", "-E", url, "r", "--", "true"],
            ["doctor", "--interval", url],
            ["run", "-n\(url)", "r", "--", "true"], ["run", "-x\(url)"], ["run", "--node\(url)"], ["run", "--\(url)"],
            ["doctor", "--\(url)"], ["run", "-n\(url.dropFirst(8))"],
        ]
        for words in words {
            let outcome = try await CLI.run(words)
            #expect(outcome.status == .exited(64))
            #expect(!outcome.lines.joined().contains("s3cret"), "\(words): \(outcome.lines)")
        }
        let list = "unix://:s3cr,et@/tmp/none"
        let outcome = try await Programs.run([
            "env", "REDLOCK_NODES=\(list)", Programs.redlock, "run", "r", "--", "true",
        ])
        #expect(outcome.status == .exited(64) && !outcome.lines.joined().contains("s3cr"), "\(outcome.lines)")
    }

    @Test("Messages name the options of the command, not those of the library")
    func ownWords() async throws {
        let cluster = try await startCluster(nodes: 1)
        let outcome = try await CLI.run(["run", "--max-hold", "15s", "r", "--", "sleep", "600"], on: cluster.urls)
        #expect(outcome.status == .exited(76))
        #expect(outcome.lines.first?.contains("(--max-hold)") == true, "\(outcome.lines)")
    }

    /// Slow: it starts the command 72 times.
    @Test(
        "Names are escaped in all output",
        arguments: ["\u{1b}[31m", "\u{9b}31m", "\u{202e}", "\u{2066}", "\u{2028}", "\u{85}", "\r", "\u{200f}"])
    func names(_ text: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        for words in [
            CLI.words(["run", "r", "--", "no-such-\(text)command"], on: cluster.urls),
            CLI.words(["run", "-v", "r\(text)", "--", "true"], on: cluster.urls),
            CLI.words(["run", "--json", "r\(text)", "--", "true"], on: cluster.urls), CLI.words(["run", "--\(text)"]),
            [Programs.redlock, "no-\(text)"], CLI.words(["run", "r", text], on: cluster.urls),
            CLI.words(["run", "--wait", "0s", "--node", "redis://a\(text)b", "r", "--", "true"]),
            CLI.words(["run", "--ttl", text, "r", "--", "true"]), CLI.words(["doctor", "x\(text)"]),
        ] {
            let printed = try await Programs.run(words).lines.joined(separator: "\n")
            #expect(!printed.isEmpty)
            #expect(!printed.unicodeScalars.contains { text.unicodeScalars.contains($0) && !$0.isPlain }, "\(printed)")
        }
    }
}

extension Unicode.Scalar {
    fileprivate var isPlain: Bool { (0x20..<0x7f).contains(value) }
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
