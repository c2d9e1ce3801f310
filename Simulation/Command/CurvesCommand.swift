import RedlockCommandSupport
import RedlockSimulation

/// `curves`: simulates faults of growing size, to check that a slightly larger fault does not cause a lasting outage.
enum CurvesCommand {
    static let subcommand = Subcommand(
        "curves", summary: "checks faults of growing size against their limits",
        options: [.init("svg", value: .output("FILE"), help: "draw the curves as one chart")],
        notes: """
            Prints the failed requests and lost locks of each run, with ! if the service did
            not recover. Exits with 3 in that case, or if anything fails within a limit.
            """,
        run: { try run($0).rawValue })

    private static func run(_ arguments: Arguments) throws -> ExitCode {
        let results = try Curve.all.map { try $0.measure() }
        try arguments.write(CurveResult.chart(of: results), toFileOf: "svg")
        let problems = results.flatMap(\.problems)
        Console.say(results.flatMap(\.lines) + problems)
        return problems.isEmpty ? .asExpected : .liveness
    }
}
