import RedlockCommandSupport
import RedlockSimulation

/// `shrink`: reduces a run in which a check fails.
enum ShrinkCommand {
    static let subcommand = Subcommand(
        "shrink", operands: "FILE", summary: "reduces a failing schedule to what it needs",
        options: [.init("output", short: "o", value: .output("FILE"), help: "write the reduced schedule to this file")],
        run: { try shrink($0).rawValue })

    private static func shrink(_ arguments: Arguments) throws -> ExitCode {
        guard let output = arguments.value("output") else { throw UsageError("shrink needs -o FILE") }
        guard !arguments.operands.isEmpty else { throw UsageError("FILE is missing") }
        let schedule = try DescriptionLines(arguments, options: []).read { $0 }.schedule()
        guard var shrinker = Shrinker(schedule) else {
            Console.say("No check fails in this schedule, so there is nothing to shrink.")
            return .inconclusive
        }
        shrinker.shrink()
        try File.write(shrinker.schedule.text, to: output)
        Console.say(Explanation.lines(shrinker.schedule, events: .max))
        Console.say(
            "The check \(shrinker.oracle.rawValue) still fails, with \(shrinker.schedule.faults.count) of "
                + "\(Format.count(schedule.faults.count, "fault")):\n  redlock-sim run \(output)")
        return .asExpected
    }
}
