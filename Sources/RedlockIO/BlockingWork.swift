internal import RedlockPlatform

/// Runs work that may block on a thread of its own, and answers in a later iteration of the event loop.
///
/// Work cannot be interrupted, so it continues after its caller has given up. The next caller then gets its result.
package final class BlockingWork<Value> {
    private let loop: EventLoop
    private var isRunning = false
    private var waiting: ((Value) -> Void)?

    package init(loop: EventLoop) {
        self.loop = loop
    }

    /// A new call replaces an earlier one that was not answered.
    ///
    /// - Parameter failure: Makes the result if the system refuses a thread.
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

    /// Drops the answer of the work that is running.
    package func cancel() { waiting = nil }

    private func finish(_ value: Value) {
        isRunning = false
        waiting.take()?(value)
    }
}

/// Passes a value through a thread or a task, which does not use it afterwards, to the event loop.
package struct UncheckedSendable<Content>: @unchecked Sendable {
    package let content: Content

    package init(_ content: Content) { self.content = content }
}
