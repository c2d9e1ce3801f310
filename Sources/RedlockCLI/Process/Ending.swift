import CRedlockProcess
import RedlockCommandSupport
import RedlockPlatform

/// The ways in which the program ends. Each of them prints the queued output first, if somebody reads it.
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

    /// Gives a signal its default effect. Shells and systemd tell that from exit code 128 + n.
    static func die(of signal: Int32) -> Never {
        Console.flush()
        cprocess_die_of(signal)
    }
}
