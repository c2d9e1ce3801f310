import CRedlockProcess
import RedlockPlatform

/// Ctrl-C or Ctrl-\. The key is meant to end everything that the terminal started, such as a script in a loop.
struct TerminalKey: Hashable, Sendable {
    static let signals = [SIGINT, SIGQUIT]

    /// The key that killed the command, or came while no command ran. The program dies of it at its end, because a shell
    /// takes any exit code for a sign that the key was handled, and goes on with its script.
    @MainThread private(set) static var unhandled: TerminalKey?

    let number: Int32
    /// Whether only the command's group got the signal, because it had the terminal instead of this program's group.
    let missedThisGroup: Bool

    /// Makes the program die of the signal at its end, if it is the first key.
    @MainThread
    func keep() { Self.unhandled = Self.unhandled ?? self }

    func endProgram() -> Never {
        // This process still blocks the signal, so `kill` does not end it yet.
        if missedThisGroup { kill(0, number) }
        cprocess_die_of(number)
    }
}

extension ReceivedSignal {
    /// Whether it is a ``TerminalKey``, or may be one that an outer `redlock run` passed on.
    var isKey: Bool {
        TerminalKey.signals.contains(number) && (isFromTerminal || HeldLocks.inherited.hasHolder(sender))
    }
}
