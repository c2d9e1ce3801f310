/// The requests for several resources that the nodes have refused, by the resource that was unavailable.
///
/// Requests for `[shop, customer]` have a ``LocalQueue`` for each customer. If the heads of 1,000 such queues all waited
/// at the nodes, each would poll for `shop`. The rule: *a refused request joins the queue of the unavailable resource.
/// Only the first of that queue retries. The others sleep until they are first, or until their last attempt is due.*
///
/// The first stays while it holds the lock, and leaves if an attempt fails for another cause. So a request sleeps only
/// behind one that still finds the same resource unavailable. Requests for a single resource never wait here.
struct NameQueues: Sendable {
    /// Never iterate over these dictionaries, because their order differs between runs.
    private var queues: [ResourceKey: WaiterQueue] = [:]
    private var names: [Int: ResourceKey] = [:]
    /// The sessions that have become first because another has left.
    private var promoted = Deque<Int>()

    func first(for name: ResourceKey) -> Int? { queues[name]?.first }

    /// Adds a session to the queue of a resource. It keeps its place if it is already there, and leaves any other queue.
    mutating func join(_ index: Int, for name: ResourceKey, goesFirst: Bool) {
        guard names[index] != name else { return }
        leave(index)
        names[index] = name
        if goesFirst {
            queues[name, default: WaiterQueue()].prepend(index)
        } else {
            queues[name, default: WaiterQueue()].append(index)
        }
    }

    mutating func leave(_ index: Int) {
        guard !names.isEmpty, let name = names.removeValue(forKey: index) else { return }
        let wasFirst = first(for: name) == index
        queues[name]?.remove(index)
        guard let next = first(for: name) else { return queues[name] = nil }
        if wasFirst { promoted.append(next) }
    }

    /// Returns a session that has become first, and must be woken. After each change, call this until it returns nil.
    mutating func nextPromoted() -> Int? {
        while let index = promoted.popFirst() {
            if names[index].flatMap(first) == index { return index }
        }
        return nil
    }
}
