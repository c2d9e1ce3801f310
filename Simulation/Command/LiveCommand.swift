import RedlockCommandSupport
import RedlockHost
import RedlockLive
import RedlockPlatform
import RedlockServers
import RedlockSimulation

/// `live`: runs a fault schedule on real servers and real client processes.
enum LiveCommand {
    static let subcommand = Subcommand(
        "live", operands: "[FILE...]", summary: "runs the same description on real servers, in real time",
        options: RunDescription.options + RunCommand.outputs
            + [
                Option(
                    "client", value: .text("COMMAND"), help: "test another lock: this shell command starts its adapter"),
                Option("times", value: .text("N"), help: "run each FILE N times, and check its expectations (1)"),
                Option("jobs", value: .text("J"), help: "number of runs in parallel (4)"), .stretch,
                Option("compose", value: .input("FILE"), help: "use the running cluster of this compose file"), .tls,
            ].under("Real servers"),
        notes: """
            Starts its own servers on this machine, so redis-server must be installed.
            See the project's adapter guide for the protocol of --client.

            Example:
                redlock-sim live --nodes 1 --at '5s restart node 1' --duration 15s
            """,
        run: { try run($0).rawValue })

    private static func run(_ arguments: Arguments) throws -> ExitCode {
        Interruption.watch()
        try refuse(["mutant"], in: arguments, because: "real clients run the unmodified library")
        if arguments.has("client") {
            try refuse(
                RunDescription.librarySettings + ["profile", "tls"], in: arguments,
                because: "with --client, the adapter configures its library")
        }
        guard arguments.operands.count <= 1, !arguments.has("times") else {
            try refuse(["compose"], in: arguments, because: "it needs a single run")
            guard !arguments.operands.isEmpty else { throw UsageError("--times needs a FILE") }
            return try LiveScenarioCommand.run(DescriptionLines.scenarios(arguments), arguments: arguments)
        }
        let (description, schedule) = try DescriptionLines(arguments).read {
            ($0, try Self.schedule(of: $0, arguments: arguments))
        }
        let cluster = try arguments.value("compose").map { try ComposeCluster(file: $0) }
        if let obstacle = schedule.obstacle { throw UsageError(obstacle) }
        if cluster == nil { try schedule.requireServers() }
        Console.say(Explanation.lines(schedule))
        if arguments.has("client"), let note = description.noteForAdapter { Console.say(note) }
        let result = try LiveRunner.run(
            schedule, on: cluster, adapter: arguments.value("client"), usesTLS: arguments.has("tls"))
        let command = CommandLine.arguments.dropFirst().map { $0.contains(" ") ? " '\($0)'" : " \($0)" }.joined()
        try arguments.write(result.trace.map(\.line).joined(), toFileOf: "trace")
        try RunCommand.present(
            RunReport(result.schedule, outcome: result.outcome, trace: result.trace, command: "redlock-sim" + command),
            arguments: arguments)
        Console.say(["", "This machine delayed the faults by at most \(Format.measured(result.lateness))."])
        if schedule.options.load == nil { Console.say(result.notes) }
        Console.say(result.leaks.map { "leak: \($0)" })
        if !result.verdict.isProgressChecked {
            Console.say("Progress was not checked: this machine stalled for longer than the node timeout.")
        }
        if result.isInterrupted { Console.say("interrupted; all servers and clients were stopped") }

        let judgement = Judgement(result, of: description)
        Console.say(judgement.conclusion)
        return judgement.code
    }

    private static func schedule(of description: RunDescription, arguments: Arguments) throws -> FaultSchedule {
        try description.refuse(["mutant"], because: "real clients run the unmodified library")
        var schedule =
            try description.settings["profile"] == nil ? description.plan() : soak(description, arguments: arguments)
        if arguments.has("client") { schedule.options.lock = .adapter }
        if !schedule.options.hasShortTimeouts {
            try refuse(["stretch"], in: arguments, because: "this run already uses realistic timeouts")
        }
        let stretch = try arguments.number("stretch", 1...100, otherwise: Int(FaultSchedule.usualStretch))
        return schedule.forRealMachine(stretch: Int64(stretch))
    }

    private static func refuse(_ options: [String], in arguments: Arguments, because reason: String) throws {
        if let name = options.first(where: arguments.has) { throw UsageError("--\(name) cannot be used: \(reason)") }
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
        _ schedule: FaultSchedule, on cluster: ComposeCluster? = nil, adapter: String? = nil, usesTLS: Bool = false,
        isQuiet: Bool = false
    ) throws -> LiveResult {
        var setup = LiveRun.Setup(schedule, program: executablePath)
        setup.cluster = cluster
        setup.adapter = adapter
        setup.usesTLS = usesTLS
        setup.isInterrupted = { Interruption.isWanted }
        setup.keyFormat = try KeyFormat(rehearsing: setup)
        if !isQuiet { setup.progress = { Console.progress($0) } }
        defer { if !isQuiet { Console.endProgress() } }
        return try LiveRun(setup).run()
    }
}
