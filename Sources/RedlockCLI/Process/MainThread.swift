import CRedlockProcess
import RedlockCommandSupport
import RedlockPlatform

/// The global actor of the command's main thread.
///
/// The main thread takes the signals of the process, keeps time, and does the work of `redlock run`. So this work
/// needs no thread of a pool: if the system refuses threads, Dispatch would ask for one again and again, without end.
/// The main thread also starts the command, because the kernel sends a child its death signal when the *thread* that
/// started it ends.
@globalActor
package actor MainThread {
    package static let shared = MainThread()

    package nonisolated var unownedExecutor: UnownedSerialExecutor { unsafe MainLoop.shared.asUnownedSerialExecutor() }

    /// Starts a task on the main thread. All of it runs there, including functions without isolation.
    @discardableResult
    static func start<Value: Sendable>(
        _ body: @escaping @MainThread @Sendable () async throws -> Value
    ) -> Task<Value, any Error> {
        Task(executorPreference: MainLoop.shared) { try await body() }
    }

    /// Returns at this time or a little later, even if the task is cancelled.
    @MainThread
    static func sleep(until time: ContinuousClock.Instant) async {
        await withCheckedContinuation { MainLoop.shared.wake($0, at: time) }
    }
}

/// A signal that the process received.
struct ReceivedSignal: Sendable {
    let number: Int32
    /// Whether the kernel sent the signal, usually because of a terminal key. The other programs of this group
    /// received it too.
    let isFromTerminal: Bool
    let sender: pid_t
}

/// The loop of the main thread: signals, time, and the jobs of ``MainThread``.
///
/// All threads block the signals, except during a write that is not queued. Other threads wake the loop by a SIGCHLD
/// to this thread. After each signal the loop checks everything.
final class MainLoop: SerialExecutor, TaskExecutor {
    typealias SignalHandler = @MainThread @Sendable (ReceivedSignal) -> Void

    static let shared = MainLoop()

    private struct State {
        var jobs: [UnownedJob] = []
        var sleepers: [(time: ContinuousClock.Instant, continuation: CheckedContinuation<Void, Never>)] = []
        var handler: SignalHandler?
        /// The signal that was taken and not handled yet.
        var signal: ReceivedSignal?
    }

    /// The longest wait while a task sleeps. The kernel measures a wait by a clock that stops while the machine is
    /// suspended.
    private static let longestWait = Duration.seconds(1)

    private let state = Locked(State())
    private let thread = ThreadID.current

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        state.withLock { $0.jobs.append(job) }
        if !isCurrent { thread.signal(SIGCHLD) }
    }

    func checkIsolated() {
        precondition(isCurrent, "must be called on the main thread")
    }

    private var isCurrent: Bool { thread == .current }

    fileprivate func wake(_ continuation: CheckedContinuation<Void, Never>, at time: ContinuousClock.Instant) {
        state.withLock { $0.sleepers.append((time, continuation)) }
    }

    /// Calls the handler for each signal from now on. Before this, the signals end the program, as they end any
    /// other.
    func handleSignals(_ handler: @escaping SignalHandler) {
        state.withLock { $0.handler = handler }
    }

    /// Handles the pending signals. Call it before a decision that depends on whether there was one.
    @MainThread
    func takePendingSignals() {
        guard let handler = state.withLock({ $0.handler }) else { return dispatchPendingSignal() }
        deliver(to: handler)
        while let signal = nextSignal(of: RedlockCommand.start.ending, until: .now) { handler(signal) }
    }

    /// Gives a pending signal its default effect, while there is no handler.
    private func dispatchPendingSignal() {
        if let signal = nextSignal(of: RedlockCommand.start.ending, until: .now) { dispatch(signal) }
    }

    /// Serves the loop for the life of the process. Call it on the main thread.
    ///
    /// An asynchronous `main` would hand the main thread over to Dispatch, which parks it with no signal blocked.
    ///
    /// - Parameter signals: The signals to wait for, SIGCHLD included. All threads block them.
    func run(waitingFor signals: sigset_t) -> Never {
        checkIsolated()
        while true {
            runJobs()
            let next = wakeSleepers()
            // What the sleepers do next is a job.
            if state.withLock({ !$0.jobs.isEmpty }) { continue }
            if let signal = nextSignal(of: signals, until: next) { dispatch(signal) }
        }
    }

    private func runJobs() {
        let jobs = state.withLock { state in
            defer { state.jobs = [] }
            return state.jobs
        }
        for job in jobs {
            unsafe job.runSynchronously(
                isolatedTo: asUnownedSerialExecutor(), taskExecutor: asUnownedTaskExecutor())
        }
    }

    /// Wakes the sleepers that are due.
    ///
    /// - Returns: The time at which the next sleeper is due; nil if none sleeps.
    private func wakeSleepers() -> ContinuousClock.Instant? {
        let now = ContinuousClock.now
        let (awake, next) = state.withLock { state in
            let awake = state.sleepers.filter { $0.time <= now }
            state.sleepers.removeAll { $0.time <= now }
            return (awake.map(\.continuation), state.sleepers.map(\.time).min())
        }
        for continuation in awake { continuation.resume() }
        return next
    }

    /// The next signal; nil if the time comes first.
    private func nextSignal(of signals: sigset_t, until time: ContinuousClock.Instant?) -> ReceivedSignal? {
        var signals = signals
        var info = unsafe siginfo_t()
        var number: Int32 = -1
        if let time {
            let wait = min(max(time - ContinuousClock.now, .zero), Self.longestWait)
            // Round up, or the loop would wait once more for the rest. Zero stays zero: any other limit makes the thread sleep.
            var limit = cprocess_timespec(Int((wait / .nanoseconds(1)).rounded(.up)))
            number = unsafe cprocess_take_signal(&signals, &info, &limit)
        } else {
            number = unsafe cprocess_take_signal(&signals, &info, nil)
        }
        guard number > 0 else { return nil }
        return unsafe ReceivedSignal(
            number: number, isFromTerminal: cprocess_is_from_kernel(&info) != 0, sender: cprocess_child(&info))
    }

    @MainThread
    private func deliver(to handler: SignalHandler) {
        if let signal = state.withLock({ $0.signal.take() }) { handler(signal) }
    }

    private func dispatch(_ signal: ReceivedSignal) {
        if let handler = state.withLock({ $0.handler }) {
            state.withLock { $0.signal = signal }
            MainThread.start { self.deliver(to: handler) }
        } else if signal.number == SIGTSTP {
            _ = ProcessStart.stop(withGroup: false)
        } else if signal.number != SIGCHLD, signal.number != SIGWINCH {
            Ending.die(of: signal.number)
        }
    }
}
