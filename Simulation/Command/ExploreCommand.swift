import RedlockCommandSupport
import RedlockSimulation

/// `explore`: tries every combination of a few deviations (such as a delay, a reset or a restart) in small runs.
enum ExploreCommand {
    static let subcommand = Subcommand(
        "explore", operands: "[NAME...]", summary: "tries a fault at every message of a few small runs",
        options: [
            .init("depth", value: .text("N"), help: "deviations in a run: 1 to 4 (2)"), .mutant, .jobs, .timeLimit,
            .saveFolder,
        ],
        run: { try await run($0).rawValue })

    private static func run(_ arguments: Arguments) async throws -> ExitCode {
        let named = try arguments.words(atMost: 100).map(simulation)
        let depth = try arguments.number("depth", 1...4, otherwise: 2)
        let mutant = try arguments.value("mutant").map(RedlockSim.mutant)
        let jobs = try RedlockSim.jobs(arguments)
        let deadline = try arguments.time("time-limit").map { ContinuousClock.now + $0 }
        var exitCode = ExitCode.asExpected
        for simulation in named.isEmpty ? SmallSimulation.all : named {
            let root = Branch(simulation, mutant: mutant?.name)
            let branches = root.visit().branches
            let total = try await Parallel.run(
                count: branches.count, of: "branches of \(simulation.name)", jobs: jobs, start: Exploration(),
                work: { number, total in
                    total.explore(branches[number], depth: depth - 1) { deadline.map { $0 <= .now } ?? false }
                    return total.failure == nil
                },
                add: { $0.add($1) })
            if let failure = total.failure {
                return try report(failure, simulation: simulation, saveIn: arguments.value("save"))
            }
            Console.say(
                "\(simulation.name): \(Format.grouped(total.runs)) runs, \(Format.grouped(total.steps)) steps, depth \(depth), "
                    + (total.isCut ? "stopped at the time limit" : "complete")
                    + "; \(Format.grouped(total.merged)) branches merged, \(Format.grouped(total.explained)) runs outside the guarantee"
            )
            if total.isCut { exitCode = .inconclusive }
        }
        Console.say("No bug found. Not covered: more deviations, clocks, tickets, other kinds of locks, other stores")
        return exitCode
    }

    private static func simulation(_ name: String) throws -> SmallSimulation {
        guard let simulation = SmallSimulation.all.first(where: { $0.name == name }) else {
            throw UsageError(
                "unknown run '\(name)'; the runs are \(SmallSimulation.all.map(\.name).joined(separator: ", "))")
        }
        return simulation
    }

    private static func report(_ failure: SweepTotals.Failure, simulation: SmallSimulation, saveIn folder: String?)
        throws
        -> ExitCode
    {
        let violation = failure.violation
        Console.say("\(simulation.name): \(violation.oracle.rawValue) at \(Format.seconds(violation.at))")
        Console.say(([violation.message] + failure.schedule.faults.map(\.sentence)).map { "  " + $0 })
        if let folder {
            let path = "\(folder)/\(violation.oracle.rawValue)-\(simulation.name).sim"
            try File.write(failure.schedule.text, to: path)
            Console.say("  redlock-sim run \(path)")
        }
        return ExitCode(violation)
    }
}
