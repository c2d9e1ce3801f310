import RedlockCommandSupport
import RedlockHost
import RedlockLive
import RedlockPlatform
import RedlockSimulation

/// `live`: runs a schedule on real servers and real processes.
enum LiveCommand {
    static let subcommand = Subcommand(
        "live", operands: "[FILE]", summary: "runs the same description on real servers, in real time",
        options: RunDescription.options + RunCommand.outputs
            + [
                Option(
                    "scenario", value: .text("NAME"), help: "run this scenario instead; `scenario list` has the names"),
                Option("schedule", value: .input("FILE"), help: "run a saved schedule instead"), .stretch,
                Option("compose", value: .input("FILE"), help: "use the running cluster of this compose file"), .tls,
            ].under("Real servers"),
        notes: """
            It starts its own servers on this machine, so redis-server must be installed.
            With --profile, it is a soak test of 50 clients and 20 locks.

            Example:
                redlock-sim live --nodes 1 --at '5s restart node 1' --duration 15s
            """,
        run: { try run($0).rawValue })

    private static func run(_ arguments: Arguments) throws -> ExitCode {
        Interruption.watch()
        let cluster = try arguments.value("compose").map { try ComposeCluster(file: $0) }
        let schedule = try schedule(arguments)
        if let obstacle = schedule.obstacle { throw UsageError(obstacle) }
        Console.say(Explanation.lines(schedule))
        let result = try LiveRunner.run(schedule, on: cluster, usesTLS: arguments.has("tls"))
        let command = CommandLine.arguments.dropFirst().map { $0.contains(" ") ? " '\($0)'" : " \($0)" }.joined()
        try RunCommand.present(
            RunReport(schedule, outcome: result.outcome, trace: result.trace, command: "redlock-sim" + command),
            arguments: arguments)
        Console.say(["", "This machine delayed the faults by at most \(Format.measured(result.lateness))."])
        if schedule.options.load == nil { Console.say(result.notes) }
        Console.say(result.leaks.map { "leak: \($0)" })
        if !result.verdict.isProgressChecked {
            Console.say("Progress was not checked: this machine stalled for longer than the node timeout.")
        }
        if result.isInterrupted { Console.say("interrupted; all servers and clients were stopped") }

        guard result.outcome.verdict == .held else { return ExitCode(result.outcome) }
        guard result.leaks.isEmpty else { return .liveness }
        let isComplete = !result.isInterrupted && result.verdict.isProgressChecked && result.outcome.grants > 0
        return isComplete ? .asExpected : .inconclusive
    }

    private static func schedule(_ arguments: Arguments) throws -> FaultSchedule {
        let lines = try DescriptionLines(arguments)
        let sources = ["scenario", "schedule"].filter(arguments.has) + lines.lines.prefix(1).map(\.name)
        guard sources.count <= 1 else { throw UsageError("--\(sources[0]) and --\(sources[1]) cannot be combined") }
        if let name = arguments.value("scenario") {
            let stretch = try arguments.number("stretch", 1...100, otherwise: Int(FaultSchedule.usualStretch))
            return try RedlockSim.scenario(name).live(stretch: Int64(stretch))
        }
        guard !arguments.has("stretch") else { throw UsageError("--stretch needs --scenario") }
        if let path = arguments.value("schedule") { return try RedlockSim.schedule(at: path) }
        let description = try RunDescription(lines.lines)
        try description.refuse(["mutant"], because: "real clients run the library as it ships")
        return try description.settings["profile"] == nil
            ? description.schedule() : soak(description, arguments: arguments)
    }

    /// Draws the faults of a profile that these servers can have.
    private static func soak(_ description: RunDescription, arguments: Arguments) throws -> FaultSchedule {
        var options = SimulationOptions.soak
        // Each transaction waits for the disk, and all servers share this machine.
        if description.settings["store"] != nil {
            options.nodeTimeout *= 4
            options.ttl = SimulationOptions.shortestInEtcd
        }
        try description.applySettings(to: &options)
        options.resources = try description.value("locks", default: "\(options.resources)").integer(in: 1...26)
        let profile = try description.setting("locks", to: nil).setting("duration", to: nil).profile()
        var schedule = try FaultSchedule(soak: description.seed(), options, profile, lasting: description.duration())
        if !options.stores.isEmpty { schedule = schedule.forStores }
        if arguments.has("compose") { schedule = schedule.forContainers }
        try description.requireSettings(in: schedule)
        return schedule.withoutImpossibleFaults
    }
}

/// Runs a schedule on this machine, with this program as the client.
enum LiveRunner {
    static func run(
        _ schedule: FaultSchedule, on cluster: ComposeCluster? = nil, usesTLS: Bool = false, isQuiet: Bool = false
    ) throws -> LiveResult {
        var setup = LiveRun.Setup(schedule, program: executablePath)
        setup.cluster = cluster
        setup.usesTLS = usesTLS
        setup.isInterrupted = { Interruption.isWanted }
        if !isQuiet { setup.progress = { Console.progress($0) } }
        defer { if !isQuiet { Console.endProgress() } }
        return try LiveRun(setup).run()
    }
}
