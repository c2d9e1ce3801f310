/// A short queue that reuses its memory.
struct Fifo<Element: Sendable>: Sendable {
    private var elements: [Element] = []
    private var head = 0

    var count: Int { elements.count - head }
    var isEmpty: Bool { head == elements.count }
    var first: Element? { isEmpty ? nil : elements[head] }

    @inline(__always)
    func first<Part>(_ part: (Element) -> Part) -> Part? { isEmpty ? nil : part(elements[head]) }

    /// The elements, the oldest first.
    var waiting: ArraySlice<Element> { elements[head...] }

    mutating func append(_ element: Element) {
        elements.append(element)
    }

    mutating func popFirst() -> Element? {
        guard head < elements.count else { return nil }
        let element = elements[head]
        head += 1
        if head == elements.count {
            elements.removeAll(keepingCapacity: true)
            head = 0
        }
        return element
    }

    mutating func removeAll() {
        elements.removeAll(keepingCapacity: true)
        head = 0
    }

    /// Removes the newest elements until `count` are left.
    mutating func truncate(to count: Int) {
        if count < self.count { elements.removeLast(self.count - count) }
        if isEmpty { removeAll() }
    }
}
