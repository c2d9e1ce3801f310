import CommandSupport
import Glibc
import HostSystem

/// `redlock bench`. The benchmarks are a program of their own, so that the installed command has no proxy and no test servers.
package enum BenchLauncher {
    private static let name = "redlock-bench"

    /// For the help. It never runs, because ``launch()`` comes first.
    static let subcommand = Subcommand(
        "bench", operands: "[options]", summary: "measures the lock, and bare commands for comparison",
        notes: """
            It runs the program \(name) from the folder of redlock.
            `make \(name)` builds it, and `make install` then installs it too.
            `redlock bench --help` lists its options.
            """,
        run: { _ in ExitCode.notFound })

    /// Replaces this process, so that the bench inherits all that it inherited.
    static func launch() -> Never {
        let path = "\(buildFolder)/\(name)"
        unsafe execv(path, CommandLine.unsafeArgv + 1)
        let number = errno
        Console.complain(
            "redlock bench: \(path): \(unsafe String(cString: strerror(number))); build and install it with `make \(name) install`"
        )
        exit(number == ENOENT ? ExitCode.notFound : ExitCode.cannotExecute)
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
