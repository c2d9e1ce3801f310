import Redlock
import RedlockTesting
import Synchronization

/// One run of an example, whose first step of work meets a fault.
final class Trial: Sendable {
    enum Fault: CaseIterable {
        /// The step throws.
        case failure
        /// The example's task is cancelled during the step, as by a handler of SIGTERM.
        case cancellation
        /// A graceful shutdown begins during the step, as after SIGTERM in a service.
        case shutdown
    }

    struct StepFailed: Error {}

    @TaskLocal static var current: Trial?

    let clock = ManualClock()
    let nodes: InMemoryNodes
    let stepBegan = Signal()
    let shutdownSignal = Signal()
    private let fault: Fault

    init(_ fault: Fault) {
        self.fault = fault
        nodes = InMemoryNodes(3, clock: clock)
    }

    func step() async throws {
        stepBegan.send()
        guard fault != .failure else { throw StepFailed() }
        try await shutdownSignal.wait()
    }
}

/// An event that happens once.
final class Signal: Sendable {
    private let state = Mutex<(isSent: Bool, waiters: [AsyncStream<Never>.Continuation])>((false, []))

    var isSent: Bool { state.withLock { $0.isSent } }

    func send() {
        let waiters = state.withLock { state in
            state.isSent = true
            return state.waiters
        }
        for waiter in waiters { waiter.finish() }
    }

    /// Waits for the signal. Throws if the task is cancelled.
    func wait() async throws {
        let (stream, continuation) = AsyncStream<Never>.makeStream()
        state.withLock { $0.waiters.append(continuation) }
        if !isSent { for await _ in stream {} }
        try Task.checkCancellation()
    }
}
