import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Output that is blocked or has no reader", .throttled(.servers))
struct OutputTests {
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

    @Test(
        "A signal during a write gives the same exit code as at any other time",
        arguments: ["help", "no-such-thing"], [SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM])
    func blockedOutput(_ word: String, _ signal: Int32) async throws {
        let output = try UnreadOutput()
        let program = try await startBlocked([Programs.redlock, word], output)
        program.signal(signal)
        #expect(await onOwnThread { program.wait() } == .signalled(signal))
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

    @Test(
        "A failed write to standard output is an error",
        arguments: ["help", "doctor", "status r"])
    func fullDisk(_ words: String) async throws {
        let outcome = try await Programs.run([
            "sh", "-c", #"REDLOCK_NODES=redis://127.0.0.1:1 timeout 30 "$0" \#(words) >/dev/full"#, Programs.redlock,
        ])
        #expect(outcome.status == .exited(74))
        #expect(outcome.lines == ["redlock: could not write to standard output: No space left on device"])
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
        return (Files.text(of: "/proc/\(id)/syscall") ?? "").hasPrefix("\(write) ")
    }
}
