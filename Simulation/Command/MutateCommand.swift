import RedlockCommandSupport
import RedlockHost
import RedlockLive
import RedlockPlatform
import RedlockSimulation

/// `mutate`: puts faults of one line into the core, one at a time, and prints those that nothing notices.
enum MutateCommand {
    static let subcommand = Subcommand(
        "mutate", summary: "changes single lines of the core; prints what no test notices",
        options: [
            .init("count", .text("N"), "number of mutations (420)"),
            .init("seed", .text("N"), "which sample of all mutations (0)"),
            .init("values", "read the wrong variable, instead of the other changes"),
            .init("only", .text("TEXT"), "run only mutations with TEXT in their name; repeatable"),
            .init("again", "run only mutations that the last run has left, also if it was interrupted"),
            .init("tests-only", "do not build and run the simulator"),
            .init("list", "print the sample, and run nothing"),
            .jobs,
        ],
        run: { try run($0).rawValue })

    /// The names of the mutations that no check has noticed so far.
    private static let leftPath = "\(MutatedCore.folder)/left.txt"

    /// So many neighbours are never tried together, because two mutations of one line often hide each other.
    private static let apart = 6

    private static func run(_ arguments: Arguments) throws -> ExitCode {
        _ = try arguments.words(atMost: 0)
        let count = try arguments.number("count", 1...100_000, otherwise: 420)
        let seed = try arguments.number("seed", 0...Int.max, otherwise: 0)
        let jobs = try RedlockSim.jobs(arguments)
        let core = try MutatedCore()
        let all = arguments.has("values") ? core.wrongValues : core.mutations
        let sample = Mutation.sample(count, of: all, seed: UInt64(seed))
        let only = arguments.values("only")
        var chosen = sample.indices.filter { only.isEmpty || only.contains(where: sample[$0].name.contains) }
        if arguments.has("again") {
            let names = Set(try File.text(leftPath).split(separator: "\n"))
            chosen.removeAll { !names.contains(sample[$0].name[...]) }
        }
        guard !arguments.has("list") else {
            for number in chosen { Console.say(sample[number].name) }
            return .asExpected
        }

        Console.say("mutate: \(sample.count) of \(Format.grouped(all.count)) mutations; building, for minutes")
        let refused = try core.build(with: sample)
        chosen.removeAll(where: refused.contains)
        let equivalents = Equivalents(Folder.text(of: Equivalents.path) ?? "")
        var left = chosen.filter { equivalents.reasons[sample[$0].name] == nil }
        let argued = chosen.count - left.count
        Console.say("\(refused.count) do not compile, and \(argued) are argued in \(Equivalents.path)")

        try core.buildTests()
        left = try survivors(left, in: sample, of: MutationCheck.suites(), "the tests", jobs: jobs)
        if !left.isEmpty, !arguments.has("tests-only") {
            try core.buildSimulator()
            left = try survivors(left, in: sample, of: MutationCheck.simulations, "the simulator", jobs: jobs)
        }
        for number in left { Console.say("line \(sample[number].line) of \(sample[number].name)") }
        let killed = chosen.count - argued - left.count
        Console.say("\(killed) of \(chosen.count) killed, \(argued) equivalent, \(left.count) survive")
        return left.isEmpty ? .asExpected : .safety
    }

    /// Tries each mutation with the checks that reach it. A check notices few, so it gets many at once.
    private static func survivors(
        _ numbers: [Int], in sample: [Mutation], of checks: [MutationCheck], _ name: String, jobs: Int
    ) throws -> [Int] {
        let checks = try map(checks, jobs: jobs) { try $0.measured() }.joined().sorted { $0.cost < $1.cost }
        var left = numbers
        for check in checks {
            let start = ContinuousClock.now
            let reached = left.filter(check.reached.contains)
            let parts = (0..<apart).map { stride(from: $0, to: reached.count, by: apart).map { reached[$0] }[...] }
            let killed = Set(
                try map(parts, jobs: jobs) { try GroupTest.failing(of: $0, fails: check.notices) }.joined())
            left.removeAll(where: killed.contains)
            try File.write(left.map { sample[$0].name + "\n" }.joined(), to: leftPath)
            let seconds = start.duration(to: .now).components.seconds
            if !killed.isEmpty { Console.say("  \(check.name): \(killed.count) of \(reached.count), in \(seconds) s") }
        }
        let unreached = left.count { number in !checks.contains { $0.reached.contains(number) } }
        Console.say("\(name): \(numbers.count - left.count) of \(numbers.count) killed, \(unreached) never reached")
        return left
    }

    private static func map<Input: Sendable, Output: Sendable>(
        _ inputs: [Input], jobs: Int, _ work: @escaping @Sendable (Input) throws -> Output
    ) throws -> [Output] {
        let results = Locked<[Int: Result<Output, any Error>]>([:])
        onThreads(jobs, count: inputs.count) { index in
            Console.progress("\(index) of \(inputs.count)")
            let result = Result { try work(inputs[index]) }
            results.withLock { $0[index] = result }
        }
        Console.endProgress()
        return try results.withLock { $0 }.sorted { $0.key < $1.key }.map { try $0.value.get() }
    }
}
