import RedlockCommandSupport
internal import RedlockJSON
import RedlockSimulation
internal import RedlockText

/// `sweep` and `determinism`: run one description with many seeds, to find bugs.
enum SweepCommand {
    private static let options =
        [Option("seeds", value: .text("N"), help: "number of runs (1000)"), .jobs, .timeLimit, .noClient]
        + RunDescription.options

    static let sweep = Subcommand(
        "sweep", operands: "[FILE]", summary: "searches many random runs for bugs",
        options: options + [
            .json,
            .saveFolder,
        ],
        notes: Page.wrapped(
            "--profile NAME randomizes the workload, the faults and any unspecified settings: "
                + "\(Profile.allCases.map(\.rawValue).alternatives). Without a workload or a fault, the default is `tolerated`. "
                + "--mutant NAME injects a bug from `mutants --list`. `run` takes both options too."
        ).joined(separator: "\n"),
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
        let report = try await run(arguments, repeatingEvery: Sweep.repeated)
        Console.say(report.lines)
        try arguments.write(report.json.text + "\n", toFileOf: "json")
        try arguments.value("save").map(report.save)
        return report.exitCode
    }

    private static func run(_ arguments: Arguments, repeatingEvery repeated: UInt64) async throws -> SweepReport {
        let given = try DescriptionLines(arguments).read { $0 }
        guard given.describesEvents || given.settings["lock"] != SimulationOptions.Lock.textbook.rawValue else {
            throw UsageError("--lock textbook needs a workload or a fault, such as --every '30s kill node any for 2s'")
        }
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
}
