import RedlockCommandSupport
internal import RedlockJSON
import RedlockSimulation

/// `sweep` and `determinism`: run many runs on all cores.
enum SweepCommand {
    static let sweep = Subcommand(
        "sweep", summary: "runs many seeds on all cores, after all known failures",
        options: [
            .seeds, .first, .jobs, .profile, .mutant, .timeLimit,
            .init("fault", .text("KEY=VALUE"), "change a setting of every run: clock_watch=false; repeatable"),
            .init("regressions", .input("FOLDER"), "known failures (Simulation/Regressions)"), .json,
            .init("junit", .output("FILE"), "write the result as JUnit XML"), .saveFolder,
        ],
        run: { try await sweep($0).rawValue })

    static let determinism = Subcommand(
        "determinism", summary: "runs every seed twice, and checks that both runs are the same",
        options: [.seeds, .jobs, .profile],
        run: { try await determinism($0).rawValue })

    private static func sweep(_ arguments: Arguments) async throws -> ExitCode {
        _ = try arguments.words(atMost: 0)
        let seeds = try SeedArguments(arguments, of: "sweep", atMost: 1_000_000_000)
        let settings = arguments.values("fault")
        // Checked now, because a sweep can take hours.
        var probe = seeds.schedule(0)
        for setting in settings { try RunCommand.set(setting, in: &probe) }

        let regressions = try replayRegressions(arguments.value("regressions") ?? "Simulation/Regressions")
        Console.say("sweep: \(seeds.words), profile \(seeds.profile.rawValue), \(seeds.jobs) jobs")
        let begin = ContinuousClock.now
        let schedule: @Sendable (Int) -> Schedule = { number in
            var schedule = seeds.schedule(number)
            schedule.mutant = seeds.mutant?.name
            seeds.mutant?.workload(&schedule)
            return applying(settings, to: schedule)
        }
        let deadline = seeds.timeLimit.map { begin + $0 }
        let tally = await run(seeds, until: deadline, schedule)
        Console.endProgress()
        let report = SweepReport(
            tally, seeds.profile, jobs: seeds.jobs, elapsed: begin.duration(to: .now), failedRegressions: regressions)
        report.print()
        if let path = arguments.value("json") { try File.write(report.json.pretty, to: path) }
        if let path = arguments.value("junit") { try File.write(report.junit, to: path) }
        if let folder = arguments.value("save") { try report.save(in: folder) }
        return report.exitCode
    }

    private static func applying(_ settings: [String], to schedule: Schedule) -> Schedule {
        var schedule = schedule
        for setting in settings { try? RunCommand.set(setting, in: &schedule) }
        return schedule
    }

    /// A sweep ends at this many violations.
    private static let mostViolations = 16

    private static func run(
        _ seeds: SeedArguments, until deadline: ContinuousClock.Instant?,
        _ schedule: @escaping @Sendable (Int) -> Schedule
    ) async -> Tally {
        await Parallel.run(
            count: seeds.count, jobs: seeds.jobs, until: deadline, start: { Tally() },
            progress: { Console.progress("\(Format.grouped($0)) of \(Format.grouped(seeds.count)) seeds") },
            work: { number, tally in
                Sweep.run(schedule(number), repeating: UInt64(number) % Sweep.repeated == 0, into: &tally)
                return tally.violated.count < mostViolations
            },
            add: { $0.add($1) })
    }

    /// Replays old failures, which must not return. Returns the paths of the failures that did.
    private static func replayRegressions(_ folder: String) throws -> [String] {
        var failed: [String] = []
        let files = File.schedules(in: folder)
        for path in files {
            var simulation = Simulation(try RedlockSim.schedule(at: path))
            guard case let outcome = simulation.run(), outcome.verdict == .violated, let worst = outcome.worst else {
                continue
            }
            failed.append(path)
            Console.say("  \(path): \(worst.oracle.rawValue): \(worst.message)")
        }
        // Printed even if there are none, because the program may have been started in another folder.
        Console.say("\(files.count) old failures of \(folder) replayed, \(failed.count) not as expected")
        for path in failed { Console.say("  not as expected: redlock-sim replay \(path)") }
        return failed
    }

    private static func determinism(_ arguments: Arguments) async throws -> ExitCode {
        _ = try arguments.words(atMost: 0)
        let seeds = try arguments.number("seeds", 1...100_000_000, otherwise: 1_000)
        let jobs = try RedlockSim.jobs(arguments)
        let profile = RedlockSim.profile(arguments)
        let tally = await Parallel.run(
            count: seeds, jobs: jobs, start: { Tally() },
            work: { number, tally in
                Sweep.run(Schedule(random: UInt64(number), profile), repeating: true, into: &tally)
                return true
            },
            add: { $0.add($1) })
        for seed in tally.nondeterministic.sorted().prefix(10) {
            Console.say(
                "seed \(seed) did not do the same twice: redlock-sim run --seed \(seed) --profile \(profile.rawValue)")
        }
        Console.say(
            "\(Format.grouped(seeds)) seeds twice, \(tally.nondeterministic.count) of them not the same; "
                + "hash of all draws and events: \(String(tally.hash, radix: 16))")
        return tally.nondeterministic.isEmpty ? .asExpected : .nondeterminism
    }
}
