import RedlockHost
import RedlockJSON
import RedlockPlatform
import RedlockTestSupport
import Testing

@testable import RedlockLive
@testable import RedlockSimulation

/// Runs the command as a user does, on real servers. On a machine that is too busy, a run is inconclusive: exit code 2.
@Suite("redlock-sim live", .serialized, .enabled(if: Workplace.canPreload))
struct LiveCommandTests {
    private static func run(_ line: String, environment: [String] = []) async throws -> ChildProcess.Status {
        try await onOwnThread {
            let command = ["env"] + environment + [Workplace.program] + line.split(separator: " ").map { String($0) }
            return try ChildProcess(command).wait()
        }
    }

    @Test(
        "live scenarios end as simulated: tolerated faults keep the lock, a broken assumption breaks it",
        .slow("seven scenarios on real servers, in real time"))
    func scenarios() async throws {
        let status = try await Self.run(
            "scenario run happy-path crash-aof crash-amnesia clock-jump-forward power-loss-always flushall-one out-of-memory --live --jobs 3"
        )
        #expect(status == .exited(0) || status == .exited(2))
    }

    @Test(
        "a short soak of tolerated faults holds, and leaves nothing behind",
        .slow("6 s of faults, and the time until all leases are over"))
    func soak() async throws {
        let folder = try TemporaryFolder()
        let report = folder.path + "/report"
        let page = folder.path + "/page"
        let status = try await Self.run(
            "live --profile tolerated --duration 6s --clients 4 --resources 2 --seed 3 --json \(report) --html \(page)",
            environment: ["TMPDIR=\(folder.path)"])
        #expect(status == .exited(0))
        #expect(folder.names == ["page", "report"], "servers' folders are gone")
    }

    @Test(
        "when a signal ends the run, all its processes end too",
        .slow("each run starts five servers and their clients"), arguments: [SIGINT, SIGTERM, SIGKILL])
    func interrupted(signal: Int32) async throws {
        let folder = try TemporaryFolder()
        let run = try await onOwnThread {
            try ChildProcess([
                "env", "TMPDIR=\(folder.path)", Workplace.program, "live", "--profile", "tolerated", "--duration",
                "10m",
                "--clients", "3", "--resources", "2",
            ])
        }
        // Servers start before clients do.
        try await eventually("the clients run") { Self.processes(of: folder).count >= 5 }
        run.signal(signal)
        let status = await onOwnThread { run.wait() }
        #expect(status == (signal == SIGKILL ? .signalled(SIGKILL) : .exited(2)))
        try await eventually("nothing is left") { folder.names.isEmpty && Self.processes(of: folder).isEmpty }
    }

    @Test(
        "runs that agree pass; a schedule that fails only in the simulated run is reported and saved",
        .slow("three schedules in real time"))
    func agree() async throws {
        let folder = try TemporaryFolder()
        let status = try await Self.run("agree --seeds 1 --first 4 --json \(folder.path)/report")
        #expect(status == .exited(0) || status == .exited(2))
        #expect(Folder.text(of: "\(folder.path)/report")?.contains("redlock-sim/agree") == true)
        let failed = try await Self.run("agree --seeds 1 --first 4 --mutant canary --save \(folder.path)")
        #expect(failed == .exited(1) || failed == .exited(2))
        guard failed == .exited(1) else { return }
        let kept = folder.names.filter { $0.hasPrefix("agree-") }
        try #require(kept.count == 1)
        #expect(try await Self.run("replay \(folder.path)/\(kept[0])") == .exited(0))
    }

    /// Cases of docs/fencing.md and docs/algorithm.md that once ended differently in the two runs, or broke the lock.
    @Test(
        "cases of clocks that are set forward and back have the same verdict simulated and live",
        .slow("three schedules in real time"))
    func clockCases() async throws {
        let folder = try TemporaryFolder()
        let cases: [(name: String, ttl: Int64)] = [
            ("fencing-number-expires", 2_000), ("clock-ahead-while-loading", 10_000),
            ("clock-strobe-between-looks", 10_000),
        ]
        for (name, ttl) in cases {
            let text = try #require(Folder.text(of: "\(Workplace.regressions)/\(name).json"))
            var schedule = try Schedule(json: JSON(parsing: text))
            // A run waits for the end of the leases, so they are shorter than in the file. A busy machine needs time.
            schedule.options.ttl = SimulationOptions.milliseconds(ttl)
            schedule.options.nodeTimeout = SimulationOptions.milliseconds(250)
            try folder.write(schedule.json.text, to: "\(name).json")
        }
        let files = cases.map { "\(folder.path)/\($0.name).json" }.joined(separator: " ")
        let status = try await Self.run("agree \(files) --jobs 3 --json \(folder.path)/report")
        #expect(status == .exited(0) || status == .exited(2))
        let report = try JSON(parsing: try #require(Folder.text(of: "\(folder.path)/report")))
        guard case .array(let pairs)? = report["pairs"] else { throw Unexpected("the report has no pairs") }
        #expect(pairs.count == cases.count)
        for pair in pairs where pair["counts"] == true { #expect(pair["simulated"] == pair["live"], "\(pair.text)") }
    }

    /// Slow in a debug build: a run for each seed and profile.
    @Test("every schedule for simulated and live runs can run on real servers", arguments: Profile.allCases)
    func schedulesForBothSimulations(profile: Profile) throws {
        for seed in seeds(0..<30, quick: 1) {
            let schedule = Schedule(forBothSimulations: seed, profile)
            #expect(schedule.obstacle == nil, "seed \(seed)")
            var simulation = Simulation(schedule)
            #expect(simulation.run().verdict != .violated, "seed \(seed)")
            #expect(try Schedule(json: JSON(parsing: schedule.json.text)) == schedule, "seed \(seed)")
        }
    }

    /// The processes whose environment names the folder.
    private static func processes(of folder: TemporaryFolder) -> [Int] {
        (Folder.names(in: "/proc") ?? []).compactMap { Int($0) }.filter { id in
            id != Int(getpid()) && Folder.text(of: "/proc/\(id)/environ")?.contains(folder.path) == true
        }
    }

    @Test(
        "invalid arguments print one line, and start nothing",
        arguments: [
            "live --profile calm", "live --duration never", "live --clients 0", "live --clients 65",
            "live --scenario nonsense", "live --scenario happy-path --profile chaos", "live --schedule /nowhere.json",
            "live --scenario paused-node-late-set-not-released", "live --stretch 0", "live too much",
            "agree", "agree --seeds 0", "agree --seeds 1 /nowhere.json", "agree /nowhere.json",
            "agree --seeds 1 --jobs 99", "agree --seeds 1 --mutant nonsense",
            "scenario run happy-path --times 2", "scenario run nonsense --live", "scenario run --live",
        ])
    func badInput(line: String) async throws {
        let folder = try TemporaryFolder()
        #expect(try await Self.run(line, environment: ["TMPDIR=\(folder.path)"]) == .exited(64), "\(line)")
        #expect(folder.names.isEmpty)
    }

    @Test("a missing server binary, shim or folder is reported")
    func missing() async throws {
        let folder = try TemporaryFolder()
        for environment in ["PATH=/nowhere", "REDLOCK_CLOCK_SHIM=/nowhere", "TMPDIR=/nowhere"] {
            let status = try await Self.run(
                "live --scenario clock-jump-forward", environment: ["TMPDIR=\(folder.path)", environment])
            #expect(status == .exited(64), "\(environment)")
            #expect(folder.names.isEmpty, "\(environment)")
        }
    }
}
