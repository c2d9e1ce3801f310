import RedlockCommandSupport
internal import RedlockJSON
import RedlockSimulation

/// `run`: simulates one description.
enum RunCommand {
    static let outputs: [Option] = [Option.html, .json, .trace, .saveFile].under("Output")

    static let subcommand = Subcommand(
        "run", operands: "[FILE...]", summary: "simulates one run with your faults, and says what happened",
        options: RunDescription.options + outputs,
        notes: """
            \(DescriptionLines.help)

            Examples:
                redlock-sim run --nodes 1 --workload job --at '10s failover node 1 for 20s'
                redlock-sim run --rate 50/s --every '20s kill node any for 5s' --html a.html
                redlock-sim run kleppmann-pause --fencing on
            """,
        run: { arguments in
            try (arguments.operands.count > 1 ? check(DescriptionLines.scenarios(arguments)) : run(arguments)).rawValue
        })

    static let faults = Subcommand(
        "faults", summary: "explains each fault and step with an example", notes: FaultSyntax.manual,
        run: { _ in
            Console.say(FaultSyntax.manual)
            return 0
        })

    private static func run(_ arguments: Arguments) throws -> ExitCode {
        let (description, schedule) = try DescriptionLines(arguments).read { ($0, try $0.schedule()) }
        Console.say(Explanation.lines(schedule))
        var simulation = Simulation(schedule, tracing: arguments.has("trace") || arguments.has("html"))
        let outcome = simulation.run()
        try present(
            RunReport(schedule, outcome: outcome, trace: simulation.trace, command: description.command()),
            arguments: arguments)
        return description.expectations.isEmpty
            ? ExitCode(outcome) : report(description.expectations.differences(in: outcome))
    }

    /// Says whether a run has met its expectations.
    static func report(_ differences: [String]) -> ExitCode {
        Console.say(differences.isEmpty ? ["The run ended as expected."] : differences)
        return differences.isEmpty ? .asExpected : .safety
    }

    /// Runs several files, and prints only what was not expected.
    private static func check(_ scenarios: [Scenario]) -> ExitCode {
        let failed = scenarios.map { ($0.name, $0.check($0.schedule.simulate())) }.filter { !$1.isEmpty }
        for (name, differences) in failed {
            Console.say([Console.styled("FAILED \(name)", style: .bad)] + differences.map { "  " + $0 })
        }
        Console.say("\(scenarios.count - failed.count) of \(scenarios.count) runs ended as expected.")
        return failed.isEmpty ? .asExpected : .safety
    }

    /// Prints a report, and writes the files that were asked for.
    static func present(_ report: RunReport, arguments: Arguments) throws {
        Console.say(["", Console.styled(report.headline + ".", style: .strong)] + report.details)
        Console.say(Page.wrapped(report.verdict).map { Console.styled($0, verdict: report.outcome.verdict) })
        try arguments.write(report.json.pretty, toFileOf: "json")
        try arguments.write(report.schedule.text, toFileOf: "save")
        try arguments.write(report.trace.map { $0.json.text + "\n" }.joined(), toFileOf: "trace")
        try arguments.write(report.html, toFileOf: "html")
    }
}
