import CProcess
import CommandSupport
import Glibc

/// The ways in which the program ends. Each of them prints the queued output first, if somebody reads it.
enum Ending {
    static func end(_ code: Int32) -> Never {
        if code == 0, let failure = Console.writeFailure {
            Console.complain("redlock: its output cannot be written: \(unsafe String(cString: strerror(failure)))")
            end(ExitCode.outputFailed)
        }
        Console.flush()
        exit(code)
    }

    /// Ends the program because of a signal. If the signal came from the terminal, the program dies of it, as any
    /// program does. Then a script that runs this program in the foreground ends too, because shells check for that.
    /// Otherwise the program ends with the exit code of the signal.
    static func end(by signal: ReceivedSignal) -> Never {
        if signal.isFromTerminal { end(of: signal.number) }
        end(ExitCode.signal(signal.number))
    }

    /// Ends this process by a signal.
    static func end(of number: Int32) -> Never {
        Console.flush()
        cprocess_die_of(number)
    }
}
