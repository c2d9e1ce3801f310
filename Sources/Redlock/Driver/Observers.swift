internal import RedlockPlatform

/// Who gets the events of one ``Redlock``. Any thread adds and removes observers, and the event loop calls them.
///
/// Observers are code of this package, and never block. Users get ``Redlock/Events``. Until the first observer is added, warnings
/// go to the ``WarningLog``.
final class Observers: Sendable {
    typealias Observer = @Sendable (Redlock.Event) -> Void

    /// The most events that are kept for observers that come before the first request.
    static let earlyEvents = 256

    private struct State {
        var observers: [(id: Int, observer: Observer)]
        var count: Int
        var log: WarningLog?
        /// The events so far, until there is a request for a lock.
        var early: [Redlock.Event]?
        /// The drivers that run. A weak reference would slow down every retain of a driver.
        var drivers: [Driver] = []
        /// Called when the last driver has stopped; nil after that.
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

    /// Whether the engines must report the ordinary steps of locks, which costs time.
    var wantSteps: Bool { state.withLock { !$0.observers.isEmpty || $0.early != nil } }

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
            state.log = nil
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
        let (observers, log) = state.withLock { state in
            if state.early?.count ?? .max < Self.earlyEvents { state.early?.append(event) }
            return (state.observers, state.log)
        }
        for (_, observer) in observers { observer(event) }
        log?.write(event)
    }
}
