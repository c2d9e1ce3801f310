import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@Suite("The command", .throttled(.computation))
struct CommandTests {
    private static let program = "\(buildFolder)/redlock-sim"

    private static func run(_ words: [String]) throws -> ChildProcess.Status {
        try ChildProcess([program] + words).wait()
    }

    /// Slow in a debug build: its commands run and shrink whole runs.
    @Test(
        "returns the outcome as its exit code",
        arguments: [
            ("help", 0), ("run failover", 0), ("run failover kleppmann-pause", 0), ("run failover --expect held", 1),
            ("run failover kleppmann-pause --expect overlap", 1), ("sweep --seeds 2", 0),
            ("determinism --seeds 1", 0), ("explore plain-2 --depth 1", 0), ("mutants --list", 0),
            // 1: a rule is broken, and that endangers the lock.
            ("run --seed 0 --profile tolerated --mutant canary", 1), ("mutants --budget 1 elapsed-from-wall-clock", 1),
            ("sweep --seeds 10 --mutant list-switched-at-once", 1),
            // 2: the search is not complete.
            ("explore plain-3 --time-limit 1ms", 2), ("coverage --seeds 0", 2), ("shrink --duration 1s", 2),
            // 64: invalid arguments.
            ("", 64), ("dance", 64), ("run --seed -1", 64), ("run --profile calm", 64), ("run --mutant none", 64),
            ("run --nodes 0", 64), ("sweep --seeds 0", 64), ("run /nowhere/at-all.sim", 64),
            ("shrink SCENARIO --expect held", 64), ("run failover nonsense", 64),
            ("explore nonsense", 64), ("explore --depth 0", 64),
        ] as [(String, Int32)])
    func exitCodes(line: String, expected: Int32) throws {
        try check(line, expected)
    }

    @Test("returns 2 if an assumption was broken first")
    func outsideGuarantee() throws { try check("run SCENARIO", 2) }

    private func check(_ line: String, _ expected: Int32) throws {
        let folder = try TemporaryFolder()
        let scenario = folder.path + "/scenario.sim"
        if line.contains("SCENARIO") {
            #expect(
                try Self.run(["run", "kleppmann-clock-jump", "--save", scenario]) == .exited(0))
        }
        let words = line.split(separator: " ").map { $0 == "SCENARIO" ? scenario : String($0) }
        #expect(try Self.run(words) == .exited(expected), "redlock-sim \(line)")
    }

    @Test(
        "writes nothing if the input is invalid",
        arguments: [
            "{", "at", "nodes 1000000", "\u{0}\u{1}\u{2}",
        ])
    func nothingWritten(content: String) throws {
        let folder = try TemporaryFolder()
        let input = folder.path + "/in.sim"
        try folder.write(content, to: "in.sim")
        let output = folder.path + "/out"
        for words in [
            ["run", input, "--json", output, "--trace", output, "--html", output, "--save", output],
            ["shrink", input, "-o", output],
        ] {
            #expect(try Self.run(words) == .exited(64), "\(words[0])")
            #expect(folder.names == ["in.sim"], "\(words[0])")
        }
    }

    @Test("refuses a folder as an output file")
    func unwritable() throws {
        let folder = try TemporaryFolder()
        let output = folder.path + "/out"
        #expect(unsafe mkdir(output, 0o755) == 0)
        for option in ["--json", "--trace", "--html", "--save"] {
            #expect(try Self.run(["run", "--seed", "1", option, output]) == .exited(64), "\(option)")
            #expect(folder.names == ["out"], "\(option)")
        }
    }

    @Test("checks before a long run that its outputs are writable")
    func unwritableNoticedFirst() throws {
        // Hours of work, if the run started.
        let long = ["sweep", "--seeds", "1000000000"]
        for output in [
            ["--json", "/no/such/file"], ["--save", "/no/such/folder"], ["--json", ""],
        ] {
            #expect(try Self.run(long + output) == .exited(64), "\(output)")
        }
    }

    @Test("writes through a link, and keeps what standard output already has")
    func links() async throws {
        let simulator = try Simulator()
        let folder = simulator.folder
        for (link, target) in [("stdout", "/dev/fd/1"), ("link", "saved"), ("link.partial", "other")] {
            try #require(unsafe symlink(target, "\(folder.path)/\(link)") == 0)
        }
        try folder.write("earlier\n", to: "log")
        try await simulator("run --duration 1s --json stdout --save link >>log")
        let log = try #require(folder.text(of: "log"))
        #expect(log.hasPrefix("earlier\n") && log.contains("redlock-sim/run"))
        #expect(folder.text(of: "saved") != nil && folder.text(of: "other") == nil)
    }

    @Test("keeps nothing of a longer file that it overwrites")
    func overwriting() async throws {
        let simulator = try Simulator()
        try simulator.folder.write(String(repeating: "earlier\n", count: 100), to: "saved")
        try await simulator("run --duration 1s --save saved")
        #expect(simulator.folder.text(of: "saved")?.contains("earlier") == false)
    }

    @Test("an inconclusive run does not hide the unmet expectation of another file")
    func worstCode() async throws {
        let simulator = try Simulator()
        let script = "nodes 1\nduration 4s\nat 0s client 1 acquires\n"
        try simulator.folder.write(script + "at 2s delete node 1\nat 3s client 2 acquires", to: "two-holders")
        try simulator.folder.write(script + "expect grants 2", to: "unmet")
        #expect(try await simulator("run two-holders unmet").status == .exited(1))
    }

    @Test("shows the maintainers' subcommands only when asked by name", arguments: ["help", "completion bash"])
    func unlisted(page: String) async throws {
        let text = try await Simulator()(page).text
        #expect(text.contains("experiment") && !text.contains("determinism"))
        #expect(try await Simulator()("help determinism").status == .exited(0))
    }
}
