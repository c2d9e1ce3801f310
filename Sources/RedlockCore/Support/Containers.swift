extension Array {
    /// Removes all elements. The array keeps its storage unless the capacity exceeds `limit`.
    @inlinable
    package mutating func empty(keepingUpTo limit: Int = Limits.keptElements) {
        if capacity > limit {
            self = []
        } else if !isEmpty {
            removeAll(keepingCapacity: true)
        }
    }
}

/// A first-in, first-out queue in a ring buffer, with constant cost per element.
package struct Deque<Element> {
    private var ring: [Element?] = []
    private var head = 0
    package private(set) var count = 0

    package var isEmpty: Bool { count == 0 }
    package var first: Element? { isEmpty ? nil : ring[head] }

    package init() {}

    package subscript(_ index: Int) -> Element {
        get {
            precondition(index < count, "a queue of \(count) has no element \(index)")
            return ring[position(index)]!
        }
        _modify {
            precondition(index < count, "a queue of \(count) has no element \(index)")
            yield &ring[position(index)]!
        }
    }

    /// Removes all elements and returns them, oldest first.
    mutating func removeAll() -> [Element] { (0..<count).map { _ in removeFirst() } }

    /// Removes the newest elements until at most `limit` are left.
    package mutating func truncate(to limit: Int) {
        while count > limit {
            count -= 1
            ring[position(count)] = nil
        }
    }

    package mutating func append(_ element: consuming Element) {
        if count == ring.count { grow() }
        ring[position(count)] = element
        count += 1
    }

    package mutating func popFirst() -> Element? { isEmpty ? nil : removeFirst() }

    mutating func removeFirst() -> Element {
        precondition(!isEmpty, "the queue is empty")
        let element = ring[head].take()!
        head = position(1)
        count -= 1
        if isEmpty, ring.count > Limits.keptElements { ring = [] }
        return element
    }

    private func position(_ index: Int) -> Int {
        let position = head + index
        return position < ring.count ? position : position - ring.count
    }

    private mutating func grow() {
        var grown = [Element?](repeating: nil, count: max(2 * count, 8))
        for offset in 0..<count { grown[offset] = ring[position(offset)].take() }
        ring = grown
        head = 0
    }
}

extension Deque: Sendable where Element: Sendable {}

/// A priority queue of indices, ordered by deadline, earliest first. The deadline of an index can be changed in place.
///
/// Equal deadlines are ordered by index, so that a run is deterministic.
package struct DeadlineQueue: Sendable {
    private struct Item: Sendable {
        var deadline: Instant
        var index: Int32

        func precedes(_ other: Item) -> Bool {
            (deadline, index) < (other.deadline, other.index)
        }
    }

    /// The number of children of each heap item. Four children fill one cache line, and give half as many levels as a
    /// binary heap.
    private static let children = 4

    private var heap: [Item] = []
    /// The position of each index in the heap; -1 for an index that is not in the heap.
    private var positions: [Int32] = []

    package init() {}

    package var first: (deadline: Instant, index: Int)? {
        heap.first.map { ($0.deadline, Int($0.index)) }
    }

    var count: Int { heap.count }

    func contains(_ index: Int) -> Bool { index < positions.count && positions[index] >= 0 }

    subscript(index: Int) -> Instant {
        contains(index) ? heap[Int(positions[index])].deadline : .distantFuture
    }

    /// Sets the deadline of an index; `distantFuture` removes the index.
    package mutating func set(_ index: Int, to deadline: Instant) {
        if deadline == .distantFuture {
            if contains(index) { remove(at: Int(positions[index])) }
            return
        }
        while positions.count <= index { positions.append(-1) }
        let position = Int(positions[index])
        if position < 0 {
            let item = Item(deadline: deadline, index: Int32(index))
            heap.append(item)
            siftUp(item, from: heap.count - 1)
        } else if heap[position].deadline != deadline {
            move(Item(deadline: deadline, index: Int32(index)), from: position)
        }
    }

    private mutating func remove(at position: Int) {
        positions[Int(heap[position].index)] = -1
        let last = heap.removeLast()
        if position < heap.count { move(last, from: position) }
    }

    /// Replaces the item at `position` with `item`, and restores the heap order.
    private mutating func move(_ item: Item, from position: Int) {
        if item.precedes(heap[position]) {
            siftUp(item, from: position)
        } else {
            siftDown(item, from: position)
        }
    }

    private mutating func siftUp(_ item: Item, from start: Int) {
        var position = start
        while position > 0 {
            let parent = (position - 1) / Self.children
            guard item.precedes(heap[parent]) else { break }
            put(heap[parent], at: position)
            position = parent
        }
        put(item, at: position)
    }

    private mutating func siftDown(_ item: Item, from start: Int) {
        var position = start
        while true {
            var child = Self.children * position + 1
            guard child < heap.count else { break }
            for other in child + 1..<min(child + Self.children, heap.count) where heap[other].precedes(heap[child]) {
                child = other
            }
            guard heap[child].precedes(item) else { break }
            put(heap[child], at: position)
            position = child
        }
        put(item, at: position)
    }

    private mutating func put(_ item: Item, at position: Int) {
        heap[position] = item
        positions[Int(item.index)] = Int32(position)
    }
}

extension Array {
    /// Returns the first element whose `part` has the most common value. Callers use this method to choose among the
    /// nodes' answers, so that one node cannot outvote the others.
    package func mostCommon(by part: (Element) -> some Equatable) -> Element? {
        let parts = map(part)
        return zip(self, parts.map { one in parts.count { $0 == one } }).max { $0.1 < $1.1 }?.0
    }
}
