internal import RedlockPlatform

/// The clocks of the machine, or manual clocks for tests.
package enum TimeSource: Sendable {
    case machine
    case manual(ManualTime)

    /// The current monotonic time, which includes time spent in suspend. Read from ``BootClock`` or from the manual
    /// clock.
    package var nanoseconds: Int64 {
        switch self {
        case .machine: BootClock.nanoseconds
        case .manual(let time): time.nanoseconds
        }
    }

    /// Microseconds since 1970, by the wall clock.
    package var wallMicroseconds: Int64 {
        switch self {
        case .machine: WallClock.microseconds
        case .manual(let time): time.wallMicroseconds
        }
    }
}

/// A clock that moves only when a test advances it. The timers of the event loops that use this clock fire at each
/// deadline along the way.
package final class ManualTime: Sendable {
    private struct Sleeper {
        let loop: EventLoop
        var wakeAt: Int64
    }

    private struct State {
        var now: Int64 = 1_000_000_000_000
        /// The offset of the wall clock from `now`, in microseconds.
        var wallLead: Int64 = 1_700_000_000_000_000
        var sleepers: [ObjectIdentifier: Sleeper] = [:]
        var tasks: [PacedTask] = []
    }

    private let state = Locked(State())

    package init() {}

    package var nanoseconds: Int64 { state.withLock { $0.now } }
    package var wallMicroseconds: Int64 { state.withLock { $0.now / 1_000 + $0.wallLead } }

    /// Steps the wall clock forward without moving the monotonic clock, as happens when a virtual machine resumes and
    /// corrects its time.
    package func stepWallClock(byMicroseconds step: Int64) { state.withLock { $0.wallLead += step } }

    /// Advances the clock, stopping at each deadline along the way to fire the timers of the event loops. Returns when
    /// all loops have finished.
    package func advance(by nanoseconds: Int64) async {
        precondition(nanoseconds >= 0, "time cannot move backwards")
        let target = self.nanoseconds + nanoseconds
        while true {
            // Wait for each event loop to finish its iteration, so that its next deadline is known. This task may have
            // been resumed in the middle of an iteration, before the loop set that deadline.
            for loop in loops { await loop.finishIteration() }
            await waitForTasks()
            let due = takeDue(until: target)
            for loop in due.loops { await loop.fireTimer() }
            if due.isLast { return await waitForTasks() }
        }
    }

    /// Waits until no ``PacedTask`` is running, and no event loop has pending work that would resume such a task.
    private func waitForTasks() async {
        // Exclude the current task, which would otherwise wait for itself when the body of a job advances the clock.
        while case let tasks = state.withLock({ $0.tasks }).filter({ $0 !== PacedTask.current }), !tasks.isEmpty {
            let start = ContinuousClock.now
            guard !tasks.contains(where: { $0.holdsClock(since: start) }) else {
                // `Task.sleep` throws at once in a cancelled task, so yield instead to let other tasks run.
                do { try await Task.sleep(for: .microseconds(100)) } catch { await Task.yield() }
                continue
            }
            // Go through the event loops twice. A lock that is released on one loop may notify a waiter on a loop that
            // the first pass has already visited.
            for loop in loops + loops { await loop.finishIteration() }
            if !tasks.contains(where: { $0.holdsClock(since: start) }) { return }
        }
    }

    func add(_ task: PacedTask) { state.withLock { $0.tasks.append(task) } }

    func remove(_ task: PacedTask) { state.withLock { $0.tasks.removeAll { $0 === task } } }

    private var loops: [EventLoop] { state.withLock { $0.sleepers.values.map(\.loop) } }

    /// Advances the time to the earliest deadline, and returns the loops that are due. If no deadline is left before
    /// the target, advances to the target and returns all loops.
    private func takeDue(until target: Int64) -> (loops: [EventLoop], isLast: Bool) {
        state.withLock { state in
            let next = state.sleepers.values.map(\.wakeAt).min() ?? .max
            state.now = max(state.now, min(next, target))
            guard next <= target else { return (state.sleepers.values.map(\.loop), true) }
            let due = state.sleepers.values.filter { $0.wakeAt <= next }.map(\.loop)
            for loop in due { state.sleepers[ObjectIdentifier(loop)]?.wakeAt = .max }
            return (due, false)
        }
    }

    /// Called when a loop has started.
    func register(_ loop: EventLoop) {
        state.withLock { $0.sleepers[ObjectIdentifier(loop)] = Sleeper(loop: loop, wakeAt: .max) }
    }

    func wake(_ loop: EventLoop, at time: Int64) {
        state.withLock { state in
            let earlier = state.sleepers[ObjectIdentifier(loop)]?.wakeAt ?? .max
            state.sleepers[ObjectIdentifier(loop)]?.wakeAt = min(time, earlier)
        }
    }

    /// Called when a loop has stopped.
    func forget(_ loop: EventLoop) {
        let sleeper = state.withLock { $0.sleepers.removeValue(forKey: ObjectIdentifier(loop)) }
        // `sleeper` may hold the last reference to the loop. Keep it alive until here, so that the loop is not
        // deallocated while the mutex is locked.
        _ = sleeper
    }
}

extension EventLoop {
    /// Calls `onTimer` on the event loop. Returns when the loop iteration has ended or the loop has stopped.
    func fireTimer() async { await onLoop { $0.handleManualTimer() } }

    /// Waits until the current loop iteration has ended.
    func finishIteration() async { await onLoop { _ in } }

    private func onLoop(_ body: @escaping @Sendable (EventLoop) -> Void) async {
        await withCheckedContinuation { continuation in
            let end = EndOfIteration(continuation)
            perform { [self] in
                body(self)
                // `body` may have queued actions on the loop. Keep `end` alive until they have run, because
                // deallocating `end` resumes the caller.
                perform { _ = end }
            }
        }
    }

    /// Resumes a continuation when this object is deallocated. Event loop actions capture the object, so the
    /// continuation resumes once they have all run, or a stopped loop has discarded them.
    private final class EndOfIteration: Sendable {
        private let continuation: CheckedContinuation<Void, Never>

        init(_ continuation: CheckedContinuation<Void, Never>) {
            self.continuation = continuation
        }

        deinit { continuation.resume() }
    }
}
