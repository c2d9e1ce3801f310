/// The local queues of this process, by resource key and by index.
struct LocalQueueTable: Sendable {
    private static let unused = (queue: LocalQueue(key: ResourceKey(bytes: [])), generation: UInt64(0))

    /// The queues by index. The generation detects a stale ID after an index has been reused.
    private var entries: [(queue: LocalQueue, generation: UInt64)] = []
    private var free: [Int] = []
    private var generation: UInt64 = 0
    /// The index of each resource's queue. Never iterate over this dictionary, because its order differs between runs.
    private var indices: [ResourceKey: Int] = [:]
    /// For each resource name, the indices of the local queues that listen to its channel. Never iterate over this
    /// dictionary: its order varies.
    private var listeners: [ResourceKey: [Int]] = [:]
    private(set) var listeningCount = 0

    var count: Int { entries.count - free.count }
    /// The indices of the local queues that listen for notifications.
    var listening: [Int] { entries.indices.filter { self[$0].subscribed != nil } }

    subscript(index: Int) -> LocalQueue {
        get { entries[index].queue }
        _modify { yield &entries[index].queue }
    }

    func index(of key: ResourceKey) -> Int? { indices[key] }
    func id(of index: Int) -> LocalQueueID { LocalQueueID(index: index, generation: entries[index].generation) }

    /// Returns the index of the local queue with this ID, or nil if that queue has been removed.
    func index(of id: LocalQueueID) -> Int? { entries[id.index].generation == id.generation ? id.index : nil }

    func listeners(to name: ResourceKey) -> [Int] { listeners[name] ?? [] }

    mutating func add(_ queue: LocalQueue) -> Int {
        generation += 1
        let index = free.popLast() ?? entries.count
        let other = indices.updateValue(index, forKey: queue.key)
        precondition(other == nil, "duplicate local queue for a resource")
        if index == entries.count { entries.append(Self.unused) }
        entries[index] = (queue, generation)
        return index
    }

    mutating func beginListening(_ index: Int) {
        self[index].subscribed = NodeSet()
        listeningCount += 1
        for name in self[index].key.names { listeners[name, default: []].append(index) }
    }

    mutating func remove(_ index: Int) {
        precondition(
            self[index].head == nil && self[index].waiters.isEmpty, "cannot remove a local queue that is in use")
        if self[index].subscribed != nil {
            listeningCount -= 1
            for name in self[index].key.names {
                listeners[name]?.removeAll { $0 == index }
                if listeners[name]?.isEmpty == true { listeners[name] = nil }
            }
        }
        indices[self[index].key] = nil
        entries[index] = Self.unused
        free.append(index)
    }

    var census: Census {
        entries.map(\.queue).reduce(into: Census()) { census, queue in
            census.contenders += queue.waiters.count + (queue.head == nil ? 0 : 1)
            if queue.head == nil, !queue.waiters.isEmpty { census.queuesWithoutHead += 1 }
            census.subscribed = census.subscribed.union(queue.subscribed ?? NodeSet())
        }
    }
}
