internal import RedlockCore
package import RedlockIO
internal import RedlockPlatform

/// A clock that moves only when a test advances it. The timers of the event loops that use this clock fire at each
/// deadline along the way.
package final class ManualTime: TimeSource {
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
        /// The number of running calls of ``atOneInstant(_:)``.
        var openSteps = 0
    }

    private let state = Locked(State())

    package init() {}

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
        while true {
            // Wait for each event loop to finish its iteration, so that its next deadline is known. This task may have
            // been resumed in the middle of an iteration, before the loop set that deadline.
            for loop in loops { await loop.finishIteration() }
            await waitForTasks()
            while state.withLock({ $0.openSteps > 0 }) { await Task.yield() }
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
}

// MARK: - Event loops

extension ManualTime {
    package func attach(_ loop: EventLoop) {
        state.withLock { $0.sleepers[ObjectIdentifier(loop)] = Sleeper(loop: loop, wakeAt: .max) }
    }

    package func detach(_ loop: EventLoop) {
        let sleeper = state.withLock { $0.sleepers.removeValue(forKey: ObjectIdentifier(loop)) }
        // `sleeper` may hold the last reference to the loop. Keep it alive until here, so that the loop is not
        // deallocated while the mutex is locked.
        _ = sleeper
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
