import CommandSupport
internal import JSONText
import Platform
import RedlockLive
import RedlockSimulation

/// `agree`: runs each schedule in the simulator and on real servers, and compares the verdicts.
enum AgreeCommand {
    /// How often a run is tried if the machine is too busy for it.
    private static let tries = 3

    static let subcommand = Subcommand(
        "agree", operands: "[FILE...]", summary: "compares simulated runs with runs on real servers",
        options: [
            .seeds, .first, .init("jobs", .text("J"), "concurrent pairs of runs (2)"),
            .init(
                "profile", .choice("PROFILE", Profile.allCases.map(\.rawValue)),
                "faults: \(Profile.allCases.map(\.rawValue).joined(separator: ", ")) (all in turn)"),
            .init("mutant", .text("NAME"), "break this rule in the simulated runs only"),
            .timeLimit, .json, .saveFolder,
        ],
        run: { try run($0).rawValue })

    private static func run(_ arguments: Arguments) throws -> ExitCode {
        let files = try arguments.words(atMost: 1_000).map { try pair(fromFile: $0) }
        guard files.isEmpty == arguments.has("seeds") else {
            throw UsageError("agree needs either --seeds N or the files of schedules")
        }
        let count = files.isEmpty ? try arguments.number("seeds", 1...100_000, otherwise: 0) : files.count
        let first = try RedlockSim.first(arguments)
        let jobs = try arguments.number("jobs", 1...16, otherwise: 2)
        let mutant = try arguments.value("mutant").map { name throws(UsageError) in try RedlockSim.mutant(name) }
        let profiles = arguments.has("profile") ? [RedlockSim.profile(arguments)] : Profile.allCases
        let timeLimit = try arguments.time("time-limit")
        Interruption.watch()
        let what = files.isEmpty ? "seeds \(first) to \(first + UInt64(count) - 1)" : Format.count(count, "schedule")
        Console.say("agree: \(what), each simulated and on real servers, \(jobs) at a time")
        let begin = ContinuousClock.now
        let pairs = Locked<[AgreePair]>([])
        onThreads(jobs, count: count) { number in
            if Interruption.isWanted { return }
            if let timeLimit, begin.duration(to: .now) > timeLimit { return }
            let seed = first + UInt64(number)
            let asked =
                files.isEmpty ? AgreePair(seed: seed, profiles[Int(seed % UInt64(profiles.count))]) : files[number]
            guard let pair = run(asked, mutant) else { return }
            for line in pair.lines { Console.say(line) }
            let done = pairs.withLock { pairs in
                pairs.append(pair)
                return pairs.count
            }
            Console.progress("\(done) of \(count) schedules")
        }
        Console.endProgress()
        let report = AgreeReport(pairs.withLock { $0 }, asked: count, elapsed: begin.duration(to: .now))
        report.print()
        if let path = arguments.value("json") { try File.write(report.json.pretty, to: path) }
        if let folder = arguments.value("save") { try report.save(in: folder) }
        return report.exitCode
    }

    private static func pair(fromFile path: String) throws -> AgreePair {
        let schedule = try RedlockSim.schedule(at: path)
        if let obstacle = schedule.obstacle { throw UsageError("\(path): \(obstacle)") }
        guard schedule.mutant == nil else {
            throw UsageError("\(path): real clients run the library as it ships, and this schedule has a mutant")
        }
        return AgreePair(schedule: schedule.withoutImpossibleFaults, file: path)
    }

    /// Runs the schedule in both worlds. Returns nil if the run was interrupted.
    private static func run(_ asked: AgreePair, _ mutant: Mutant?) -> AgreePair? {
        var pair = asked
        var simulated = pair.schedule
        simulated.mutant = mutant?.name
        var world = World(simulated)
        let outcome = world.run()
        for _ in 0..<tries {
            do {
                let result = try LiveRunner.run(pair.schedule, isQuiet: true)
                guard !result.isInterrupted else { return nil }
                pair.agreement = Agreement(simulated: outcome, live: result.outcome)
                pair.isUntimely = result.lateness > Scenario.latest
            } catch {
                pair.error = "\(error)"
                return pair
            }
            // A busy machine can spoil a run, so a bad result is tried again. A good result stands.
            if pair.isGood || !pair.isUntimely { return pair }
        }
        return pair
    }
}
