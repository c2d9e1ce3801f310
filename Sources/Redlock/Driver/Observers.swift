internal import RedlockPlatform

/// Who gets the events of one ``Redlock``. Any thread adds and removes observers, and the event loop calls them.
///
/// Observers are code of this package, and never block. Users get ``Redlock/Events``.
final class Observers: Sendable {
    typealias Observer = @Sendable (Redlock.Event) -> Void

    /// The most events that are kept for observers that come before the first request.
    static let earlyEvents = 256

    private struct State {
        var observers: [(id: Int, observer: Observer)]
        var count: Int
        /// The events so far, until there is a request for a lock.
        var early: [Redlock.Event]?
        /// The drivers that run. A weak reference would slow down every retain of a driver.
        var drivers: [Driver] = []
        /// Called when the last driver has stopped; nil after that.
        var endings: [Int: @Sendable () -> Void]? = [:]
    }

    private let state: Locked<State>

    init(_ observers: [Observer]) {
        let numbered = observers.enumerated().map { (id: $0.offset, observer: $0.element) }
        state = Locked(State(observers: numbered, count: observers.count, early: observers.isEmpty ? [] : nil))
    }

    /// Whether the engines must make reports, which cost time.
    var areWanted: Bool { state.withLock { !$0.observers.isEmpty || $0.early != nil } }

    func attach(_ driver: Driver) { state.withLock { $0.drivers.append(driver) } }

    func detach(_ driver: Driver) {
        let endings = state.withLock { state in
            state.drivers.removeAll { $0 === driver }
            return state.drivers.isEmpty ? state.endings.take() : nil
        }
        for ending in (endings ?? [:]).values { ending() }
    }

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

    func stopKeepingEarlyEvents() { state.withLock { $0.early = nil } }

    private func announceChange() {
        for driver in state.withLock({ $0.drivers }) { driver.post(.observersChanged) }
    }

    func tell(_ event: Redlock.Event) {
        let observers = state.withLock { state in
            if state.early?.count ?? .max < Self.earlyEvents { state.early?.append(event) }
            return state.observers
        }
        for (_, observer) in observers { observer(event) }
    }
}
