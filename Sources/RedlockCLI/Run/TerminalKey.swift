import CRedlockProcess
import RedlockPlatform

/// A terminal key that sends a signal: Ctrl-C or Ctrl-\. The user expects the key to terminate everything started from
/// the terminal, including a script that runs `redlock` in a loop.
struct TerminalKey: Hashable, Sendable {
    static let signals = [SIGINT, SIGQUIT]

    /// The terminal key (Ctrl-C or Ctrl-\) that killed the child process, or was pressed while no child was running.
    ///
    /// After such a key press, this program ends by killing itself with the key's signal. If it exited normally, the
    /// calling shell would assume that the key was handled, and would continue its script.
    @MainThread private(set) static var unhandled: TerminalKey?

    let number: Int32
    /// Whether the signal reached only the child's process group, because the child was in the foreground.
    let missedThisGroup: Bool

    /// Remembers this key press, so that the program later kills itself with SIGINT or SIGQUIT instead of exiting
    /// normally. Only the first key press is remembered.
    @MainThread
    func keep() { Self.unhandled = Self.unhandled ?? self }

    func endProgram() -> Never {
        // Pass the signal on to this process group. This process survives the `kill`, because it still blocks the
        // signal.
        if missedThisGroup { kill(0, number) }
        cprocess_die_of(number)
    }
}

extension ReceivedSignal {
    /// Whether the signal was caused by Ctrl-C or Ctrl-\. Also true for a SIGINT or SIGQUIT from an outer
    /// `redlock run`, because that process may be forwarding such a key press.
    var isKey: Bool {
        TerminalKey.signals.contains(number) && (isFromTerminal || HeldLocks.inherited.hasHolder(sender))
    }
}
