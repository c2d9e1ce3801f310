internal import Dispatch
internal import RedlockPlatform

/// An event that happens once, and that any thread may wait for.
final class Signal: Sendable {
    private let group = DispatchGroup()

    init() { group.enter() }

    /// Signals the event. Must be called only once.
    func send() { group.leave() }

    func wait() { group.wait() }

    /// Whether the event happened within the time.
    func wait(seconds: Int) -> Bool { group.wait(timeout: .now() + .seconds(seconds)) == .success }
}

/// Runs blocking work on a new thread, because the thread pools of tasks and of Dispatch are small.
func runOnThread(_ body: @escaping @Sendable () -> Void) {
    do throws(ThreadError) {
        try startThread("live", body)
    } catch {
        preconditionFailure("\(error)")
    }
}

/// Runs `body` for all numbers below `count` on the given number of threads; returns when all are done.
package func onThreads(_ threads: Int, count: Int, _ body: @escaping @Sendable (Int) -> Void) {
    let next = Locked(0)
    let signals = (0..<min(threads, count)).map { _ in Signal() }
    for signal in signals {
        runOnThread {
            while true {
                let number = next.withLock { next in
                    defer { next += 1 }
                    return next
                }
                guard number < count else { break }
                body(number)
            }
            signal.send()
        }
    }
    for signal in signals { signal.wait() }
}
