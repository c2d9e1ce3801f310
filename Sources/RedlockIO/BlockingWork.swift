internal import RedlockPlatform

/// Runs work that may block on a thread of its own, and answers in a later iteration of the event loop.
///
/// Work cannot be interrupted, so it continues after its caller has given up. If the limit of threads is reached, the next caller
/// gets the result of the latest one.
package final class BlockingWork<Value> {
    private let loop: EventLoop
    private let threads: Int
    /// The numbers of the runs that have not ended, oldest first.
    private var running: [Int] = []
    private var runs = 0
    private var waiting: ((Value) -> Void)?

    package init(loop: EventLoop, threads: Int) {
        self.loop = loop
        self.threads = threads
    }

    /// A new call replaces an earlier one that was not answered.
    ///
    /// - Parameter failure: Makes the result if the system refuses a thread.
    package func run(
        _ work: @escaping @Sendable () -> Value, or failure: (String) -> Value, answer: @escaping (Value) -> Void
    ) {
        waiting = answer
        guard running.count < threads else { return }
        runs += 1
        running.append(runs)
        let number = runs
        let worker = UncheckedSendable(self)
        let finish: @Sendable (UncheckedSendable<Value>) -> Void = { [loop] result in
            loop.perform { worker.content.finish(number, value: result.content) }
        }
        do throws(ThreadError) {
            try startThread("redlock-worker") { finish(UncheckedSendable(work())) }
        } catch {
            finish(UncheckedSendable(failure(error.description)))
        }
    }

    /// Drops the answer of the work that is running.
    package func cancel() { waiting = nil }

    private func finish(_ number: Int, value: Value) {
        let isLatest = running.last == number
        running.removeAll { $0 == number }
        if isLatest { waiting.take()?(value) }
    }
}

/// Passes a value through a thread or a task, which does not use it afterwards, to the event loop.
struct UncheckedSendable<Content>: @unchecked Sendable {
    let content: Content

    init(_ content: Content) { self.content = content }
}
