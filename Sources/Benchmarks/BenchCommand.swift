import CommandSupport
import RedlockCLI

/// The program `redlock-bench`, which `redlock bench` starts. It measures the library, and bare commands for comparison.
@main
enum BenchCommand {
    static func main() {
        let subcommand = BenchLauncher.subcommand { try await run(BenchArguments($0)) }
        let program = Program("redlock", summary: subcommand.summary, version: version, notes: "", [subcommand])
        RedlockCommand.main { words in
            // The bench starts itself with this word. It is not for users.
            guard words.first != [UInt8](Contention.contenderCommand.utf8) else {
                return await Task.detached { await Contention.contenderMain() }.value
            }
            return try await program.run([[UInt8](subcommand.name.utf8)] + words)
        }
    }

    private static func run(_ command: BenchArguments) async throws -> Int32 {
        // A thread that waits for a stopped terminal cannot be cancelled.
        try Console.queue(.errors) { "redlock bench: \($0) lines were dropped" }
        // Run on the threads of the pool, because the bench measures callers on them.
        let work = Task.detached {
            try await Bench(command.options, progress: { Console.progress($0) }).run()
        }
        let outcome = await BenchLauncher.result(of: work)
        switch outcome {
        case .success(let report):
            // The progress line must be gone first.
            Console.flush()
            Console.say(command.asJSON ? report.json : report.table)
            return 0
        case .failure(let error):
            Console.complain("redlock bench: \(error)")
            return ExitCode.unavailable
        }
    }
}
