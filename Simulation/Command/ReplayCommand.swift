import RedlockCommandSupport
internal import RedlockJSON
import RedlockSimulation

/// `replay` and `shrink`: the subcommands that read a saved schedule.
enum ReplayCommand {
    static let replay = Subcommand(
        "replay", operands: "FILE", summary: "runs a schedule that --save has written", options: RunCommand.outputs,
        run: { arguments in
            let path = try file(arguments)
            let outcome = try RunCommand.simulate(
                RedlockSim.schedule(at: path), command: "redlock-sim replay \(path)", arguments: arguments)
            return ExitCode(outcome).rawValue
        })

    static let shrink = Subcommand(
        "shrink", operands: "FILE", summary: "reduces a failing schedule to what it needs",
        options: [.init("output", short: "o", value: .output("FILE"), help: "write the reduced schedule to this file")],
        run: { try shrink($0).rawValue })

    private static func shrink(_ arguments: Arguments) throws -> ExitCode {
        guard let output = arguments.value("output") else { throw UsageError("shrink needs -o FILE") }
        let schedule = try RedlockSim.schedule(at: try file(arguments))
        guard var shrinker = Shrinker(schedule) else {
            Console.say("No check fails in this schedule, so there is nothing to shrink.")
            return .inconclusive
        }
        shrinker.shrink()
        try File.write(shrinker.schedule.json.pretty, to: output)
        Console.say(Explanation.lines(shrinker.schedule, events: .max))
        Console.say(
            "The check \(shrinker.oracle.rawValue) still fails, with \(shrinker.schedule.faults.count) of "
                + "\(Format.count(schedule.faults.count, "fault")):\n  redlock-sim replay \(output)")
        return .asExpected
    }

    private static func file(_ arguments: Arguments) throws -> String {
        guard let path = try arguments.words(atMost: 1).first else { throw UsageError("FILE is missing") }
        return path
    }
}
