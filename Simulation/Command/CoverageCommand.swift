import RedlockCommandSupport
import RedlockSimulation

/// `coverage`: checks that runs with the default settings exercise every invariant. An invariant that only other
/// settings exercise proves nothing about the library as it ships.
enum CoverageCommand {
    static let subcommand = Subcommand(
        "coverage", operands: "[FILE...]", summary: "checks that the default settings exercise every invariant",
        options: [.init("seeds", value: .text("N"), help: "maximum number of seeds per profile (100)")],
        run: { arguments in
            let scenarios = try arguments.words(atMost: 10_000).map { file in
                try Scenario(file, description: DescriptionLines(arguments, file: file, options: []).read { $0 })
            }
            return try run(scenarios: scenarios, seeds: arguments.number("seeds", 0...1_000_000, otherwise: 100))
                .rawValue
        })

    private static func run(scenarios: [Scenario], seeds: Int) -> ExitCode {
        var missing = Oracle.allCases.filter { $0 != .canary }
        var totals = SweepTotals()
        func run(_ schedules: [FaultSchedule]) {
            for schedule in schedules where schedule.options.hasDefaultSettings { Sweep.run(schedule, into: &totals) }
            missing.removeAll { totals.checked(by: $0) > 0 }
        }
        run(scenarios.map(\.schedule))
        for seed in 0..<UInt64(seeds) where !missing.isEmpty {
            run(Profile.allCases.map { FaultSchedule(random: seed, profile: $0) })
        }
        let runs = "\(Format.count(totals.runs, "run")) with the default settings"
        guard missing.isEmpty else {
            Console.say("\(runs) never exercised: \(missing.map(\.rawValue).joined(separator: ", "))")
            return .inconclusive
        }
        Console.say("\(runs) exercised every invariant.")
        return .asExpected
    }
}
