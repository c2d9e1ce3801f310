import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

/// What a process inherits, and what happens to its output, must not cost it the lock.
@Suite("redlock run and its environment")
struct CommandSurroundingsTests {
    private static let isRoot = getuid() == 0

    @Test("No library of a package trait is loaded unless a URL needs it")
    func libraries() async throws {
        let cluster = try await startCluster(nodes: 1)
        let mapped = try await CLI.run(["run", "r", "--", "sh", "-c", "cat /proc/$PPID/maps"], on: cluster.urls).lines
        let loaded = ["libhiredis", "libssl", "libcrypto", "libpq", "libmariadb", "libcurl"].filter { library in
            mapped.contains { $0.contains(library) }
        }
        #expect(loaded == ["libhiredis"])
    }

    // MARK: - Output

    @Test("The lock is kept while nobody reads standard error, and the output arrives when reading resumes")
    func standardErrorIsNotRead() async throws {
        let cluster = try await startCluster(nodes: 3)
        let errors = try UnreadOutput()
        let (input, ownInput) = try socketPair()
        defer { close(ownInput) }
        errors.fill()
        let program = try ChildProcess(
            CLI.words(["run", "-v", "--ttl", "3s", "r", "--", "sh", "-c", "exec 2>/dev/null; cat"], on: cluster.urls),
            input: input,
            errors: errors.end)
        close(input)
        try await eventually("the lock is held") { cluster.hasKey("r") }
        for _ in 1...4 { try await cluster.waitForExtension(of: "r") }
        let text = await onOwnThread { errors.readBlocking { $0.contains("renewed") } }
        #expect(text.contains("command started"))
        shutdown(ownInput, Int32(SHUT_WR))
        #expect(await onOwnThread { program.wait() } == .exited(0))
        #expect(!cluster.hasKey("r"))
    }

    @Test(
        "If the reader of standard error leaves, the lock is kept and the exit code is unchanged", arguments: [0, 3])
    func readerLeaves(_ code: Int32) async throws {
        let cluster = try await startCluster(nodes: 1)
        let errors = try UnreadOutput()
        errors.leave()
        let status = try await onOwnThread {
            Result {
                try ChildProcess(
                    CLI.words(["run", "-v", "r", "--", "sh", "-c", "exit \(code)"], on: cluster.urls),
                    errors: errors.end
                ).wait()
            }
        }.get()
        #expect(status == .exited(code))
        #expect(!cluster.hasKey("r"))
    }

    @Test(
        "Output without a reader kills no process by SIGPIPE",
        arguments: ["help", "version", "no-such-thing"])
    func noReader(_ word: String) async throws {
        let output = try UnreadOutput()
        output.leave()
        let status = try await onOwnThread {
            Result { try ChildProcess([Programs.redlock, word], output: output.end, errors: output.end).wait() }
        }.get()
        #expect(status == .exited(word == "no-such-thing" ? 64 : 0))
    }

    @Test("doctor --watch ends, without a crash, when the reader of standard output leaves")
    func watchWithoutReader() async throws {
        let cluster = try await startCluster(nodes: 1)
        let outcome = try await Programs.run([
            "bash", "-c", #""$0" doctor --node "$1" --watch --interval 100ms | head -n 1; echo "${PIPESTATUS[0]}""#,
            Programs.redlock, cluster.urls[0],
        ])
        #expect(outcome.lines.last == "0", "\(outcome.lines)")
    }

    @Test(
        "A signal during a write gives the same exit code as at any other time",
        arguments: ["help", "no-such-thing"], [SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM])
    func blockedOutput(_ word: String, _ signal: Int32) async throws {
        let output = try UnreadOutput()
        let program = try await startBlocked([Programs.redlock, word], output)
        program.signal(signal)
        #expect(await onOwnThread { program.wait() } == .exited(128 + signal))
        output.leave()
    }

    @Test("A write goes on after a change of the window's size, and after a signal that was ignored or blocked")
    func harmlessSignals() async throws {
        let output = try UnreadOutput()
        let program = try await startBlocked(
            ["env", "--ignore-signal=HUP", "--block-signal=INT", Programs.redlock, "help"], output)
        for signal in [SIGWINCH, SIGHUP, SIGINT] { program.signal(signal) }
        output.leave()
        #expect(await onOwnThread { program.wait() } == .exited(0))
    }

    @Test("Ctrl-C during a write ends the script too", .enabled(if: Terminal.isAvailable, "there are no terminals"))
    func interruptedWrite() async throws {
        // The output is longer than a pipe holds, and the reader takes one byte of it.
        let terminal = try Terminal(
            running: """
                \(Programs.redlock) status --node redis://127.0.0.1:1 $(seq -f %01000g 200) \
                    > >(head -c 1; echo ready; exec sleep 600); echo went on
                """)
        _ = await terminal.read { $0.contains("ready") }
        terminal.type("\u{3}")
        #expect(await terminal.status() == .signalled(SIGINT))
    }

    /// Starts a program, and returns when it waits for a reader of the output.
    private func startBlocked(_ words: [String], _ output: UnreadOutput) async throws -> ChildProcess {
        output.fill()
        let program = try ChildProcess(["env", "--default-signal"] + words, output: output.end, errors: output.end)
        try await eventually("it waits for a reader") { program.isBlocked }
        return program
    }

    @Test("--watch ends if its reader shuts the socket down", arguments: [["doctor"], ["status", "r"]])
    func readerShutsDown(_ words: [String]) async throws {
        let (end, reader) = try socketPair()
        defer { for descriptor in [end, reader] { close(descriptor) } }
        shutdown(reader, Int32(SHUT_RD))
        let program = try ChildProcess(
            ["timeout", "30", Programs.redlock] + words + ["--watch", "--node", "redis://127.0.0.1:1"], output: end)
        #expect(await onOwnThread { program.wait() } == .exited(0))
    }

    @Test(
        "A failed write to standard output is an error",
        arguments: ["help", "doctor", "doctor --watch --interval 1h", "status r", "status --watch --interval 1h r"])
    func fullDisk(_ words: String) async throws {
        let outcome = try await Programs.run([
            "sh", "-c", #"REDLOCK_NODES=redis://127.0.0.1:1 timeout 30 "$0" \#(words) >/dev/full"#, Programs.redlock,
        ])
        #expect(outcome.status == .exited(74))
        #expect(outcome.lines == ["redlock: its output cannot be written: No space left on device"])
    }

    // MARK: - Signals that were ignored or blocked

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
        cluster.nodes[0].command("PUBLISH", "redlock:r", "")
        let outcome = await program.finish()
        #expect(outcome.status == .exited(0))
        #expect(outcome.lines.contains("it runs"))
    }

    // MARK: - Descriptors, threads, folders

    @Test(
        "A missing standard stream stays missing, and no descriptor of redlock takes its place",
        arguments: ["<&-", ">&-", "2>&-", "<&- >&- 2>&-"])
    func missingStreams(_ redirection: String) async throws {
        let cluster = try await startCluster(nodes: 3)
        let file = "\(cluster.folder)/descriptors"
        // The command's own streams and its parent's. redlock must have nothing there that it could write into by
        // mistake.
        let tell = """
            exec 9>"$0"
            for p in $$ $PPID; do for n in 0 1 2; do readlink "/proc/$p/fd/$n" >&9 || echo none >&9; done; done
            """
        let script = #"exec </dev/zero >/dev/full 2>/dev/random; exec "$@" \#(redirection)"#
        func streams(_ prefix: [String]) async throws -> [String] {
            let words = ["bash", "-c", script, "bash"] + prefix + ["bash", "-c", tell, file]
            #expect(try await Programs.run(words).status == .exited(0))
            return try await Programs.run(["cat", file]).lines
        }
        let expected = try await streams([]).prefix(3)
        #expect(expected.count == 3 && expected.contains("none"))
        let found = try await streams(CLI.words(["run", "-v", "r", "--"], on: cluster.urls))
        #expect(found.prefix(3) == expected)
        #expect(found.suffix(3).map { $0 == "none" } == [false, false, false], "\(found)")
        #expect(!found.contains { $0.contains("socket:") || $0.contains("anon_inode:") }, "\(found)")
    }

    @Test("With few descriptors it either works or prints one line that says what is missing", arguments: 4...14)
    func fewDescriptors(_ limit: Int) async throws {
        let cluster = try await startCluster(nodes: 1)
        let script = #"n=$1; shift; ulimit -n "$n"; exec "$@""#
        let outcome = try await Programs.run(
            ["bash", "-c", script, "bash", "\(limit)"]
                + CLI.words(["run", "--wait", "100ms", "r", "--", "true"], on: cluster.urls))
        if outcome.lines.first?.contains("shared libraries") == true {
            try Test.cancel("the loader needs more descriptors")
        }
        #expect([.exited(0), .exited(69), .exited(71)].contains(outcome.status), "\(outcome.lines)")
        if outcome.status != .exited(0) {
            #expect(outcome.lines.first?.contains("Too many open files") == true, "\(outcome.lines)")
        }
        #expect(!cluster.hasKey("r"))
    }

    @Test(
        "If the system refuses threads or processes, redlock prints one line and does not hang",
        .enabled(if: isRoot, "another user has to be had"), arguments: 1...6)
    func fewThreads(_ limit: Int) async throws {
        let cluster = try await startCluster(nodes: 1)
        // A user ID that nothing else uses, so that only this process counts.
        let user = "\(61_000 + limit)"
        let prefix = ["setpriv", "--reuid", user, "--regid", user, "--clear-groups"]
        // That user may have no access to the build, as in /root. `setpriv` itself still has it, so `prlimit` must try.
        guard try await Programs.run(prefix + ["prlimit", Programs.redlock, "version"]).status == .exited(0) else {
            try Test.cancel("other users have no access to the build")
        }
        for subject in [
            CLI.words(["run", "--wait", "100ms", "r", "--", "true"], on: cluster.urls),
            CLI.words(["doctor", "--node", cluster.urls[0]]),
        ] {
            let outcome = try await Programs.run(prefix + ["prlimit", "--nproc=\(limit)"] + subject)
            let isRefused = outcome.lines.joined().contains("Resource temporarily unavailable")
            #expect(
                outcome.status == .exited(71)
                    ? isRefused : outcome.status == .exited(0) || outcome.status == .exited(1), "\(outcome)")
        }
        #expect(!cluster.hasKey("r"))
    }

    @Test(
        "redlock run works without /proc, /dev and /tmp, and with an empty environment",
        .enabled(if: isRoot && !Sanitizer.isActive, "folders have to be taken away, which a sanitizer reports"))
    func bareMachine() async throws {
        let cluster = try await startCluster(nodes: 1)
        // The path of the program may lead through /dev/shm.
        let script = """
            program=$(realpath "$1") && shift &&
            mount --make-rprivate / && umount -l /proc && mount -t tmpfs none /dev && exec env -i "$program" "$@"
            """
        let prefix = ["unshare", "--mount", "sh", "-c", script, "sh"]
        // Skip the test if this system cannot create such a namespace.
        guard try await Programs.run(prefix + ["/bin/sh", "-c", "true"]).status == .exited(0) else {
            try Test.cancel("no namespace can be made")
        }
        let outcome = try await Programs.run(
            prefix + CLI.words(["run", "r", "--", "sh", "-c", "echo $REDLOCK_RESOURCE; exit 4"], on: cluster.urls))
        #expect(outcome.lines == ["r"])
        #expect(outcome.status == .exited(4))
    }

    @Test(
        "As process 1 redlock collects orphans, ends with its command, and handles signals",
        .enabled(if: isRoot, "a namespace has to be made"))
    func processOne() async throws {
        let cluster = try await startCluster(nodes: 1)
        let prefix = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
        guard try await Programs.run(prefix + ["true"]).status == .exited(0) else {
            try Test.cancel("no namespace can be made")
        }
        // An orphan that ends stays a zombie until process 1 collects its status.
        let script = """
            for i in 1 2 3 4; do (sleep 0.01 &); done
            for i in $(seq 500); do
                sleep 0.02
                [ "$(cat /proc/[0-9]*/stat 2>/dev/null | grep -cE '^[0-9]+ \\(sleep\\)')" -gt 0 ] || exit 5
            done
            """
        let outcome = try await Programs.run(
            prefix + CLI.words(["run", "r", "--", "sh", "-c", script], on: cluster.urls))
        #expect(outcome.status == .exited(5), "\(outcome.lines)")
    }

    // MARK: - The end of redlock itself

    @Test("The command is killed with redlock")
    func killedWithParent() async throws {
        let cluster = try await startCluster(nodes: 1)
        let program = try Conversation(
            CLI.words(["run"], on: cluster.urls) + ["r", "--", "sh", "-c", "echo started; exec cat"])
        await program.skip(to: "started")
        program.process.signal(SIGKILL)
        // The command was the last process that held the output open.
        #expect(await program.readLine() == nil)
        _ = await program.finish()
    }

    @Test("The main thread starts the command, so that its parent-death signal fires only when redlock ends")
    func ownDeathSignal() async throws {
        let cluster = try await startCluster(nodes: 1)
        let program = try Conversation(
            CLI.words(
                ["run", "r", "--", "setpriv", "--pdeathsig", "KILL", "sh", "-c", "echo $PPID $$; exec cat"],
                on: cluster.urls))
        let processes = try #require(await program.readLine()).split(separator: " ")
        let children = try await Programs.run(["cat", "/proc/\(processes[0])/task/\(processes[0])/children"]).lines
        // Not every kernel has this file.
        if let children = children.first, !children.contains("No such file") {
            #expect(children.split(separator: " ").contains(processes[1]), "\(children)")
        }
        #expect(await program.finish().status == .exited(0))
    }
}

extension ChildProcess {
    /// Whether it is blocked in the kernel, in a write.
    fileprivate var isBlocked: Bool {
        #if arch(x86_64)
        let write = 1
        #else
        let write = 64
        #endif
        // The kernel names the current system call only while the process is blocked.
        return (Folder.text(of: "/proc/\(id)/syscall") ?? "").hasPrefix("\(write) ")
    }
}
