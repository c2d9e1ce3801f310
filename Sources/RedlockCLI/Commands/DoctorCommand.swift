import RedlockAdmin
import RedlockCommandSupport

/// `redlock doctor`: reports the state of the nodes, the risks, and suggested fixes.
enum DoctorCommand {
    static let subcommand = Subcommand(
        "doctor", summary: "checks the nodes for problems and suggests fixes",
        options: DoctorArguments.declared,
        notes: """
            This command changes nothing on the nodes and sets no keys.
            exit: 0 healthy, 1 warnings or unknown, 69 no quorum, 64 wrong arguments
            example: redlock doctor --node redis://a --node redis://b --node redis://c
            """,
        run: { try await run(try DoctorArguments($0)) })

    @MainThread
    private static func run(_ command: DoctorArguments) async throws -> Int32 {
        let reports = try await command.examination.run()
        let diagnosis = Diagnosis(reports, command.expected, lists: command.lists)
        Console.say(command.asJSON ? diagnosis.json : diagnosis.text)
        return diagnosis.exitCode
    }
}

extension Diagnosis {
    var exitCode: Int32 {
        switch verdict {
        case .fine: 0
        case .warnings, .unknown: ExitCode.warnings
        case .noQuorum: ExitCode.unavailable
        }
    }
}
