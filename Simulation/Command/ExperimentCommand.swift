import RedlockCommandSupport
import RedlockLive
import RedlockPlatform
import RedlockSimulation

/// `experiment`: simulates a run description many times for each value of one or two settings.
enum ExperimentCommand {
    private static let axesAndSeeds = [
        Option(
            "vary", value: .text("NAME=A,B,..."),
            help:
                "values to compare; may be given twice. NAME is an option below or a fault parameter, as in failover.for, failover.lag, "
                + "kill.every, kill.node or skew.by"),
        Option("seeds", value: .text("N"), help: "runs for each combination of values (50)"),
    ]

    static let subcommand = Subcommand(
        "experiment", operands: "[FILE]", summary: "compares settings over many runs, as a table, CSV and charts",
        options: axesAndSeeds + [
            Option(
                "out", value: .input("FOLDER"),
                help: "write results.csv, charts, timelines and index.html into this folder"),
            .jobs, .noClient,
        ] + RunDescription.options,
        notes: """
            \(DescriptionLines.help)

            Example:
                redlock-sim experiment --vary nodes=1,3,5 \\
                    --vary lock=textbook,swift-redlock \\
                    --every '30s kill node any for 2s' --duration 2m --out results
            """,
        run: { try await run($0).rawValue })

    private static func run(_ arguments: Arguments) async throws -> ExitCode {
        var lines = try DescriptionLines(arguments, options: axesAndSeeds + RunDescription.options)
        let axes = try lines.take("vary").map(Experiment.Axis.init)
        guard !arguments.has("expect") else {
            throw UsageError("--expect is not supported here; use `redlock-sim run`")
        }
        let counts = lines.take("seeds")
        guard counts.count <= 1 else { throw UsageError("--seeds is given twice") }
        let seeds = try SettingValue(name: "--seeds", text: counts.first ?? "50").integer(in: 1...100_000)
        let experiment = try lines.read { try Experiment($0, axes: axes, seeds: seeds) }
        let jobs = try RedlockSim.jobs(arguments)
        // Before the runs, which may take hours.
        if let folder = arguments.value("out") {
            try File.makeFolder(folder)
            File.remove(in: folder, where: ExperimentResult.isOutput)
        }
        Console.say(experiment.setup + [""])

        let samples = try sample(experiment, jobs: jobs)
        let result = ExperimentResult(experiment, samples: samples)
        Console.say(result.lines)
        if let folder = arguments.value("out"), !result.rows.isEmpty {
            for file in result.files { try File.write(file.text, to: "\(folder)/\(file.name)") }
            _ = try await Parallel.map(count: result.rows.count, of: "timelines", jobs: jobs) { index in
                try result.timeline(of: result.rows[index]).map { try File.write($0.text, to: "\(folder)/\($0.name)") }
            }
            Console.say("Charts, timelines and CSV: \(folder)/index.html")
        }
        return result.hasBug ? .safety : Interruption.isWanted ? .inconclusive : .asExpected
    }

    /// Performs all runs. After Ctrl-C it returns the finished ones at once, because a run under way may take minutes.
    private static func sample(_ experiment: Experiment, jobs: Int) throws -> [Experiment.Sample] {
        let results = Monitor<[Result<Experiment.Sample, any Error>]>([])
        Interruption.watch()
        try startThread {
            onThreads(jobs, count: experiment.runs) { number in
                guard !Interruption.isWanted else { return }
                let result = Result { try experiment.run(number) }
                results.update { $0.append(result) }
            }
        }
        while !Interruption.isWanted, case let done = results.update({ $0.count }), done < experiment.runs {
            Console.progress("\(done) of \(experiment.runs) runs")
            results.wait(atMost: 100 * Format.millisecond) { $0.count == experiment.runs ? () : nil }
        }
        Console.endProgress()
        return try results.update { $0 }.map { try $0.get() }
    }
}
