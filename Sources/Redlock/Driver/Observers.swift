internal import RedlockPlatform

/// The callbacks that receive the events of one ``Redlock``. Any thread may add and remove observers. The event loop
/// calls them.
///
/// Observers are internal to this package, and never block. Users read ``Redlock/Events`` instead. Until somebody
/// reads the events, warnings are written to the ``WarningLog``.
final class Observers: Sendable {
    typealias Observer = @Sendable (Redlock.Event) -> Void

    /// The maximum number of events that are buffered before the first lock request. The buffered events are replayed
    /// to each observer that is added during that time.
    static let earlyEvents = 256

    private struct State {
        var observers: [(id: Int, observer: Observer)]
        var count: Int
        var log: WarningLog?
        /// The events so far, which are replayed to each new observer. Set to nil at the first lock request.
        var early: [Redlock.Event]?
        /// The running drivers. Weak references are avoided for speed: once an object has a weak reference, every
        /// retain of that object is slower.
        var drivers: [Driver] = []
        /// The callbacks to run when the last driver stops, by observer ID. Nil once that driver has stopped.
        var endings: [Int: @Sendable () -> Void]? = [:]
    }

    private let state: Locked<State>

    init(_ observers: [Observer], log: WarningLog?) {
        let numbered = observers.enumerated().map { (id: $0.offset, observer: $0.element) }
        let isUnobserved = observers.isEmpty
        state = Locked(
            State(
                observers: numbered, count: observers.count, log: isUnobserved ? log : nil,
                early: isUnobserved ? [] : nil))
    }

    /// Whether the engines must also report routine steps, such as attempts and votes. To save time, this is false if
    /// nobody can receive the reports.
    var wantSteps: Bool { state.withLock { !$0.observers.isEmpty || $0.early != nil } }

    func attach(_ driver: Driver) { state.withLock { $0.drivers.append(driver) } }

    func detach(_ driver: Driver) {
        let endings = state.withLock { state in
            state.drivers.removeAll { $0 === driver }
            return state.drivers.isEmpty ? state.endings.take() : nil
        }
        for ending in (endings ?? [:]).values { ending() }
    }

    /// Adds an observer, and returns its ID for ``remove(_:)``.
    ///
    /// - Parameter ending: Called after the last event, unless the observer was removed.
    func add(_ observer: @escaping Observer, ending: @escaping @Sendable () -> Void = {}) -> Int {
        let (id, isOver) = state.withLock { state in
            for event in state.early ?? [] { observer(event) }
            state.count += 1
            state.observers.append((state.count, observer))
            state.endings?[state.count] = ending
            return (state.count, state.endings == nil)
        }
        if isOver { ending() } else { announceChange() }
        return id
    }

    func remove(_ id: Int) {
        state.withLock { state in
            state.observers.removeAll { $0.id == id }
            state.endings?[id] = nil
        }
        announceChange()
    }

    func stopWarningLog() { state.withLock { $0.log = nil } }

    func stopKeepingEarlyEvents() { state.withLock { $0.early = nil } }

    private func announceChange() {
        for driver in state.withLock({ $0.drivers }) { driver.post(.observersChanged) }
    }

    func tell(_ event: Redlock.Event) {
        let (observers, log) = state.withLock { state in
            if state.early?.count ?? .max < Self.earlyEvents { state.early?.append(event) }
            return (state.observers, state.log)
        }
        for (_, observer) in observers { observer(event) }
        log?.write(event)
    }
}
