internal import RedlockCore

/// Objects by the time at which they are due, earliest first. A change takes logarithmic time.
struct Agenda<Item: AnyObject> {
    private var queue = DeadlineQueue()
    private var items: [Item?] = []
    private var places: [ObjectIdentifier: Int] = [:]
    private var freePlaces: [Int] = []

    var count: Int { places.count }
    var nextTime: Instant? { queue.first?.deadline }

    /// Adds an item that is not in the agenda. `time` must be before `distantFuture`.
    mutating func add(_ item: Item, at time: Instant) {
        let place = freePlaces.popLast() ?? items.count
        if place == items.count { items.append(item) } else { items[place] = item }
        places[ObjectIdentifier(item)] = place
        queue.set(place, to: time)
    }

    /// Removes the item, if it is in the agenda.
    mutating func remove(_ item: Item) {
        guard let place = places.removeValue(forKey: ObjectIdentifier(item)) else { return }
        queue.set(place, to: .distantFuture)
        items[place] = nil
        freePlaces.append(place)
    }

    /// Removes and returns the earliest item; nil if none is due at this time.
    mutating func take(dueAt time: Instant) -> Item? {
        guard let first = queue.first, first.deadline <= time, let item = items[first.place] else { return nil }
        remove(item)
        return item
    }
}

extension Agenda: Sendable where Item: Sendable {}
