import RedlockCommandSupport
import RedlockSimulation

/// `scenario`: runs named scenarios, each with an expected outcome.
enum ScenarioCommand {
    static let subcommand = Subcommand(
        "scenario", operands: "list | run NAME... | run --all",
        summary: "runs well-known situations, such as Kleppmann's pause",
        options: [
            .init("all", help: "run all scenarios"), .json, .trace, .html, .saveFile,
            .init("live", help: "run on real servers and processes too, and compare"),
            .init("times", value: .text("N"), help: "with --live: runs of each scenario (1)"),
            .init("jobs", value: .text("J"), help: "with --live: concurrent runs (4)"), .stretch, .tls,
        ],
        choices: ["list", "run"] + Scenario.all.map(\.name),
        run: { arguments in
            let words = try arguments.words(atMost: 1_000)
            switch words.first {
            case "list":
                guard words.count == 1 else { throw UsageError("unexpected argument '\(words[1])' after list") }
                list()
                return 0
            case "run":
                let scenarios = try chosen(words.dropFirst(), arguments: arguments)
                guard !arguments.has("live") else {
                    return try LiveScenarioCommand.run(scenarios, arguments: arguments).rawValue
                }
                for option in ["times", "jobs", "stretch", "tls"] where arguments.has(option) {
                    throw UsageError("--\(option) needs --live")
                }
                return try run(scenarios, arguments: arguments).rawValue
            default:
                throw UsageError("write `scenario list` or `scenario run NAME`")
            }
        })

    /// Returns the named scenarios, or all of them.
    private static func chosen(_ names: ArraySlice<String>, arguments: Arguments) throws -> [Scenario] {
        if arguments.has("all") {
            guard names.isEmpty else { throw UsageError("give either --all or names") }
            return Scenario.all
        }
        guard !names.isEmpty else { throw UsageError("no scenario: give names, or --all") }
        return try names.map { try RedlockSim.scenario($0) }
    }

    private static func list() {
        let groups = Scenario.groups.map { group in
            "\(group.title):\n" + Page.table(group.scenarios.map { ($0.name, $0.summary) }) + "\n"
        }
        Console.say(groups + ["To see one: redlock-sim scenario run NAME --html run.html"])
    }

    private static func run(_ scenarios: [Scenario], arguments: Arguments) throws -> ExitCode {
        if scenarios.count > 1, let output = RunCommand.outputs.map(\.name).first(where: arguments.has) {
            throw UsageError("--\(output) needs a single scenario")
        }
        var unexpected = 0
        for scenario in scenarios {
            let outcome =
                scenarios.count > 1
                ? scenario.schedule.simulate()
                : try RunCommand.simulate(
                    scenario.schedule, command: "redlock-sim scenario run \(scenario.name)", arguments: arguments)
            let differences = scenario.check(outcome)
            guard !differences.isEmpty else { continue }
            unexpected += 1
            Console.say([Console.styled("FAILED \(scenario.name)", style: .bad)] + differences.map { "  " + $0 })
        }
        Console.say(
            "\(scenarios.count - unexpected) of \(Format.count(scenarios.count, "scenario")) ended as expected.")
        return unexpected == 0 ? .asExpected : .safety
    }
}
