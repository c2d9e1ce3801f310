import CommandSupport
import Glibc
import PosixLock
import RedlockBench

/// `redlock bench`: measures the library, and bare commands for comparison.
enum BenchCommand {
    static let subcommand = Subcommand(
        "bench", summary: "measures the lock, and bare commands for comparison",
        options: BenchArguments.declared,
        notes: """
            Without nodes, it starts five servers and stops them at the end.
            On your nodes, its keys begin with redlock-bench: and are released.
            Results and method: docs/performance.md
            exit: 0 done, 64 wrong arguments, 69 no nodes, 71 system error, 74 output
              failed, 128 + n interrupted by signal n, also by Ctrl-Z
            """,
        run: { try await run(BenchArguments($0)) })

    private static func run(_ command: BenchArguments) async throws -> Int32 {
        // A thread that waits for a stopped terminal cannot be cancelled.
        try Console.queue(.errors) { "redlock bench: \($0) lines were dropped" }
        let interruption = Locked<ReceivedSignal?>(nil)
        // Run on the threads of the pool, because the bench measures callers on them.
        let work = Task.detached {
            try await Bench(command.options, progress: { Console.progress($0) }).run()
        }
        MainLoop.shared.handleSignals { signal in
            guard signal.number != SIGCHLD, signal.number != SIGWINCH else { return }
            // A wrapper passes a key on with `kill`. That is no second request.
            guard signal.isKey || signal.number != TerminalKey.unhandled?.number else { return }
            TerminalKey.keep(signal)
            let isFirst = interruption.withLock { interruption in
                defer { interruption = signal }
                return interruption == nil
            }
            // The bench's servers end with this process, however it ends.
            guard isFirst else { Ending.end(by: signal) }
            // Also after Ctrl-Z, because a stop would spoil the figures.
            work.cancel()
        }
        let outcome = await work.result
        Console.endProgress()
        if let signal = interruption.withLock({ $0 }) {
            Console.complain("redlock bench: interrupted, so there are no results")
            Ending.end(by: signal)
        }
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
