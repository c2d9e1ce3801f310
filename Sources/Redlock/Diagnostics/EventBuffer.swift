internal import RedlockCore
internal import RedlockPlatform

/// The unread events of one ``Redlock/Events``, as users see them.
///
/// A lock on five nodes causes seven events. An `AsyncStream` would schedule its reader for each of them, which costs
/// about as much as the lock. Here the reader is woken once for all events of a loop iteration, and takes each event
/// without suspending.
final class EventBuffer: Sendable {
    private struct State {
        var events: ArraySlice<Redlock.Event> = []
        var incidents = Incidents()
        var droppedCount = 0
        var isFinished = false
        var readers: [CheckedContinuation<Void, Never>] = []
    }

    private let limit: Int
    private let clock: MonotonicClock
    private let state = Locked(State())

    init(limit: Int, clock: MonotonicClock) {
        self.limit = limit
        self.clock = clock
    }

    var droppedCount: Int { state.withLock { $0.droppedCount } }

    /// Adds an event, and drops the oldest if the buffer is full. Call ``wakeReaders()`` afterwards.
    func add(_ event: Redlock.Event) {
        var event = event
        state.withLock { state in
            guard !state.isFinished else { return }
            if let end = state.incidents.record(&event, at: clock.now()) { state.events.append(end) }
            if event.publish() { state.events.append(event) }
            while state.events.count > limit {
                _ = state.events.popFirst()
                state.droppedCount += 1
            }
        }
    }

    func wakeReaders() {
        for reader in state.withLock({ exchange(&$0.readers, with: []) }) { reader.resume() }
    }

    /// Ends the sequence after the events that it has now.
    func finish() {
        state.withLock { $0.isFinished = true }
        wakeReaders()
    }

    /// Returns the oldest unread event, or nil at the end of the sequence. Cancellation finishes the sequence.
    func next(isolation: isolated (any Actor)?) async -> Redlock.Event? {
        while true {
            if Task.isCancelled { finish() }
            let (event, isFinished) = state.withLock { ($0.events.popFirst(), $0.isFinished) }
            if event != nil || isFinished { return event }
            await withTaskCancellationHandler(
                operation: { await waitForChange(isolation: isolation) }, onCancel: { finish() }, isolation: isolation)
        }
    }

    private func waitForChange(isolation: isolated (any Actor)?) async {
        await withCheckedContinuation(isolation: isolation) { reader in
            state.withLock { state in
                if state.events.isEmpty, !state.isFinished { state.readers.append(reader) } else { reader.resume() }
            }
        }
    }
}
