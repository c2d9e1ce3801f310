import RedlockHost
import RedlockJSON
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockLive
@testable import RedlockSimulation
@testable import RedlockSimulationTests

/// Runs the command as a user does, on real servers. On a machine that is too busy, a run is inconclusive: exit code 2.
@Suite("redlock-sim live", .serialized, .enabled(if: Workplace.canPreload), .throttled(.servers))
struct LiveCommandTests {
    private static func run(_ line: String, environment: [String] = []) async throws -> ChildProcess.Outcome {
        try await onOwnThread {
            let command = ["env"] + environment + [Workplace.program] + line.split(separator: " ").map { String($0) }
            return try ChildProcess.run(command)
        }
    }

    @Test(
        "live scenarios end as simulated: tolerated faults keep the lock, a broken assumption breaks it",
        .slow("seven scenarios on real servers, in real time"))
    func scenarios() async throws {
        let names = [
            "happy-path", "crash-aof", "crash-amnesia", "clock-jump-forward", "power-loss-always", "flushall-one",
            "out-of-memory",
        ]
        let outcome = try await onOwnThread {
            try ChildProcess.run([Workplace.program, "live", "--jobs", "3"] + names.map(Scenario.path))
        }
        #expect(outcome.status == .exited(0), "\(outcome.text)")
    }

    @Test(
        "a short soak of tolerated faults holds, and leaves nothing behind",
        .slow("6 s of faults, and the time until all leases are over"))
    func soak() async throws {
        let folder = try TemporaryFolder()
        let report = folder.path + "/report"
        let page = folder.path + "/page"
        let outcome = try await Self.run(
            "live --profile tolerated --duration 6s --clients 4 --locks 2 --seed 3 --json \(report) --html \(page)",
            environment: ["TMPDIR=\(folder.path)"])
        #expect(outcome.status == .exited(0), "\(outcome.text)")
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
                "--clients", "3", "--locks", "2",
            ])
        }
        // Servers start before clients do.
        try await eventually("the clients run") { Self.processes(of: folder).count >= 5 }
        run.signal(signal)
        let status = await onOwnThread { run.wait() }
        #expect(status == (signal == SIGKILL ? .signalled(SIGKILL) : .exited(2)))
        try await eventually("nothing is left") { folder.names.isEmpty && Self.processes(of: folder).isEmpty }
    }

    @Test("a run that is interrupted before its clients are ready is inconclusive, and no usage error")
    func interruptedAtStart() async throws {
        let folder = try TemporaryFolder()
        let silentAdapter = "while read -r line; do :; done"
        let run = try await onOwnThread {
            try ChildProcess([
                "env", "TMPDIR=\(folder.path)", Workplace.program, "live", "--nodes", "1", "--client", silentAdapter,
            ])
        }
        try await eventually("the run has begun") { !folder.names.isEmpty }
        run.signal(SIGINT)
        #expect(await onOwnThread { run.wait() } == .exited(2))
        try await eventually("nothing is left") { folder.names.isEmpty && Self.processes(of: folder).isEmpty }
    }

    /// The processes whose environment names the folder.
    private static func processes(of folder: TemporaryFolder) -> [Int] {
        (Files.names(in: "/proc") ?? []).compactMap { Int($0) }.filter { id in
            id != Int(getpid()) && Files.text(of: "/proc/\(id)/environ")?.contains(folder.path) == true
        }
    }

    @Test(
        "invalid arguments print one line, and start nothing",
        arguments: [
            "live --profile calm", "live --duration never", "live --clients 0", "live --clients 65",
            "live nonsense", "live failover --profile chaos", "live --stretch 2", "live failover --stretch 0",
            "live too much", "live --times 2",
        ])
    func badInput(line: String) async throws {
        let folder = try TemporaryFolder()
        #expect(try await Self.run(line, environment: ["TMPDIR=\(folder.path)"]).status == .exited(64), "\(line)")
        #expect(folder.names.isEmpty)
    }

    @Test("a missing shim or folder is reported")
    func missing() async throws {
        let folder = try TemporaryFolder()
        for environment in ["REDLOCK_CLOCK_SHIM=/nowhere", "TMPDIR=/nowhere"] {
            let outcome = try await Self.run(
                "live kleppmann-clock-jump", environment: ["TMPDIR=\(folder.path)", environment])
            #expect(outcome.status == .exited(64), "\(environment)")
            #expect(folder.names.isEmpty, "\(environment)")
        }
    }

    @Test("the time behind a paused holder counts as time without a grant", arguments: ["run", "live"])
    func pausedHolder(subcommand: String) async throws {
        let result = try await Simulator().result(
            "\(subcommand) --nodes 1 --workload leader --at '3s pause holder for 9s' --duration 7s")
        #expect(try result.seconds("longest_without_grant") > 2)
    }

    @Test("the time without a grant ends when the holder resumes", arguments: ["run", "live"])
    func resumedHolder(subcommand: String) async throws {
        let result = try await Simulator().result(
            "\(subcommand) --nodes 1 --workload leader --at '2s pause holder for 500ms' --duration 7s")
        #expect(try result.seconds("longest_without_grant") < 4)
    }

    @Test("a script ends at its duration, even if a client still holds or waits", arguments: ["run", "live"])
    func duration(subcommand: String) async throws {
        let result = try await Simulator().result(
            "\(subcommand) --nodes 1 --at '0s client 1 acquires' --at '1s client 2 acquires wait 1m' --duration 3s")
        #expect(try result.seconds("duration") == 3)
        #expect(["grants", "unanswered_requests"].map(result.count) == [1, 1])
    }

    @Test("several files exit with the code of the worst run", arguments: ["run", "live"])
    func severalFiles(subcommand: String) async throws {
        let simulator = try Simulator()
        let script = "nodes 1\nclients 2\nduration 4s\nat 0s client 1 acquires\n"
        try simulator.folder.write(script, to: "one-holder")
        try simulator.folder.write(script + "at 2s delete node 1\nat 3s client 2 acquires", to: "two-holders")
        let outcome = try await simulator("\(subcommand) two-holders one-holder")
        #expect(outcome.status == .exited(2))
        #expect(outcome.text.contains("while the lease of client 1"), "\(outcome.text)")
    }

    @Test(
        "a missing server program gets one line",
        arguments: ["check", "live", "live failover kleppmann-pause"]
            + [NodeStore.etcd, .mariadb].filter(\.isBuilt).map { "live --store \($0.rawValue)" })
    func missingServer(line: String) async throws {
        let outcome = try await Self.run(line, environment: ["PATH=/nowhere"])
        #expect(outcome.status == .exited(64))
        #expect(outcome.lines.count == 1 && outcome.text.contains("apt-get install"), "\(outcome.text)")
        #expect(outcome.text.contains("redis-server") != line.contains("--store"))
    }
}
