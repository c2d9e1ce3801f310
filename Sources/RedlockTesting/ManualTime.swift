internal import RedlockCore
package import RedlockIO
internal import RedlockPlatform

/// A clock that moves only when a test advances it. The timers of the event loops that use this clock fire at each
/// deadline along the way.
///
/// A day has more than 86,400 deadlines, and a change of threads at each would take most of a test's time. The rule:
/// *while a call of ``advance(by:)`` waits, the loop that finishes its work last moves the clock to the next deadline.*
package final class ManualTime: TimeSource {
    private struct Sleeper {
        let loop: EventLoop
        var wakeAt = Int64.max
        var isRunning = false
        /// The number of the loop's iterations since the clock last moved.
        var iterations = 0

        /// Whether the loop may still change its next deadline. A loop that other tasks keep busy holds the clock only
        /// for a few iterations.
        var holdsClock: Bool { iterations < ManualTime.iterationsPerInstant && (isRunning || loop.hasWork) }
    }

    /// A call of ``advance(by:)`` that waits for the loops.
    private struct Advance {
        let target: Int64
        /// The caller, if it is the body of a job. The clock must not wait for it.
        let task: PacedTask?
        /// Resumed with true at the target, and with false if a task holds the clock.
        let caller: CheckedContinuation<Bool, Never>
    }

    private static let iterationsPerInstant = 64

    private struct State {
        var now: Int64 = 1_000_000_000_000
        /// The offset of the wall clock from `now`, in microseconds.
        var wallLead: Int64 = 1_700_000_000_000_000
        var sleepers: [ObjectIdentifier: Sleeper] = [:]
        var tasks: [PacedTask] = []
        /// The number of running calls of ``atOneInstant(_:)``.
        var openSteps = 0
        var advances: [Advance] = []
    }

    private let state = Locked(State())

    package init() {}

    /// Creates a clock whose wall clock shows this time.
    package init(wallMicroseconds: Int64) { state.withLock { $0.wallLead = wallMicroseconds - $0.now / 1_000 } }

    package var nanoseconds: Int64 { state.withLock { $0.now } }
    package var wallMicroseconds: Int64 { state.withLock { $0.now / 1_000 + $0.wallLead } }

    /// The client must not wait for time that only the test can advance. A test may also advance the clock during an
    /// iteration of a loop, and that is no delay of this process.
    package var timing: Timing {
        var timing = Timing()
        timing.gatheringTime = .zero
        timing.lateWrite = .forever
        timing.awaitsOutboxes = false
        return timing
    }

    /// Steps the wall clock forward without moving the monotonic clock, as happens when a virtual machine resumes and
    /// corrects its time.
    package func stepWallClock(byMicroseconds step: Int64) { state.withLock { $0.wallLead += step } }

    /// Advances the clock, stopping at each deadline along the way to fire the timers of the event loops. Returns when
    /// all loops have finished.
    package func advance(by nanoseconds: Int64) async {
        precondition(nanoseconds >= 0, "time cannot move backwards")
        let target = self.nanoseconds + nanoseconds
        repeat {
            await waitForTasks()
            while state.withLock({ $0.openSteps > 0 }) { await Task.yield() }
        } while await !runLoops(until: target)
        for loop in loops { await loop.fireTimer() }
        await waitForTasks()
    }

    /// Lets the loops move the clock. Returns false if they have stopped before the target, because of a task.
    private func runLoops(until target: Int64) async -> Bool {
        await withCheckedContinuation { caller in
            state.withLock { state in
                for id in state.sleepers.keys { state.sleepers[id]?.iterations = 0 }
                state.advances.append(Advance(target: target, task: PacedTask.current, caller: caller))
                Self.step(&state)
            }
        }
    }

    /// Moves the clock to the next deadline and fires those timers, unless a loop is still working. No iteration can
    /// begin or end meanwhile, because the state is locked.
    private static func step(_ state: inout State) {
        while let advance = state.advances.last, !state.sleepers.values.contains(where: \.holdsClock) {
            let isHeldByTask = state.tasks.contains { $0 !== advance.task && $0.holdsClock(since: .now) }
            guard !isHeldByTask, state.openSteps == 0 else {
                state.advances.removeLast().caller.resume(returning: false)
                continue
            }
            // A task may have posted a message just before it was suspended.
            if !state.tasks.isEmpty, state.sleepers.values.contains(where: \.holdsClock) { return }
            let next = state.sleepers.values.reduce(Int64.max) { min($0, $1.wakeAt) }
            state.now = max(state.now, min(next, advance.target))
            guard next <= advance.target else {
                state.advances.removeLast().caller.resume(returning: true)
                continue
            }
            for (id, sleeper) in state.sleepers {
                state.sleepers[id]?.iterations = 0
                guard sleeper.wakeAt == next else { continue }
                state.sleepers[id]?.wakeAt = .max
                sleeper.loop.perform { sleeper.loop.expireTimer() }
            }
            return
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

    private var loops: [EventLoop] { state.withLock { $0.sleepers.values.map(\.loop) } }
}

// MARK: - Event loops

extension ManualTime {
    package func attach(_ loop: EventLoop) {
        state.withLock { $0.sleepers[ObjectIdentifier(loop)] = Sleeper(loop: loop) }
    }

    package func detach(_ loop: EventLoop) {
        let sleeper = state.withLock { state in
            defer { Self.step(&state) }
            return state.sleepers.removeValue(forKey: ObjectIdentifier(loop))
        }
        // `sleeper` may hold the last reference to the loop. Keep it alive until here, so that the loop is not
        // deallocated while the mutex is locked.
        _ = sleeper
    }

    package func setRunning(_ isRunning: Bool, of loop: EventLoop) {
        state.withLock { state in
            state.sleepers[ObjectIdentifier(loop)]?.isRunning = isRunning
            guard !isRunning else { return }
            state.sleepers[ObjectIdentifier(loop)]?.iterations += 1
            Self.step(&state)
        }
    }

    package func setTimer(of loop: EventLoop, at time: Int64) {
        // If the time has already passed, fire the timer now instead of waiting for the test to advance the clock.
        if time <= nanoseconds { loop.perform { loop.expireTimer() } }
        state.withLock { state in
            let earlier = state.sleepers[ObjectIdentifier(loop)]?.wakeAt ?? .max
            state.sleepers[ObjectIdentifier(loop)]?.wakeAt = min(time, earlier)
        }
    }
}

// MARK: - Tasks

extension ManualTime {
    /// Cancels the task on the event loop, so that it is already cancelled when ``advance(by:)`` returns.
    package func cancel(_ task: Task<some Sendable, some Error>) { task.cancel() }

    package func atOneInstant<Value>(_ step: () -> Value) -> Value {
        state.withLock { $0.openSteps += 1 }
        defer { state.withLock { $0.openSteps -= 1 } }
        return step()
    }

    package func suspendTask(_ suspend: ((@Sendable () -> Void)?) -> Void) {
        guard let task = PacedTask.current else { return suspend(nil) }
        suspend { task.resume() }
        task.suspend()
    }

    package func run(_ part: JobPart, isolation: isolated (any Actor)?, _ operation: () async throws -> Void)
        async throws
    {
        switch part {
        case .schedule:
            let task = PacedTask()
            state.withLock { $0.tasks.append(task) }
            defer { state.withLock { $0.tasks.removeAll { $0 === task } } }
            try await PacedTask.$current.withValue(task) {
                _ = isolation
                try await operation()
            }
        case .body:
            let task = PacedTask.current
            task?.setInUserCode(true)
            defer { task?.setInUserCode(false) }
            try await withTaskCancellationHandler {
                _ = isolation
                try await operation()
            } onCancel: {
                task?.restartTimeout()
            }
        }
    }
}

extension EventLoop {
    /// Calls `onTimer` on the event loop. Returns when the loop iteration has ended or the loop has stopped.
    fileprivate func fireTimer() async { await onLoop { $0.expireTimer() } }

    /// Waits until the current loop iteration has ended.
    fileprivate func finishIteration() async { await onLoop { _ in } }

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
