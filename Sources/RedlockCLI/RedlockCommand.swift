import CRedlockProcess
import RedlockCommandSupport
import RedlockPlatform

/// The command `redlock`.
package enum RedlockCommand {
    static let program = Program(
        "redlock", summary: "distributed locks on independent nodes", version: version,
        subcommands: everyday + [
            admin.asSubcommand("admin", beside: everyday), URLHelp.subcommand, QuarantineHelp.subcommand,
        ])

    private static let everyday = [
        RunCommand.subcommand, StatusCommand.subcommand, ListCommand.subcommand, BreakCommand.subcommand,
        DoctorCommand.subcommand, InitCommand.subcommand, TicketCommands.acquire,
        TicketCommands.extend, TicketCommands.release,
    ]

    private static let admin = Program(
        "redlock admin", summary: "runs occasional maintenance tasks on the nodes", version: version,
        subcommands: [CarryOverCommand.subcommand])

    /// The state that the process inherited. It is captured on first access, so `main` must read it first.
    static let start = ProcessStart()

    /// Sets up signal handling, runs the subcommand, and exits with the subcommand's exit code.
    package static func main() -> Never {
        cprocess_forbid_core_file()
        let start = start
        Console.letSignalsEndWrites(start.ending)
        let words = [[UInt8]](of: CommandLine.self).dropFirst()
        cprocess_hide_credentials()
        MainThread.start {
            do {
                Ending.end(.code(try await program.run(Array(words))))
            } catch {
                Console.complain("redlock: \(error)")
                Ending.end(.code(ExitCode.system))
            }
        }
        MainLoop.shared.run(waitingFor: start.awaited)
    }
}
