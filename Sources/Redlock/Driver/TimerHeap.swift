internal import RedlockCore

/// A priority queue of objects, ordered by due time, earliest first. Adding and removing take logarithmic time.
struct TimerHeap<Item: AnyObject> {
    private var queue = DeadlineQueue()
    private var items: [Item?] = []
    private var entries: [ObjectIdentifier: Int] = [:]
    private var freeIndices: [Int] = []

    var count: Int { entries.count }
    var nextTime: Instant? { queue.first?.deadline }

    /// Adds an item, which must not be in the heap already. `time` must be before `distantFuture`.
    mutating func add(_ item: Item, at time: Instant) {
        let index = freeIndices.popLast() ?? items.count
        if index == items.count { items.append(item) } else { items[index] = item }
        entries[ObjectIdentifier(item)] = index
        queue.set(index, to: time)
    }

    /// Removes the item, if it is in the heap.
    mutating func remove(_ item: Item) {
        guard let index = entries.removeValue(forKey: ObjectIdentifier(item)) else { return }
        queue.set(index, to: .distantFuture)
        items[index] = nil
        freeIndices.append(index)
    }

    /// Removes and returns the earliest item if it is due by `time`; otherwise returns nil.
    mutating func take(dueAt time: Instant) -> Item? {
        guard let first = queue.first, first.deadline <= time, let item = items[first.index] else { return nil }
        remove(item)
        return item
    }
}

extension TimerHeap: Sendable where Item: Sendable {}
