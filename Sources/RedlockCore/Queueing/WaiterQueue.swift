/// A queue of session indices. A session can be inserted or removed at any position in constant time.
///
/// The queue is a circular doubly linked list with a sentinel, so the ends need no special case.
struct WaiterQueue: Sendable {
    /// The list element that comes before the oldest session and after the newest.
    private static let sentinel = -1

    /// The neighbors of each element. Never iterate over this dictionary, because its order differs between runs.
    private var links = [sentinel: (older: sentinel, newer: sentinel)]

    var count: Int { links.count - 1 }
    var isEmpty: Bool { count == 0 }
    var first: Int? { isEmpty ? nil : oldest }
    var last: Int? { isEmpty ? nil : newest }

    /// All session indices, oldest first.
    var all: some Sequence<Int> { sequence(first: oldest) { links[$0]?.newer }.prefix(count) }

    private var oldest: Int { links[Self.sentinel]!.newer }
    private var newest: Int { links[Self.sentinel]!.older }

    /// Returns the session that is queued directly behind `index`, or nil if `index` is the last.
    func next(after index: Int) -> Int? { index == newest ? nil : links[index]?.newer }

    func contains(_ index: Int) -> Bool { links[index] != nil }

    mutating func append(_ index: Int) { insert(index, before: nil) }

    /// Inserts a session ahead of `next`, or at the end if that is nil.
    mutating func insert(_ index: Int, before next: Int?) {
        let next = next ?? Self.sentinel
        let previous = links[next]!.older
        links[index] = (older: previous, newer: next)
        links[previous]?.newer = index
        links[next]?.older = index
    }

    mutating func remove(_ index: Int) {
        guard let link = links.removeValue(forKey: index) else {
            preconditionFailure("the request is not in the queue")
        }
        links[link.older]?.newer = link.newer
        links[link.newer]?.older = link.older
        // Free the dictionary's storage once the queue is empty.
        if isEmpty { self = WaiterQueue() }
    }
}
