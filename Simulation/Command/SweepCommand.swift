import RedlockCommandSupport
internal import RedlockJSON
import RedlockSimulation

/// `sweep` and `determinism`: run one description with many seeds, to find bugs.
enum SweepCommand {
    private static let options =
        [Option("seeds", value: .text("N"), help: "number of runs (1000)"), .jobs, .timeLimit] + RunDescription.options

    static let sweep = Subcommand(
        "sweep", operands: "[FILE]", summary: "searches many random runs for bugs",
        options: options + [
            .init("regressions", value: .input("FOLDER"), help: "first replay the schedules in this folder"), .json,
            .saveFolder,
        ],
        notes: "Without a workload or a fault, it uses --profile tolerated.",
        run: { try await sweep($0).rawValue })

    static let determinism = Subcommand(
        "determinism", operands: "[FILE]", summary: "runs every seed twice, and checks that both runs are the same",
        options: options,
        run: { arguments in
            let report = try await run(arguments, repeatingEvery: 1)
            Console.say(report.nondeterminism)
            Console.say(
                "\(Format.count(report.totals.runs, "seed")) ran twice, and \(report.totals.nondeterministic.count) differed; "
                    + "hash \(String(report.totals.hash, radix: 16))")
            return (report.totals.nondeterministic.isEmpty ? ExitCode.asExpected : .nondeterminism).rawValue
        })

    /// A thread ends the sweep when it has found this many bugs.
    private static let bugLimit = 16

    private static func sweep(_ arguments: Arguments) async throws -> ExitCode {
        let regressions = try arguments.values("regressions").flatMap(replayRegressions)
        let report = try await run(arguments, repeatingEvery: Sweep.repeated)
        Console.say(report.lines)
        try arguments.write(report.json.pretty, toFileOf: "json")
        try arguments.value("save").map(report.save)
        return regressions.isEmpty ? report.exitCode : .safety
    }

    private static func run(_ arguments: Arguments, repeatingEvery repeated: UInt64) async throws -> SweepReport {
        let given = try DescriptionLines(arguments).description()
        let description = given.describesEvents ? given : try given.setting("profile", to: given.profile().rawValue)
        let first = try description.seed()
        let begin = ContinuousClock.now
        let limit = try arguments.time("time-limit") ?? .seconds(Int64.max)
        let totals = try await Parallel.run(
            count: arguments.number("seeds", 1...1_000_000_000, otherwise: 1_000), of: "runs",
            jobs: RedlockSim.jobs(arguments), start: SweepTotals(),
            work: { number, totals in
                let schedule = try description.setting("seed", to: String(first + UInt64(number))).schedule()
                Sweep.run(schedule, repeating: UInt64(number).isMultiple(of: repeated), into: &totals)
                return totals.violated.count < bugLimit && begin.duration(to: .now) < limit
            },
            add: { $0.add($1) })
        return SweepReport(description: description, totals: totals, elapsed: begin.duration(to: .now))
    }

    /// Replays old failures, which must not return. Returns the paths of those that did.
    private static func replayRegressions(in folder: String) throws -> [String] {
        let files = File.schedules(in: folder)
        guard !files.isEmpty else { throw UsageError("--regressions: \(folder) has no .json file") }
        let failed = try files.filter { try RedlockSim.schedule(at: $0).simulate().verdict == .violated }
        Console.say(
            ["\(failed.count) of \(files.count) regressions failed."] + failed.map { "  redlock-sim replay \($0)" })
        return failed
    }
}
