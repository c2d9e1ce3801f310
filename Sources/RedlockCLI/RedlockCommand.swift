import CommandSupport
import Glibc
import RedlockBench

/// The command `redlock`.
@main
struct RedlockCommand {
    static let program = Program(
        "redlock", summary: "a lock over independent Redis nodes", version: version,
        notes: "Exit codes, environment and the lines of --json: docs/command.md.",
        [
            RunCommand.subcommand, StatusCommand.subcommand, BreakCommand.subcommand, DoctorCommand.subcommand,
            TicketCommands.acquire, TicketCommands.extend, TicketCommands.release, CarryOverCommand.subcommand,
            ForgetNumbersCommand.subcommand,
            BenchCommand.subcommand,
        ] + storeCommands)

    /// Commands for nodes of stores that this build has.
    private static var storeCommands: [Subcommand] {
        #if PostgreSQL || MySQL
        [InitCommand.subcommand]
        #else
        []
        #endif
    }

    /// The inherited state of the process. It must be used before anything else.
    static let start = ProcessStart()

    static func main() {
        let start = start
        Console.letSignalsEndWrites(start.ending)
        let words = [[UInt8]](of: CommandLine.self).dropFirst()
        MainThread.start { Ending.end(await run(Array(words))) }
        MainLoop.shared.run(waitingFor: start.awaited)
    }

    @MainThread
    private static func run(_ words: [[UInt8]]) async -> Int32 {
        // The bench starts itself with this word. It is not for users.
        if words.first == [UInt8](Contention.contenderCommand.utf8) {
            return await Task.detached { await Contention.contenderMain() }.value
        }
        do {
            return try await program.run(words)
        } catch {
            Console.complain("redlock: \(error)")
            return ExitCode.system
        }
    }
}
