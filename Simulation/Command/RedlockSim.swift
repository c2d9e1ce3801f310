import RedlockCommandSupport
internal import RedlockJSON
import RedlockLive
import RedlockSimulation

/// The command `redlock-sim`. The first argument names the subcommand.
enum RedlockSim {
    static let program = Program(
        "redlock-sim", summary: "runs the lock's own code in simulated and real failures", version: version,
        notes: """
            exit: 0 as expected, 1 safety, 2 inconclusive, 3 liveness
            """,
        [
            RunCommand.subcommand, SweepCommand.sweep, ReplayCommand.replay,
            ReplayCommand.shrink, ReplayCommand.explain, ScenarioCommand.subcommand, MutantCommand.subcommand,
            SweepCommand.determinism, ExploreCommand.subcommand,
            ExperimentCommand.subcommand, LiveCommand.subcommand,
        ])

    static func profile(_ arguments: Arguments) -> Profile {
        arguments.value("profile").flatMap { Profile(rawValue: $0) } ?? .tolerated
    }

    static func first(_ arguments: Arguments) throws(UsageError) -> UInt64 {
        UInt64(try arguments.number("first", 0...(Int.max / 2), otherwise: 0))
    }

    static func jobs(_ arguments: Arguments) throws(UsageError) -> Int {
        try arguments.number("jobs", 1...1_024, otherwise: Parallel.cores)
    }

    /// For a mutant that is a patch, the command goes on in a simulator that has the patches.
    static func mutant(_ name: String) throws -> Mutant {
        guard let mutant = Mutant.named(name) else {
            throw UsageError("there is no mutant '\(name)'; `redlock-sim mutants --list` has the names")
        }
        if mutant.isPatch { try LibraryCopy.requirePatches() }
        return mutant
    }

    static func scenario(_ name: String) throws -> Scenario {
        guard let scenario = Scenario.named(name) else {
            throw UsageError("there is no scenario '\(name)'; `redlock-sim scenario list` has the names")
        }
        return scenario
    }

    static func schedule(at path: String) throws -> Schedule {
        let bytes = try File.read(path)
        do {
            let schedule = try Schedule(json: JSON(parsing: bytes))
            _ = try schedule.mutant.map(mutant)
            return schedule
        } catch let error as JSON.ParseError {
            throw UsageError("\(path): \(error)")
        } catch let error as ScheduleError {
            throw UsageError("\(path): \(error)")
        }
    }

    static func exitCode(_ outcome: Outcome) -> ExitCode {
        switch outcome.verdict {
        case .held: .asExpected
        case .inconclusive: .inconclusive
        case .violated: outcome.worst!.oracle.isLiveness ? .liveness : .safety
        }
    }
}

/// Options that several subcommands take.
extension Option {
    static let seeds = Option("seeds", .text("N"), "number of seeds")
    static let first = Option("first", .text("N"), "the first seed (0)")
    static let jobs = Option("jobs", .text("J"), "number of threads (one for each core: \(Parallel.cores))")
    static let profile = Option(
        "profile", .choice("PROFILE", Profile.allCases.map(\.rawValue)),
        "faults: \(Profile.allCases.map(\.rawValue).joined(separator: ", ")) (tolerated)")
    static let mutant = Option("mutant", .text("NAME"), "break this rule; `mutants --list` names the rules")
    static let timeLimit = Option("time-limit", .text("TIME"), "stop after this time: 60s, 2m")
    static let stretch = Option(
        "stretch", .text("S"), "slow real runs down by this factor (\(Schedule.usualStretch))")
    static let tls = Option("tls", "connect the clients by TLS")
    static let saveFolder = Option("save", .outputFolder("FOLDER"), "save the schedules of failures")
    static let saveFile = Option("save", .output("FILE"), "save the schedule")
    static let trace = Option("trace", .output("FILE"), "write every step as a line of JSON")
    static let html = Option("html", .output("FILE"), "write the run as a web page")
    static let json = Option("json", .output("FILE"), "write the result as JSON")
}

extension Console {
    /// Red for a violation, green for a run that held. An inconclusive run is neutral: it is no evidence against the
    /// library.
    static func styled(_ text: String, _ verdict: Verdict) -> String {
        switch verdict {
        case .held: styled(text, .good)
        case .inconclusive: styled(text, .strong)
        case .violated: styled(text, .bad)
        }
    }
}
