package import RedlockCore

// What the nodes say about a lock, for people who ask who holds it. No lock request depends on it.

/// Who holds a lock, according to what its nodes say.
package struct LockReport: Hashable, Sendable {
    package enum State: Hashable, Sendable {
        /// A quorum of nodes has the same value. While the list of nodes changes, a quorum of one list is enough,
        /// because the holder may know only that one.
        case held
        /// No node that answered has the key.
        case free
        /// Some nodes have a key, and no value can have a quorum. The keys belong to a running attempt, a dead client
        /// or a lost lease. Enough nodes are free for the next client.
        case leftover
        /// The same, but too few nodes are free: nobody holds the lock, and nobody can acquire it until keys expire.
        case split
        /// Nobody holds the lock, and the nodes keep it for the head of their wait queue.
        case reserved
        /// Too few nodes answered.
        case unclear
    }

    package private(set) var state: State
    /// The holder's value, or else the one that most nodes have, and these nodes; the first of them if two have as
    /// many.
    package private(set) var value: StoredValue?
    package private(set) var nodes = NodeSet()
    /// All holders, if they are several beside each other.
    package private(set) var holders: [StoredValue] = []
    /// The whole key of one of these nodes, of the kind of lock that most of them have.
    package private(set) var key: StoredValue?
    /// How long this state can last at most if nobody extends, releases or acquires the lock: `held` until a quorum of keys is
    /// gone, `split` and `reserved` until a quorum of nodes is free, `leftover` until the last key is gone; `forever` for keys without an
    /// expiry. Zero in other states.
    package private(set) var remaining = Nanoseconds.zero
    /// Whether new readers are refused because of a writer.
    package private(set) var hasWaitingWriter = false
    /// The number of holders. With very many, ``holders`` has only some of them.
    package private(set) var holderCount = 0
    /// The first requests that wait, as any of the nodes knows them.
    package private(set) var waiters: [WaitQueue.Waiter] = []

    /// One client's keys, as each of the nodes has them.
    private struct Owner {
        var values: [StoredValue] = []
        var nodes = NodeSet()

        /// The most common label of the most common owner ID.
        var value: StoredValue? {
            let ownerID = values.mostCommon { $0.owner?.ownerID }?.owner?.ownerID
            return values.filter { $0.owner?.ownerID == ownerID }.mostCommon { $0 }
        }
    }

    /// - Parameters:
    ///   - keys: What each node says; nil for a node that did not answer.
    ///   - lists: See ``Quorum/init(nodes:lists:)``.
    package init(_ keys: [KeyReport?], lists: [NodeSet] = []) {
        let quorum = Quorum(nodes: keys.count, lists: lists)
        let all = NodeSet(first: keys.count)
        let answering = all.filter { keys[$0] != nil }
        let silent = all.subtracting(answering)
        let owners = Self.owners(keys)
        let taken = owners.reduce(NodeSet()) { $0.union($1.nodes) }
        let reserving = all.filter { keys[$0]?.value == .reserved }
        // A holder may have a quorum of the old list, and an attempt that is under way more nodes of a new one.
        let holders = owners.filter { quorum.isMetInOneList(by: $0.nodes) }
        self.holders = holders.compactMap(\.value)
        state = .free
        selectOwner(among: holders.isEmpty ? owners : holders, keys: keys)
        let counts = keys.compactMap { $0?.holderCount }.filter { $0 > Limits.reportedHolders }
        holderCount = holders.isEmpty ? 0 : counts.max() ?? holders.count
        for waiter in keys.flatMap({ $0?.waiters ?? [] }).sorted(by: { $0.order < $1.order })
        where waiter.order != waiters.last?.order && waiters.count < Limits.reportedWaiters { waiters.append(waiter) }

        /// How long it takes until the nodes that still have their key meet the condition.
        func time(until isOver: (NodeSet) -> Bool, of nodes: NodeSet) -> Nanoseconds {
            func left(_ node: Int) -> Nanoseconds { keys[node]?.remaining ?? .forever }
            return nodes.map(left).sorted().first { time in isOver(nodes.filter { left($0) > time }) } ?? .forever
        }
        func leavesQuorum(_ nodes: NodeSet) -> Bool { quorum.isMet(by: answering.subtracting(nodes)) }

        if case .sharedHolders(.share, _) = key {
            let writers = all.filter { keys[$0]?.waiters.contains { $0.want != .share } == true }
            hasWaitingWriter = !writers.isEmpty && !leavesQuorum(writers)
        }
        if !holders.isEmpty {
            state = .held
            remaining = time(until: { !quorum.isMetInOneList(by: $0) }, of: nodes)
        } else if !quorum.isMet(by: answering)
            || owners.contains(where: { quorum.isMetInOneList(by: $0.nodes.union(silent)) })
        {
            state = .unclear
        } else if leavesQuorum(taken), !leavesQuorum(taken.union(reserving)) {
            state = .reserved
            remaining = time(until: leavesQuorum, of: taken.union(reserving))
        } else if !leavesQuorum(taken) {
            state = .split
            remaining = time(until: leavesQuorum, of: taken)
        } else if !taken.isEmpty {
            state = .leftover
            remaining = time(until: \.isEmpty, of: nodes)
        }
    }

    /// Sets ``value``, ``nodes`` and ``key`` from the owner with keys on most nodes.
    private mutating func selectOwner(among owners: [Owner], keys: [KeyReport?]) {
        guard let most = owners.max(by: { $0.nodes.count < $1.nodes.count }) else { return }
        value = most.value
        nodes = most.nodes
        key = nodes.compactMap { keys[$0]?.value }.mostCommon(by: \.withoutSharedHolders)
    }

    private static func owners(_ keys: [KeyReport?]) -> [Owner] {
        var owners: [Owner] = []
        // For look-up only.
        var entries: [StoredValue: Int] = [:]
        for (node, key) in keys.enumerated() {
            for value in key?.value?.holders ?? [] {
                let index = entries[value.identity] ?? owners.count
                entries[value.identity] = index
                if index == owners.count { owners.append(Owner()) }
                guard !owners[index].nodes.contains(node) else { continue }
                owners[index].values.append(value)
                owners[index].nodes.insert(node)
            }
        }
        return owners
    }
}

extension StoredValue {
    fileprivate var withoutSharedHolders: StoredValue {
        if case .sharedHolders(let want, _) = self { .sharedHolders(want, []) } else { self }
    }

    /// The same for all keys of one holder, whatever their labels.
    fileprivate var identity: StoredValue {
        switch self {
        case .lock(let ownerID, _): .lock(ownerID, label: "")
        case .sharedHolders, .reserved, .other: self
        }
    }
}
