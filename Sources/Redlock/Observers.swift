internal import Platform

/// The observers of one ``Redlock``, and of those that follow it when the list of nodes changes. Any thread adds and removes
/// them; events are delivered in turns of a loop.
final class Observers: Sendable {
    typealias Observer = @Sendable (Redlock.Event) -> Void

    private struct State {
        var observers: [(id: UInt64, observer: Observer)]
        var count: UInt64
        /// The drivers that run. A weak reference would slow down every retain of a driver.
        var drivers: [Driver] = []
    }

    private let state: Locked<State>

    init(_ observers: [Observer]) {
        let numbered = observers.enumerated().map { (id: UInt64($0.offset), observer: $0.element) }
        state = Locked(State(observers: numbered, count: UInt64(observers.count)))
    }

    var isEmpty: Bool { state.withLock { $0.observers.isEmpty } }

    func attach(_ driver: Driver) { state.withLock { $0.drivers.append(driver) } }
    func detach(_ driver: Driver) { state.withLock { $0.drivers.removeAll { $0 === driver } } }

    func add(_ observer: @escaping Observer) -> UInt64 {
        defer { announceChange() }
        return state.withLock { state in
            state.count += 1
            state.observers.append((state.count, observer))
            return state.count
        }
    }

    func remove(_ id: UInt64) {
        state.withLock { $0.observers.removeAll { $0.id == id } }
        announceChange()
    }

    /// An engine makes reports only while there is an observer.
    private func announceChange() {
        for driver in state.withLock({ $0.drivers }) { driver.post(.observersChanged, here: false) }
    }

    /// Not under the mutex, because an observer may add or remove observers.
    func tell(_ event: Redlock.Event) {
        for (_, observer) in state.withLock({ $0.observers }) { observer(event) }
    }
}

extension Redlock {
    /// An observer that was added to a running ``Redlock``; see ``Redlock/observe(_:)``.
    public struct Observation: Sendable {
        fileprivate let id: UInt64
        fileprivate let observers: Observers

        /// Removes the observer. An event that is being delivered on another thread may still reach it.
        public func cancel() { observers.remove(id) }
    }

    /// Adds an observer of events from now on. Observers of the ``Configuration`` come first, and get all events from the start.
    ///
    /// The rules of ``Configuration/observe(_:)`` apply. The observer stays if the returned value is dropped. Instances that
    /// ``replacingNodes(with:keeping:)`` connects share their observers, and two of them may call one at the same time.
    @discardableResult
    public func observe(_ observer: @escaping @Sendable (Event) -> Void) -> Observation {
        Observation(id: driver.observers.add(observer), observers: driver.observers)
    }
}
