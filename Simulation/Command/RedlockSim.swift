import RedlockCommandSupport
import RedlockLive
import RedlockSimulation

/// The command `redlock-sim`. The first argument names the subcommand.
enum RedlockSim {
    static let program = Program(
        "redlock-sim", summary: "runs the lock's own code against simulated and real faults", version: version,
        notes: """
            Exit code of a run: 0 within the guarantee, 2 outside the guarantee,
            1 safety bug, 3 liveness bug, 64 wrong usage.
            """,
        subcommands: [
            RunCommand.subcommand, ExperimentCommand.subcommand, ShrinkCommand.subcommand, RunCommand.faults,
            LiveCommand.subcommand, CheckCommand.subcommand,
        ],
        unlisted: [
            SweepCommand.sweep, MutantCommand.subcommand,
            ExploreCommand.subcommand, SweepCommand.determinism, CoverageCommand.subcommand, CostCommand.subcommand,
            CurvesCommand.subcommand,
        ],
        check: { try $0.checkOutputs() })

    static func jobs(_ arguments: Arguments) throws(UsageError) -> Int {
        try arguments.number("jobs", 1...1_024, otherwise: Parallel.cores)
    }

    /// For a mutant that is a patch, the command goes on in a simulator that has the patches.
    static func mutant(_ name: String) throws -> Mutant {
        guard let mutant = Mutant.named(name) else {
            throw UsageError("unknown mutant '\(name)'; see `redlock-sim mutants --list`")
        }
        if mutant.isPatch { try LibraryCopy.requirePatches() }
        return mutant
    }
}

/// Options that several subcommands take.
extension Option {
    static let jobs = Option(
        "jobs", value: .text("J"), help: "number of threads (one per core: \(Parallel.cores))")
    static let mutant = Option(
        "mutant", value: .text("NAME"), help: "break this rule; `mutants --list` names the rules")
    /// Without this, `--client` would be read as an abbreviation of `--clients`.
    static let noClient = Option.missing(
        "client", replacement: "use `live` or `check` to run an adapter, or --clients for the number of clients")
    static let timeLimit = Option("time-limit", value: .text("TIME"), help: "stop after this time: 60s, 2m")
    static let stretch = Option(
        "stretch", value: .text("S"),
        help: "slow the built-in scenarios down by this factor (\(FaultSchedule.usualStretch))")
    static let tls = Option("tls", help: "connect the clients over TLS")
    static let saveFolder = Option("save", value: .outputFolder("FOLDER"), help: "save the schedules of failures")
    static let saveFile = Option(
        "save", value: .output("FILE"), help: "save the run as a FILE, with its random faults written out")
    static let trace = Option("trace", value: .output("FILE"), help: "write every step as a line of JSON")
    static let html = Option("html", value: .output("FILE"), help: "write the timeline as a web page")
    static let json = Option("json", value: .output("FILE"), help: "write the result as JSON")
}

extension Console {
    static func say(_ lines: [String]) {
        for line in lines { say(line) }
    }
    /// Red for a violation, green for a run that held. An inconclusive run is neutral: it is no evidence against the
    /// library.
    static func styled(_ text: String, verdict: Verdict) -> String {
        switch verdict {
        case .held: styled(text, style: .good)
        case .inconclusive: styled(text, style: .strong)
        case .violated: styled(text, style: .bad)
        }
    }
}
