internal import RedlockPlatform

/// The callbacks and buffers that receive the events of one ``Redlock``. Any thread may add and remove them.
///
/// Observers are internal to this package, and never block. Users read ``Redlock/Events`` instead. Until somebody
/// reads the events, warnings are written to the ``WarningLog``.
final class Observers: Sendable {
    typealias Observer = @Sendable (Redlock.Event) -> Void

    /// The maximum number of events that are buffered before the first lock request. The buffered events are replayed
    /// to each observer that is added during that time.
    static let earlyEvents = 256

    private struct State {
        var observers: [Observer]
        var buffers: [EventBuffer] = []
        var log: WarningLog?
        /// The events so far, which are replayed to each new observer. Set to nil at the first lock request.
        var early: [Redlock.Event]?
        /// The running drivers. Weak references are avoided for speed: once an object has a weak reference, every
        /// retain of that object is slower.
        var drivers: [Driver] = []
        /// Whether the last driver has stopped.
        var isOver = false
    }

    private let state: Locked<State>

    init(_ observers: [Observer], log: WarningLog?) {
        let isUnobserved = observers.isEmpty
        state = Locked(
            State(
                observers: observers, log: isUnobserved ? log : nil,
                early: isUnobserved ? [] : nil))
    }

    /// Whether the engines must also report routine steps, such as attempts and votes. To save time, this is false if
    /// nobody can receive the reports.
    var wantSteps: Bool { state.withLock { !$0.observers.isEmpty || !$0.buffers.isEmpty || $0.early != nil } }

    func attach(_ driver: Driver) { state.withLock { $0.drivers.append(driver) } }

    func detach(_ driver: Driver) {
        let finished = state.withLock { state in
            state.drivers.removeAll { $0 === driver }
            state.isOver = state.drivers.isEmpty
            return state.isOver ? state.buffers : []
        }
        for buffer in finished { buffer.finish() }
    }

    func add(_ observer: @escaping Observer) {
        state.withLock { state in
            for event in state.early ?? [] { observer(event) }
            state.observers.append(observer)
        }
        announceChange()
    }

    func add(_ buffer: EventBuffer) {
        state.withLock { state in
            for event in state.early ?? [] { buffer.add(event) }
            state.buffers.append(buffer)
            if state.isOver { buffer.finish() }
        }
        announceChange()
    }

    func remove(_ buffer: EventBuffer) {
        state.withLock { $0.buffers.removeAll { $0 === buffer } }
        announceChange()
    }

    func stopWarningLog() { state.withLock { $0.log = nil } }

    func stopKeepingEarlyEvents() { state.withLock { $0.early = nil } }

    private func announceChange() {
        for driver in state.withLock({ $0.drivers }) { driver.post(.observersChanged) }
    }

    /// Passes an event on. A task that waits for events continues only after ``wakeReaders()``.
    func tell(_ event: Redlock.Event) {
        let (observers, buffers, log) = state.withLock { state in
            if state.early?.count ?? .max < Self.earlyEvents { state.early?.append(event) }
            return (state.observers, state.buffers, state.log)
        }
        for observer in observers { observer(event) }
        for buffer in buffers { buffer.add(event) }
        log?.write(event)
    }

    func wakeReaders() {
        for buffer in state.withLock({ $0.buffers }) { buffer.wakeReaders() }
    }
}
