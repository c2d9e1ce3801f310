/// The indices of requests, in the order of their arrival. A request can leave from anywhere, in constant time.
///
/// It is a circular list with a sentinel, so its ends need no special case.
struct WaiterQueue: Sendable {
    /// Stands before the oldest request, and after the newest.
    private static let sentinel = -1

    /// For look-up only, because the order of a dictionary differs between runs.
    private var links = [sentinel: (older: sentinel, newer: sentinel)]

    var count: Int { links.count - 1 }
    var isEmpty: Bool { count == 0 }
    var first: Int? { isEmpty ? nil : oldest }

    /// Oldest first.
    var all: some Sequence<Int> { sequence(first: oldest) { links[$0]?.newer }.prefix(count) }

    private var oldest: Int { links[Self.sentinel]!.newer }
    private var newest: Int { links[Self.sentinel]!.older }

    /// The next newer request; nil after the newest.
    func next(after index: Int) -> Int? { index == newest ? nil : links[index]?.newer }

    func contains(_ index: Int) -> Bool { links[index] != nil }

    mutating func append(_ index: Int) {
        let previous = newest
        links[index] = (older: previous, newer: Self.sentinel)
        links[previous]?.newer = index
        links[Self.sentinel]?.older = index
    }

    mutating func remove(_ index: Int) {
        guard let link = links.removeValue(forKey: index) else {
            preconditionFailure("the request is not in the queue")
        }
        links[link.older]?.newer = link.newer
        links[link.newer]?.older = link.older
        // An empty queue keeps no large buffer.
        if isEmpty { self = WaiterQueue() }
    }
}
