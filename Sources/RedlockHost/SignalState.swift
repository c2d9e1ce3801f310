package import CRedlockProcess
internal import RedlockPlatform

/// The signals that a process blocks and ignores. A program saves this state before changing it, so that its children
/// can start with the state that the program itself inherited.
package struct SignalState: Sendable {
    package private(set) var blocked = sigset_t()
    package private(set) var ignored = sigset_t()
    /// The signals that are not ignored: they have the default action or a handler.
    package private(set) var defaults = sigset_t()

    /// Creates a state with three empty sets. A child that starts with it blocks no signals, and ignores those that
    /// this process ignores.
    init() {
        unsafe sigemptyset(&blocked)
        unsafe sigemptyset(&ignored)
        unsafe sigemptyset(&defaults)
    }

    /// The current state of this thread and process.
    package static var current: SignalState {
        var state = SignalState()
        unsafe cprocess_signals(&state.blocked, &state.ignored, &state.defaults)
        return state
    }

    /// Whether the signal is neither blocked nor ignored in this state.
    package func takes(_ number: Int32) -> Bool {
        var blocked = blocked
        var ignored = ignored
        return unsafe sigismember(&blocked, number) != 1 && sigismember(&ignored, number) != 1
    }
}
