import CRedlockProcess
import RedlockCommandSupport
import RedlockPlatform

/// The global actor for the program's main thread.
///
/// The main thread handles signals, runs timers, and does the work of `redlock run`. This work avoids Dispatch's thread
/// pool, because Dispatch retries forever if the system refuses to create a thread.
@globalActor
package actor MainThread {
    package static let shared = MainThread()

    package nonisolated var unownedExecutor: UnownedSerialExecutor { unsafe MainLoop.shared.asUnownedSerialExecutor() }

    /// Starts a task that runs entirely on the main thread, including its calls to nonisolated functions.
    @discardableResult
    static func start<Value: Sendable>(
        _ body: @escaping @MainThread @Sendable () async throws -> Value
    ) -> Task<Value, any Error> {
        Task(executorPreference: MainLoop.shared) { try await body() }
    }

    /// Sleeps until `time`, or slightly longer. Ignores task cancellation.
    @MainThread
    static func sleep(until time: ContinuousClock.Instant) async {
        await withCheckedContinuation { MainLoop.shared.wake($0, at: time) }
    }
}

/// A signal that the process received.
struct ReceivedSignal: Sendable {
    let number: Int32
    /// Whether the kernel sent the signal, usually because of a terminal key such as Ctrl-C. If so, the rest of this
    /// process group received the signal too.
    let isFromTerminal: Bool
    let sender: pid_t
}

/// The main thread's event loop. Handles signals and timers, and is the executor of ``MainThread``.
///
/// Each thread masks the loop's signals, except during a blocking write of output. To wake the loop, a thread sends
/// SIGCHLD to the main thread. After any signal, the loop checks for all pending work.
final class MainLoop: SerialExecutor, TaskExecutor {
    typealias SignalHandler = @MainThread @Sendable (ReceivedSignal) -> Void

    static let shared = MainLoop()

    private struct State {
        var jobs: [UnownedJob] = []
        var sleepers: [(time: ContinuousClock.Instant, continuation: CheckedContinuation<Void, Never>)] = []
        var handler: SignalHandler?
        /// A signal that has been dequeued but not yet passed to the handler.
        var signal: ReceivedSignal?
    }

    /// The maximum time that the event loop blocks while a timer is pending. The kernel's timeout does not advance
    /// while the machine is suspended, so with one long wait the timer could fire far too late.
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

    /// Installs the handler for all later signals. Until a handler is installed, signals have their default effect.
    func handleSignals(_ handler: @escaping SignalHandler) {
        state.withLock { $0.handler = handler }
    }

    /// Handles all pending signals now. Call this before a decision that depends on whether a signal has arrived.
    @MainThread
    func takePendingSignals() {
        guard let handler = state.withLock({ $0.handler }) else { return dispatchPendingSignal() }
        deliver(to: handler)
        while let signal = nextSignal(of: RedlockCommand.start.ending, until: .now) { handler(signal) }
    }

    /// If a signal is pending, applies its default action. Called only while no handler is installed.
    private func dispatchPendingSignal() {
        if let signal = nextSignal(of: RedlockCommand.start.ending, until: .now) { dispatch(signal) }
    }

    /// Runs the loop until the process exits. Must be called on the main thread.
    ///
    /// An async `main` would not work: Dispatch would take over the main thread, and unblock all signals there.
    ///
    /// - Parameter signals: The signals to wait for, including SIGCHLD. They must be blocked in all threads.
    func run(waitingFor signals: sigset_t) -> Never {
        checkIsolated()
        while true {
            runJobs()
            let next = wakeSleepers()
            // Waking a sleeping task enqueues work. Run that work before blocking again.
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

    /// Resumes the sleeping tasks whose deadline has passed.
    ///
    /// - Returns: The earliest remaining deadline; nil if no task is sleeping.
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

    /// Waits for one of `signals`, and returns it; nil if the wait times out.
    private func nextSignal(of signals: sigset_t, until time: ContinuousClock.Instant?) -> ReceivedSignal? {
        var signals = signals
        var info = unsafe siginfo_t()
        var number: Int32 = -1
        if let time {
            let wait = min(max(time - ContinuousClock.now, .zero), Self.longestWait)
            // Round the timeout up, or the loop would wake too early and have to wait again. A zero timeout stays zero,
            // and does not block.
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
        } else if !ProcessStart.notices.contains(signal.number) {
            Ending.die(of: signal.number)
        }
    }
}
