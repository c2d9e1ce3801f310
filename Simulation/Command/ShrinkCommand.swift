import RedlockCommandSupport
import RedlockSimulation

/// `shrink`: reduces a failing run to a smaller run that still shows the failure.
enum ShrinkCommand {
    private static let runOptions = RunDescription.options.filter { $0.name != "expect" }

    static let subcommand = Subcommand(
        "shrink", operands: "[FILE]", summary: "reduces a run that went wrong to the faults that matter",
        options: [.init("output", short: "o", value: .output("FILE"), help: "save the reduced run as a FILE")]
            + runOptions + [.noClient],
        notes: """
            Describe the run as for `run`. Faults are removed as long as the worst result
            remains: two holders, a stale write, a lost lock, a failed request or an outage
            until the end, in that order. For a bug in this library, the settings are
            reduced too. The exit code is 2 if nothing went wrong.

            Example:
                redlock-sim shrink --nodes 3 --lock textbook --duration 4m \\
                    --every '10s kill node any for 2s' -o small.sim
            """,
        run: { try shrink($0).rawValue })

    private static func shrink(_ arguments: Arguments) throws -> ExitCode {
        let schedule = try DescriptionLines(arguments, options: runOptions).read { try $0.schedule() }
        guard let (small, result) = try schedule.shrunk() else {
            Console.say("Nothing went wrong in this run, so there is nothing to shrink.")
            return .inconclusive
        }
        try arguments.write(small.text, toFileOf: "output")
        Console.say(Explanation.lines(small, events: .max) + [""])
        Console.say(
            "With \(small.faults.count) of \(Format.count(schedule.faults.count, "fault")), the run still has \(result):"
        )
        Console.say("  " + (try RunDescription(text: small.text).command()))
        return .asExpected
    }
}
