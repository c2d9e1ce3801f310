import RedlockCommandSupport
internal import RedlockJSON
import RedlockSimulation

/// `run`: simulates one description.
enum RunCommand {
    static let outputs: [Option] = [Option.html, .json, .trace, .saveFile].under("Output")

    static let subcommand = Subcommand(
        "run", operands: "[FILE]", summary: "simulates one run with your faults, and says what happened",
        options: RunDescription.options + outputs + [
            .missing("schedule", replacement: "use `redlock-sim replay FILE`")
        ],
        notes: """
            \(DescriptionLines.help)

            Examples:
                redlock-sim run --nodes 1 --workload job --at '10s failover node 1 for 20s'
                redlock-sim run --rate 50/s --every '20s kill node any for 5s' --html a.html
            """,
        run: { arguments in
            let description = try DescriptionLines(arguments).description()
            return try ExitCode(simulate(description.schedule(), command: description.command(), arguments: arguments))
                .rawValue
        })

    static let faults = Subcommand(
        "faults", summary: "explains each fault with an example", notes: FaultSyntax.manual,
        run: { _ in
            Console.say(FaultSyntax.manual)
            return 0
        })

    static func simulate(_ schedule: FaultSchedule, command: String, arguments: Arguments) throws -> Outcome {
        Console.say(Explanation.lines(schedule))
        var simulation = Simulation(schedule, tracing: arguments.has("trace") || arguments.has("html"))
        let outcome = simulation.run()
        try present(
            RunReport(schedule, outcome: outcome, trace: simulation.trace, command: command), arguments: arguments)
        return outcome
    }

    /// Prints a report, and writes the files that were asked for.
    static func present(_ report: RunReport, arguments: Arguments) throws {
        Console.say(["", Console.styled(report.headline + ".", style: .strong)] + report.details)
        Console.say(Page.wrapped(report.verdict).map { Console.styled($0, verdict: report.outcome.verdict) })
        try arguments.write(report.json.pretty, toFileOf: "json")
        try arguments.write(report.schedule.json.pretty, toFileOf: "save")
        try arguments.write(report.trace.map { $0.json.text + "\n" }.joined(), toFileOf: "trace")
        try arguments.write(report.html, toFileOf: "html")
    }
}
