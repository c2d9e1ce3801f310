import CRedlockProcess
import RedlockCommandSupport
import RedlockPlatform

/// The functions that terminate the program. Each first waits a limited time for queued output to be written.
enum Ending {
    @MainThread
    static func end(_ status: Exit) -> Never {
        let failure = Console.writeFailure
        if let failure {
            Console.complain("redlock: could not write to standard output: \(describeError(failure))")
        }
        Console.flush()
        MainLoop.shared.takePendingSignals()
        TerminalKey.unhandled?.endProgram()
        switch status {
        case .code(let code): exit(failure == nil ? code : ExitCode.outputFailed)
        case .signal(let number): cprocess_die_of(number)
        }
    }

    /// Terminates the program by a signal. Shells and systemd distinguish this from `exit(128 + signal)`.
    static func die(of signal: Int32) -> Never {
        Console.flush()
        cprocess_die_of(signal)
    }
}
