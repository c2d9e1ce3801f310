import RedlockCommandSupport
internal import RedlockJSON
import RedlockSimulation

/// `run`: simulates one run description, and reports the result.
enum RunCommand {
    static let outputs: [Option] = [Option.html, .json, .trace, .saveFile].under("Output")

    static let subcommand = Subcommand(
        "run", operands: "[FILE...]", summary: "simulates one run with your faults, and says what happened",
        options: RunDescription.options + outputs + [.noClient],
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
        let command = description.command()
        func simulate(tracingTo receive: ((TraceRecord) -> Void)?) -> RunReport {
            if arguments.has("html") { return RunReport(drawing: schedule, command: command, tracingTo: receive) }
            var simulation = Simulation(schedule, tracing: receive != nil)
            return RunReport(schedule, outcome: simulation.run(tracingTo: receive), trace: [], command: command)
        }
        let report =
            try arguments.value("trace").map { path in
                try File.write(to: path) { write in simulate { write($0.line) } }
            } ?? simulate(tracingTo: nil)
        try present(report, arguments: arguments)
        let judgement = Judgement(report.outcome, of: description)
        Console.say(judgement.conclusion)
        return judgement.code
    }

    /// Runs several files, and prints only what was not expected.
    private static func check(_ scenarios: [Scenario]) -> ExitCode {
        let failed = scenarios.map { ($0.name, Judgement($0.schedule.simulate(), of: $0.description)) }
            .filter { $1.code != .asExpected }
        for (name, judgement) in failed {
            Console.say([Console.styled("FAILED \(name)", style: .bad)] + judgement.reasons.map { "  " + $0 })
        }
        Console.say("\(scenarios.count - failed.count) of \(scenarios.count) runs ended as expected.")
        return ExitCode(worstOf: failed.map { $1.code })
    }

    /// Prints a report, and writes the files that were asked for, except the trace.
    static func present(_ report: RunReport, arguments: Arguments) throws {
        Console.say(["", Console.styled(report.headline + ".", style: .strong)] + report.details)
        Console.say(Page.wrapped(report.verdict).map { Console.styled($0, verdict: report.outcome.verdict) })
        try arguments.write(report.json.text + "\n", toFileOf: "json")
        try arguments.write(report.schedule.text, toFileOf: "save")
        try arguments.write(report.html, toFileOf: "html")
    }
}
