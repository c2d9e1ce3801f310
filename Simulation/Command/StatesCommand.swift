import CommandSupport
import RedlockSimulation

/// `explore --states` and `explore --traces`: the worlds in which time passes in ticks.
enum StatesCommand {
    static func search(_ arguments: Arguments) async throws -> ExitCode {
        let names = try arguments.words(atMost: 100)
        let worlds = try (names.isEmpty ? TickWorld.all.map(\.name) : names).map {
            try world($0, of: TickWorld.all, arguments)
        }
        let depth = try arguments.number("depth", 0...4, otherwise: 0)
        let timeLimit = try arguments.time("time-limit")
        let searches = await Parallel.run(
            count: worlds.count, jobs: try RedlockSim.jobs(arguments), start: { [StateSearch]() },
            work: { number, searches in
                let deadline = timeLimit.map { ContinuousClock.now + $0 }
                let search = StateSearch(worlds[number], deviations: depth) { deadline.map { $0 <= .now } ?? false }
                Console.say(words(search, of: worlds[number], depth: depth))
                searches.append(search)
                return search.failure == nil
            },
            add: { $0 += $1 })
        if searches.contains(where: { $0.failure != nil }) { return .safety }
        Console.say(
            "no violation. Not covered: more deviations, clocks, subscriptions, lines, liveness, other kinds of locks")
        return searches.contains(where: \.isCut) ? .inconclusive : .asExpected
    }

    private static func words(_ search: StateSearch, of world: TickWorld, depth: Int) -> String {
        if let (promise, steps) = search.failure {
            return (["\(world.name): \(promise), after these steps:"] + steps).joined(separator: "\n  ")
        }
        return
            "\(world.name): \(Format.grouped(search.states)) states (\(Format.grouped(search.clientStates)) of a client), "
            + "\(Format.grouped(search.steps)) steps, \(search.depth) deep, \(Format.count(depth, "deviation")), "
            + (search.isCut ? "stopped at a limit" : "complete")
    }

    static func walk(_ arguments: Arguments) throws -> ExitCode {
        let world = try world(try arguments.words(atMost: 1).first ?? "", of: ModelTrace.worlds, arguments)
        let first = try RedlockSim.first(arguments)
        for seed in 0..<(try arguments.number("traces", 1...100_000, otherwise: 1)) {
            Console.say(ModelTrace(world, seed: first + UInt64(seed)).text)
        }
        return .asExpected
    }

    private static func world(_ name: String, of worlds: [TickWorld], _ arguments: Arguments) throws -> TickWorld {
        guard var world = worlds.first(where: { $0.name == name }) else {
            throw UsageError("there is no world '\(name)'; take \(worlds.map(\.name).joined(separator: ", "))")
        }
        world.mutant = try arguments.value("mutant").map { name throws(UsageError) in try RedlockSim.mutant(name) }
        return world
    }
}
