import RedlockAdmin
import RedlockCommandSupport

/// `redlock doctor`: reports the state of the nodes, the risks, and what to change.
enum DoctorCommand {
    static let subcommand = Subcommand(
        "doctor", summary: "reports problems of the nodes, and what to change",
        options: DoctorArguments.declared,
        notes: """
            It changes nothing on the nodes and sets no key.
            exit: 0 fine, 1 warnings or unknown, 69 no quorum, 64 wrong arguments
            example: redlock doctor --node redis://a --node redis://b --node redis://c
            """,
        run: { try await run(try DoctorArguments($0)) })

    @MainThread
    private static func run(_ command: DoctorArguments) async throws -> Int32 {
        guard let interval = command.interval else {
            let diagnosis = try await examine(command)
            Console.say(command.asJSON ? diagnosis.json : diagnosis.text)
            return diagnosis.exitCode
        }
        try await watch(command, interval: interval)
        return 0
    }

    @MainThread
    private static func examine(_ command: DoctorArguments) async throws -> Diagnosis {
        let examination = command.examination
        return Diagnosis(try await examination.run(command.expected), command.expected, lists: examination.lists)
    }

    /// Repeats the examination until a signal ends the program or nobody can read the output.
    @MainThread
    private static func watch(_ command: DoctorArguments, interval: Duration) async throws {
        // The queue keeps the examinations going, and their times right, while the terminal is stopped.
        try Console.queue(.output) { "\(Timestamp.now) \($0) lines were dropped: the output was not read" }
        var last: Diagnosis?
        while Console.isOutputRead {
            let next = ContinuousClock.now + interval
            let diagnosis = try await examine(command)
            if command.asJSON {
                Console.say(diagnosis.json)
            } else if Console.outputIsScreen {
                Console.redraw("\(Timestamp.now)  every \(interval.argument), Ctrl-C ends\n\n" + diagnosis.text)
            } else {
                for line in diagnosis.changes(since: last) { Console.say("\(Timestamp.now) \(line)") }
            }
            last = diagnosis
            await MainThread.sleepWhileOutputIsRead(until: next)
        }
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
