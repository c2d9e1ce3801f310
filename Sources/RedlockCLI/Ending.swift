import CProcess
import CommandSupport
import Glibc

/// The ways in which the program ends. Each of them prints the queued output first, if somebody reads it.
enum Ending {
    /// The signal of a terminal key that no command could get. The program dies of it after it has cleaned up, because a shell
    /// takes any exit code for a sign that the key was handled, and goes on with its script.
    @MainThread static var unansweredKey: Int32?

    @MainThread
    static func end(_ code: Int32) -> Never {
        let failure = Console.writeFailure
        if let failure {
            Console.complain("redlock: its output cannot be written: \(unsafe String(cString: strerror(failure)))")
        }
        Console.flush()
        MainLoop.shared.takePendingSignals()
        if let unansweredKey { cprocess_die_of(unansweredKey) }
        exit(failure == nil ? code : ExitCode.outputFailed)
    }

    /// Ends the program because of a signal. If the signal came from the terminal, the program dies of it, as any
    /// program does. Then a script that runs this program in the foreground ends too, because shells check for that.
    /// Otherwise the program ends with the exit code of the signal.
    static func end(by signal: ReceivedSignal) -> Never {
        if signal.isFromTerminal, signal.number != SIGTSTP { end(of: signal.number) }
        Console.flush()
        exit(ExitCode.signal(signal.number))
    }

    /// Ends this process by a signal.
    static func end(of number: Int32) -> Never {
        Console.flush()
        cprocess_die_of(number)
    }
}
