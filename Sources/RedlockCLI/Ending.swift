import CRedlockProcess
import RedlockCommandSupport
import RedlockPlatform

/// The ways in which the program ends. Each of them prints the queued output first, if somebody reads it.
enum Ending {
    @MainThread
    static func end(_ code: Int32) -> Never {
        let failure = Console.writeFailure
        if let failure {
            Console.complain("redlock: its output cannot be written: \(describeError(failure))")
        }
        Console.flush()
        MainLoop.shared.takePendingSignals()
        TerminalKey.unhandled?.endProgram()
        exit(failure == nil ? code : ExitCode.outputFailed)
    }

    /// Ends the program because of a signal. If the signal came from the terminal, the program dies of it, as any
    /// program does. Then a script that runs this program in the foreground ends too, because shells check for that.
    /// Otherwise the program ends with the exit code of the signal.
    @MainThread
    static func end(by signal: ReceivedSignal) -> Never {
        guard let key = TerminalKey.unhandled else { endWithoutHandler(by: signal) }
        Console.flush()
        key.endProgram()
    }

    /// The same before the program handles signals, so that no earlier key is known.
    static func endWithoutHandler(by signal: ReceivedSignal) -> Never {
        Console.flush()
        if signal.isKey || signal.isFromTerminal && signal.number != SIGTSTP { cprocess_die_of(signal.number) }
        exit(ExitCode.signal(signal.number))
    }
}
