package import CommandSupport
import HostSystem
import Platform

/// `redlock bench`. The benchmarks are a program of their own, so that the installed command has no proxy and no test servers.
package enum BenchLauncher {
    private static let path = "\(buildFolder)/redlock-bench"

    package static let cases = [
        "healthy", "refused", "hung", "two-hung", "delay", "contended", "fencing", "in-memory", "modes", "memory",
        "leases", "burst", "overload", "shards", "single",
    ]

    private static let options: [Option] =
        [
            .init("node", .text("URL"), "a node's URL; repeat for each node (REDLOCK_NODES)"),
            .init("local", "start servers here even if REDLOCK_NODES is set"),
            .init(
                "case", .choice("NAME", cases),
                "what to measure; repeatable (all)"),
            .init("tls", "also measure TLS, on servers that the bench starts"),
            .init("rounds", .text("N"), "number of rounds; the results are medians (3)"),
            .init("time", .text("TIME"), "length of each measurement (1s)"),
            .init("callers", .text("LIST"), "numbers of concurrent tasks (1,16,64,256)"),
            .init("contenders", .text("N"), "clients of one lock, in the case contended (8)"),
            .init("leases", .text("N"), "locks in the cases memory, leases and burst (100000)"),
            .init("quick", "one short round, to check that it works"),
            .init("json", "print the report as JSON"),
        ]

    /// Both programs share it, so that help, completion and the manual page need no `redlock-bench`.
    package static func subcommand(run: @escaping @Sendable (Arguments) async throws -> Int32) -> Subcommand {
        Subcommand(
            "bench", summary: "measures the lock, and bare commands for comparison",
            options: options,
            notes: """
                Without nodes, it starts five servers and stops them at the end.
                On your nodes, its keys begin with redlock-bench: and are released.
                exit: 0 done, 64 wrong arguments, 69 no nodes, 71 system error, 74 output
                  failed, 128 + n interrupted by signal n, also by Ctrl-Z
                """,
            run: run)
    }

    /// Replaces this process, so that the bench inherits all that it inherited. Returns if that fails.
    static func launch() { unsafe execv(path, CommandLine.unsafeArgv + 1) }

    static let notLaunched = subcommand { _ in
        Console.complain("redlock bench: \(path) is missing or cannot run; `make redlock-bench` builds it")
        return ExitCode.notFound
    }

    /// Waits for the work of the bench. A signal cancels it, and ends the program after its clean-up.
    @MainThread
    package static func result<Value>(of work: Task<Value, any Error>) async -> Result<Value, any Error> {
        var interruption: ReceivedSignal?
        MainLoop.shared.handleSignals { signal in
            guard signal.number != SIGCHLD, signal.number != SIGWINCH else { return }
            // A wrapper passes a key on with `kill`. That is no second request.
            guard signal.isKey || signal.number != TerminalKey.unhandled?.number else { return }
            TerminalKey.keep(signal)
            // The bench's servers end with this process, however it ends.
            guard interruption == nil else { Ending.end(by: signal) }
            interruption = signal
            // Also after Ctrl-Z, because a stop would spoil the figures.
            work.cancel()
        }
        let outcome = await work.result
        Console.endProgress()
        guard let interruption else { return outcome }
        Console.complain("redlock bench: interrupted, so there are no results")
        Ending.end(by: interruption)
    }
}
