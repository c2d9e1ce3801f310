import RedlockCommandSupport
internal import RedlockJSON
import RedlockSimulation

/// `explore`: tries every set of a few deviations in small worlds.
enum ExploreCommand {
    static let subcommand = Subcommand(
        "explore", operands: "[WORLD...]", summary: "tries every set of a few deviations in small worlds",
        options: [
            .init("depth", .text("N"), "deviations in a run: 1 to 4 (2)"), .mutant, .jobs, .timeLimit, .saveFolder,
        ],
        run: { try await run($0).rawValue })

    private static func run(_ arguments: Arguments) async throws -> ExitCode {
        let named = try arguments.words(atMost: 100).map(world)
        let depth = try arguments.number("depth", 1...4, otherwise: 2)
        let mutant = try arguments.value("mutant").map { name throws(UsageError) in try RedlockSim.mutant(name) }
        let jobs = try RedlockSim.jobs(arguments)
        let deadline = try arguments.time("time-limit").map { ContinuousClock.now + $0 }
        var exitCode = ExitCode.asExpected
        for world in named.isEmpty ? SmallWorld.all : named {
            let root = Branch(world, mutant: mutant?.name)
            let branches = root.visit().branches
            let total = await Parallel.run(
                count: branches.count, jobs: jobs, start: { Exploration() },
                progress: { Console.progress("\(world.name): \($0) of \(branches.count) first deviations") },
                work: { number, total in
                    total.explore(branches[number], depth: depth - 1) { deadline.map { $0 <= .now } ?? false }
                    return total.failure == nil
                },
                add: { $0.add($1) })
            Console.endProgress()
            if let failure = total.failure { return try report(failure, world, saveIn: arguments.value("save")) }
            Console.say(
                "\(world.name): \(Format.grouped(total.runs)) runs, \(Format.grouped(total.steps)) steps, depth \(depth), "
                    + (total.isCut ? "stopped at the time limit" : "complete")
                    + "; \(Format.grouped(total.merged)) branches merged, \(Format.grouped(total.explained)) runs inconclusive"
            )
            if total.isCut { exitCode = .inconclusive }
        }
        Console.say("no violation. Not covered: more deviations, clocks, adoption, other kinds of locks, other stores")
        return exitCode
    }

    private static func world(_ name: String) throws -> SmallWorld {
        guard let world = SmallWorld.all.first(where: { $0.name == name }) else {
            throw UsageError("there is no world '\(name)'; take \(SmallWorld.all.map(\.name).joined(separator: ", "))")
        }
        return world
    }

    private static func report(_ failure: Tally.Failure, _ world: SmallWorld, saveIn folder: String?) throws -> ExitCode
    {
        let violation = failure.violation
        Console.say("\(world.name): \(violation.oracle.rawValue) at \(Format.seconds(violation.at))")
        for line in [violation.message] + failure.schedule.faults.map(\.sentence) { Console.say("  " + line) }
        if let folder {
            let path = "\(folder)/\(violation.oracle.rawValue)-\(world.name).json"
            try File.write(failure.schedule.json.pretty, to: path)
            Console.say("  redlock-sim replay \(path)")
        }
        return violation.oracle.isLiveness ? .liveness : .safety
    }
}
