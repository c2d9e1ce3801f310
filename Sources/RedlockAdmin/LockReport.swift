package import RedlockCore

// This file is for diagnostics and operator commands only. No lock request depends on it.

/// The state and the holders of a lock, derived from each node's report on the key.
package struct LockReport: Hashable, Sendable {
    /// The state of the lock. While the node list changes, a quorum of either list is enough for `held`, because the
    /// holder may be configured with only that list.
    package private(set) var state: LockStatus.State
    /// The stored value of the lock's holder. If there is no holder, this is the most common value. ``nodes`` lists the
    /// nodes that have this value.
    package private(set) var value: StoredValue?
    package private(set) var nodes = NodeSet()
    /// The value of each holder. Shared locks and semaphores can have several holders.
    package private(set) var holders: [StoredValue] = []
    /// The whole value of the key, including all readers or permit holders. If ``nodes`` disagree about the kind of
    /// lock, the most common kind wins.
    package private(set) var key: StoredValue?
    /// The announcement of the holder; nil unless the lock is held.
    package private(set) var announcement: Announcement?
    /// The maximum time that this state can last if nobody extends, releases or acquires the lock. Keys without an
    /// expiry last `forever`.
    ///
    /// - `held`: until fewer than a quorum of nodes have the key.
    /// - `split` and `reserved`: until a quorum of nodes is free.
    /// - `leftover`: until the last key with ``value`` expires.
    /// - Other states: zero.
    package private(set) var remaining = Nanoseconds.zero
    /// Whether new readers are refused because a writer is waiting.
    package private(set) var hasWaitingWriter = false
    /// The total number of holders. If there are very many, ``holders`` lists only some of them.
    package private(set) var holderCount = 0
    /// The requests at the front of the nodes' wait queues, merged into one list.
    package private(set) var waiters: [WaitQueue.Waiter] = []

    /// One client's stored values, and the nodes that have them.
    private struct Owner {
        var values: [StoredValue] = []
        var nodes = NodeSet()

        /// The most common of this owner's ``values``.
        var value: StoredValue? {
            let ownerID = values.mostCommon { $0.owner?.ownerID }?.owner?.ownerID
            return values.filter { $0.owner?.ownerID == ownerID }.mostCommon { $0 }
        }
    }

    /// Determines the lock's state and holders by comparing what the nodes store under its key.
    ///
    /// - Parameters:
    ///   - keys: Each node's report on the key; nil for a node that did not answer.
    ///   - lists: See ``Quorum/init(nodes:lists:)``.
    package init(_ keys: [KeyReport?], lists: [NodeSet] = []) {
        let quorum = Quorum(nodes: keys.count, lists: lists)
        let all = NodeSet(first: keys.count)
        let answering = all.filter { keys[$0] != nil }
        let silent = all.subtracting(answering)
        let owners = Self.owners(keys)
        let taken = owners.reduce(NodeSet()) { $0.union($1.nodes) }
        let reserving = all.filter { keys[$0]?.isReserved == true }
        // Find the holders by testing each owner for a quorum. Picking the owner with the most nodes would be wrong
        // while the node list changes: the holder may have a quorum of the old list, while another client's attempt has
        // more nodes in the new list.
        let holders = owners.filter { quorum.isMetInOneList(by: $0.nodes) }
        self.holders = holders.compactMap(\.value)
        state = .free
        selectOwner(among: holders.isEmpty ? owners : holders, keys: keys)
        let counts = keys.compactMap { $0?.holderCount }.filter { $0 > Limits.reportedHolders }
        holderCount = holders.isEmpty ? 0 : counts.max() ?? holders.count
        for waiter in keys.flatMap({ $0?.waiters ?? [] }).sorted(by: { $0.order < $1.order })
        where waiter.order != waiters.last?.order && waiters.count < Limits.reportedWaiters { waiters.append(waiter) }

        /// Returns the time until enough keys on `nodes` have expired. `isOver` decides what is enough, given the nodes
        /// that would still have a key.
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
            announcement = nodes.lazy.compactMap { keys[$0]?.announcement }.first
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

    /// Sets ``value``, ``nodes`` and ``key`` from the owner that has the largest number of nodes.
    private mutating func selectOwner(among owners: [Owner], keys: [KeyReport?]) {
        guard let most = owners.max(by: { $0.nodes.count < $1.nodes.count }) else { return }
        value = most.value
        nodes = most.nodes
        key = nodes.compactMap { keys[$0]?.value }.mostCommon(by: \.withoutSharedHolders)
    }

    private static func owners(_ keys: [KeyReport?]) -> [Owner] {
        var owners: [Owner] = []
        // Maps a stored value, without its label, to an index in `owners`.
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

    /// The value without its label (the client's name), so that all keys of one holder compare equal.
    fileprivate var identity: StoredValue {
        switch self {
        case .lock(let ownerID, _): .lock(ownerID, label: "")
        case .sharedHolders, .reserved, .other: self
        }
    }
}

extension KeyReport {
    /// Whether the lock is free, but kept for a waiter. Only Redis has a key for that.
    fileprivate var isReserved: Bool { value == .reserved || value == nil && !waiters.isEmpty }
}
