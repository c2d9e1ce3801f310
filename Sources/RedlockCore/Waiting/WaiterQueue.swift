/// A request, as the contention for its resource sees it.
struct Waiter: Hashable, Sendable {
    let index: Int
    /// Its wait is over, but its answer is not known yet.
    var isOverdue = false
}

/// Requests in the order of their arrival. A request can leave from anywhere, in constant time.
struct WaiterQueue: Sendable {
    /// The index of a request in the queue, until it leaves.
    typealias Index = Int32

    private struct Link: Sendable {
        var waiter: Waiter
        var older: Index
        var newer: Index
    }

    private static let none: Index = -1

    private var links: [Link] = []
    private var free: [Index] = []
    private var oldest = none
    private var newest = none

    var isEmpty: Bool { oldest == Self.none }
    var count: Int { links.count - free.count }
    var first: Index? { isEmpty ? nil : oldest }

    subscript(index: Index) -> Waiter {
        get { links[Int(index)].waiter }
        set { links[Int(index)].waiter = newValue }
    }

    mutating func append(_ waiter: Waiter) -> Index {
        let link = Link(waiter: waiter, older: newest, newer: Self.none)
        let index = free.popLast() ?? Index(links.count)
        if Int(index) == links.count { links.append(link) } else { links[Int(index)] = link }
        if newest == Self.none { oldest = index } else { links[Int(newest)].newer = index }
        newest = index
        return index
    }

    mutating func remove(_ index: Index) -> Waiter {
        let link = links[Int(index)]
        precondition(
            index == (link.older == Self.none ? oldest : links[Int(link.older)].newer),
            "a request leaves the queue once")
        if link.older == Self.none { oldest = link.newer } else { links[Int(link.older)].newer = link.newer }
        if link.newer == Self.none { newest = link.older } else { links[Int(link.newer)].older = link.older }
        if isEmpty {
            // An empty queue keeps no large buffers.
            links.empty()
            free.empty()
        } else {
            free.append(index)
        }
        return link.waiter
    }

    /// Calls `body` with the index of each request, oldest first. That request may leave during the call.
    func forEach(_ body: (Index) -> Void) {
        var index = oldest
        while index != Self.none {
            let next = links[Int(index)].newer
            body(index)
            index = next
        }
    }
}
