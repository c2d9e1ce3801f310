/// The requests for several resources that the nodes have refused, by the resource that was unavailable.
///
/// Requests for `[shop, customer]` have a ``LocalQueue`` for each customer. If the heads of 1,000 such queues all
/// waited at the nodes, each would poll for `shop`. The rule: *a refused request joins the queue of the unavailable
/// resource, in the order of arrival. Only the first ``awakeLimit`` of that queue retry. The others are ``Wait/asleep``
/// until one of those leaves.*
///
/// A request leaves when it ends, or when an attempt fails for another cause. So a request sleeps only behind others
/// that hold the resource, or last found it unavailable. Requests for a single resource never wait here.
struct NameQueues: Sendable {
    /// The number of requests that wait at the nodes for one resource. With only one, transfers between a few accounts
    /// need twice the commands, because a request that is woken often finds its other resource held.
    static let awakeLimit = 16

    private struct Queue {
        /// The first sessions, oldest first.
        var awake: [Int] = []
        var asleep = WaiterQueue()
    }

    /// Never iterate over these dictionaries, because their order differs between runs.
    private var queues: [ResourceKey: Queue] = [:]
    private var names: [Int: ResourceKey] = [:]
    private var arrivals: [Int: Instant] = [:]
    private var woken = Deque<Int>()

    /// Adds a session to the queue of a resource, and removes it from any other queue. A session that it displaces from
    /// the first places goes to sleep after its next refusal.
    mutating func join(_ index: Int, for name: ResourceKey, arrival: Instant) {
        guard names[index] != name else { return }
        leave(index)
        names[index] = name
        arrivals[index] = arrival
        var queue = queues.removeValue(forKey: name) ?? Queue()
        defer { queues[name] = queue }
        func isLater(_ other: Int) -> Bool { arrivals[other]! > arrival }
        if let position = queue.awake.firstIndex(where: isLater) {
            queue.awake.insert(index, at: position)
            if queue.awake.count > Self.awakeLimit {
                queue.asleep.insert(queue.awake.removeLast(), before: queue.asleep.first)
            }
        } else if queue.awake.count < Self.awakeLimit {
            queue.awake.append(index)
        } else {
            // A new request belongs at the end. One from another queue was awake there, so it belongs near the front.
            let isLatest = queue.asleep.last.map(isLater) != true
            queue.asleep.insert(index, before: isLatest ? nil : queue.asleep.all.first(where: isLater))
        }
    }

    func maySleep(_ index: Int) -> Bool { names[index].flatMap { queues[$0]?.asleep.contains(index) } == true }

    mutating func leave(_ index: Int) {
        guard !names.isEmpty, let name = names.removeValue(forKey: index),
            var queue = queues.removeValue(forKey: name)
        else { return }
        arrivals[index] = nil
        defer { if !queue.awake.isEmpty { queues[name] = queue } }
        guard !queue.asleep.contains(index) else { return queue.asleep.remove(index) }
        queue.awake.removeAll { $0 == index }
        guard let next = queue.asleep.first else { return }
        queue.asleep.remove(next)
        queue.awake.append(next)
        woken.append(next)
    }

    /// Returns a session that has moved up, and must be woken. After each change, call this until it returns nil.
    mutating func nextWoken() -> Int? { woken.popFirst() }
}
