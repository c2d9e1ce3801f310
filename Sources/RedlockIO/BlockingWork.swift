internal import RedlockPlatform

/// Runs blocking work on a separate thread, and delivers the result in a later iteration of the event loop.
///
/// The work cannot be interrupted, so it continues after its caller has cancelled. A caller that arrives in the
/// meantime receives the result of that work.
package final class BlockingWork<Value> {
    private let loop: EventLoop
    private var isRunning = false
    private var waiting: ((Value) -> Void)?

    package init(loop: EventLoop) {
        self.loop = loop
    }

    /// Runs `work`, and passes its result to `answer`.
    ///
    /// If the work of an earlier call is still running, `work` is skipped. The earlier work's result then goes to
    /// `answer`, and the earlier callback is discarded.
    ///
    /// - Parameter failure: Creates the result from the error message if the thread cannot be started.
    package func run(
        _ work: @escaping @Sendable () -> Value, or failure: (String) -> Value, answer: @escaping (Value) -> Void
    ) {
        waiting = answer
        guard !isRunning else { return }
        isRunning = true
        let worker = UncheckedSendable(self)
        let finish: @Sendable (UncheckedSendable<Value>) -> Void = { [loop] result in
            loop.perform { worker.content.finish(result.content) }
        }
        do throws(ThreadError) {
            try startThread("redlock-worker") { finish(UncheckedSendable(work())) }
        } catch {
            finish(UncheckedSendable(failure(error.description)))
        }
    }

    /// Discards the pending callback. The work itself keeps running.
    package func cancel() { waiting = nil }

    private func finish(_ value: Value) {
        isRunning = false
        waiting.take()?(value)
    }
}

/// Passes a non-`Sendable` value from a thread or task to the event loop. The sender must not use the value afterwards.
package struct UncheckedSendable<Content>: @unchecked Sendable {
    package let content: Content

    package init(_ content: Content) { self.content = content }
}
