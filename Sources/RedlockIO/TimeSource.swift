internal import RedlockPlatform

/// The clocks of the machine, or manual clocks for tests.
package enum TimeSource: Sendable {
    case machine
    case manual(ManualTime)

    /// Nanoseconds of a clock that is never set and continues during suspend: ``BootClock``, or the manual clock.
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

/// A clock that moves only when a test advances it. Event loops that use it act at each deadline on the way.
package final class ManualTime: Sendable {
    private struct Sleeper {
        let loop: EventLoop
        var wakeAt: Int64
    }

    private struct State {
        var now: Int64 = 1_000_000_000_000
        /// How far the wall clock is ahead, in microseconds.
        var wallLead: Int64 = 1_700_000_000_000_000
        var sleepers: [ObjectIdentifier: Sleeper] = [:]
        var tasks: [PacedTask] = []
    }

    private let state = Locked(State())

    package init() {}

    package var nanoseconds: Int64 { state.withLock { $0.now } }
    package var wallMicroseconds: Int64 { state.withLock { $0.now / 1_000 + $0.wallLead } }

    /// Sets only the wall clock forward, as when the clock of a virtual machine is corrected after a stop.
    package func stepWallClock(byMicroseconds step: Int64) { state.withLock { $0.wallLead += step } }

    /// Advances the clock, and lets each loop act at each of its deadlines on the way. Returns when all loops have
    /// finished.
    package func advance(by nanoseconds: Int64) async {
        precondition(nanoseconds >= 0, "time cannot move backwards")
        let target = self.nanoseconds + nanoseconds
        while true {
            // A task may resume before the loop iteration that resumed it has set the next deadline. Wait for the end of that
            // loop iteration.
            for loop in loops { await loop.finishIteration() }
            await waitForTasks()
            let due = takeDue(until: target)
            for loop in due.loops { await loop.fireTimer() }
            if due.isLast { return await waitForTasks() }
        }
    }

    /// Returns when no ``PacedTask`` runs, and no loop has work that would resume one.
    private func waitForTasks() async {
        // A body may advance the clock itself.
        while case let tasks = state.withLock({ $0.tasks }).filter({ $0 !== PacedTask.current }), !tasks.isEmpty {
            let start = ContinuousClock.now
            guard !tasks.contains(where: { $0.holdsClock(since: start) }) else {
                // A task that is cancelled cannot sleep, but must still let the others run.
                do { try await Task.sleep(for: .microseconds(100)) } catch { await Task.yield() }
                continue
            }
            // Twice, because a release in one loop notifies a waiter in another.
            for loop in loops + loops { await loop.finishIteration() }
            if !tasks.contains(where: { $0.holdsClock(since: start) }) { return }
        }
    }

    func add(_ task: PacedTask) { state.withLock { $0.tasks.append(task) } }

    func remove(_ task: PacedTask) { state.withLock { $0.tasks.removeAll { $0 === task } } }

    private var loops: [EventLoop] { state.withLock { $0.sleepers.values.map(\.loop) } }

    /// Moves the time to the earliest deadline and returns its loops. If no deadline is left before the target, returns
    /// all loops.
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
        // Release what may be the last reference after the lock is unlocked.
        _ = sleeper
    }
}

extension EventLoop {
    /// Calls `onTimer` on the event loop. Returns when the loop iteration has ended or the loop has stopped.
    func fireTimer() async { await onLoop { $0.handleManualTimer() } }

    /// Returns when the current loop iteration has ended.
    func finishIteration() async { await onLoop { _ in } }

    private func onLoop(_ body: @escaping @Sendable (EventLoop) -> Void) async {
        await withCheckedContinuation { continuation in
            let end = EndOfIteration(continuation)
            perform { [self] in
                body(self)
                // Resume only after the actions that `body` has caused.
                perform { _ = end }
            }
        }
    }

    /// Resumes the continuation when the last action that refers to this object has run or was dropped by a stopped
    /// loop.
    private final class EndOfIteration: Sendable {
        private let continuation: CheckedContinuation<Void, Never>

        init(_ continuation: CheckedContinuation<Void, Never>) {
            self.continuation = continuation
        }

        deinit { continuation.resume() }
    }
}
