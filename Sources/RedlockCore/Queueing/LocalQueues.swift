/// The part of the engine that decides which request of this process may make attempts for a resource: see
/// ``LocalQueue``.
///
/// The inputs are sessions that join, leave, are granted or are refused. The output is the session whose turn it is. This
/// type maintains the queue order and the subscriptions, and never modifies a session. Its state is private to this
/// file.
struct LocalQueues: Sendable {
    enum Member: Sendable {
        /// The session is not in any local queue.
        case none
        /// The session is the only one for its resource, which is the common case. A ``LocalQueue`` is created only
        /// when a second request arrives, or when the session subscribes to notifications.
        case alone(ResourceKey)
        /// The session is in the local queue with this index, either as the head or queued behind the head.
        case contending(Int, isQueued: Bool)
    }

    private var queues = LocalQueueTable()
    /// The queue membership of each session, by session index.
    private var members: [Member] = []
    private var wants: [Want] = []
    /// The session index for each resource that has one session and no ``LocalQueue``. To save memory, the dictionary
    /// key is a 32-bit hash of the resource key. Never iterate over this dictionary: its order differs between runs.
    private var uncontended: [Int32: Int32] = [:]
    private var turns = Deque<Int>()
    /// The indices of the local queues whose head has left.
    private var vacated: [Int] = []
    private var lingering = Deque<(id: LocalQueueID, until: Instant)>()

    /// The number of resources that are tracked here, and the number of those resources that have subscriptions.
    var counts: (all: Int, listening: Int) { (queues.count + uncontended.count, queues.listeningCount) }
    var isListening: Bool { queues.listeningCount > 0 }
    var hasTurns: Bool { !turns.isEmpty }

    /// Returns the next session whose turn has come. After each change, call this method until it returns nil.
    mutating func nextTurn() -> Int? { turns.popFirst() }

    private func member(_ index: Int) -> Member { index < members.count ? members[index] : .none }

    /// Returns the index of a session's local queue, or nil if the session is in no local queue.
    private func queueIndex(of index: Int) -> Int? {
        if case .contending(let entry, _) = member(index) { entry } else { nil }
    }

    /// Returns the index of a session's local queue. Creates the queue if the session's resource has none yet.
    private mutating func makeQueue(for index: Int) -> Int? {
        guard case .alone(let key) = member(index) else { return queueIndex(of: index) }
        uncontended[key.shortDigest] = nil
        let entry = queues.add(LocalQueue(key: key, head: index))
        members[index] = .contending(entry, isQueued: false)
        return entry
    }
}

// MARK: - The queue in this process

extension LocalQueues {
    /// Adds a session to the local queue of its resource. Returns the number of sessions ahead, or nil if the session
    /// may make an attempt immediately.
    mutating func join(_ index: Int, key: ResourceKey, wanting want: Want) -> Int? {
        while members.count <= index {
            members.append(.none)
            wants.append(.whole)
        }
        wants[index] = want
        guard case .none = members[index] else { preconditionFailure("the request has already joined") }
        precondition(vacated.isEmpty, "the previous input was not fully processed")
        // If the resource has just one other session, its local queue may not exist yet, so create the queue. After a
        // digest collision, this creates a queue for an unrelated resource, which is harmless.
        if let other = uncontended[key.shortDigest].map(Int.init) { _ = makeQueue(for: other) }
        guard let entry = queues.index(of: key) else {
            members[index] = .alone(key)
            uncontended[key.shortDigest] = Int32(index)
            turns.append(index)
            return nil
        }
        guard queues[entry].head != nil else {
            queues[entry].head = index
            queues[entry].lingersUntil = .distantFuture
            members[index] = .contending(entry, isQueued: false)
            turns.append(index)
            return nil
        }
        queues[entry].enqueue(index)
        members[index] = .contending(entry, isQueued: true)
        admitCompanions(entry)
        return isCompanion(index) ? nil : queues[entry].waiters.count
    }

    /// Returns the session that is acquiring or holding the resource for this process, or nil if there is none.
    func head(of key: ResourceKey) -> Int? {
        if let index = uncontended[key.shortDigest], case .alone(key) = members[Int(index)] { return Int(index) }
        return queues.index(of: key).flatMap { queues[$0].head }
    }

    /// Returns the head of a session's local queue, which may be the session itself. Returns nil if the session is in
    /// no local queue.
    func head(for index: Int) -> Int? { queueIndex(of: index).flatMap { queues[$0].head } }

    /// Whether the session is in a local queue and is not its head. True even while the session makes an attempt (see
    /// ``Companions``).
    func isQueued(_ index: Int) -> Bool {
        if case .contending(_, isQueued: true) = member(index) { true } else { false }
    }

    /// Whether the session is making an attempt in parallel with the head of its local queue.
    func isCompanion(_ index: Int) -> Bool {
        queueIndex(of: index).map { queues[$0].companions.asking.contains(index) } == true
    }

    private mutating func admitCompanions(_ entry: Int) {
        guard let head = queues[entry].head else { return }
        while let next = queues[entry].companions.candidate, wants[next] == wants[head],
            queues[entry].companions.haveRoom(for: wants[head])
        {
            queues[entry].companions.candidate = queues[entry].waiters.next(after: next)
            if queues[entry].companions.add(next) { turns.append(next) }
        }
    }

    /// Lets a request whose deadline has passed make a last attempt out of turn. Returns false if the attempts in
    /// progress could leave no room for another holder.
    mutating func admitLastAttempt(of index: Int) -> Bool {
        guard let entry = queueIndex(of: index), queues[entry].companions.canAllBeGranted(with: wants[index])
        else { return false }
        if queues[entry].companions.add(index) { turns.append(index) }
        return true
    }

    /// Removes a session from its local queue. Called when the session no longer needs the lock, has lost the lock, or
    /// has become a shared holder.
    mutating func leave(_ index: Int) {
        switch member(index) {
        case .none: return
        case .alone(let key): uncontended[key.shortDigest] = nil
        case .contending(let entry, isQueued: true): queues[entry].dequeue(index)
        case .contending(let entry, isQueued: false):
            queues[entry].head = nil
            vacated.append(entry)
        }
        members[index] = .none
    }

    /// Takes one local queue whose head has left, and promotes its next session, if any, to head. Returns false when
    /// all such queues have been handled.
    mutating func advance(effects: inout Effects) -> Bool {
        guard let entry = vacated.popLast() else { return false }
        guard let next = queues[entry].waiters.first else {
            retire(entry, effects: &effects)
            return true
        }
        if !isCompanion(next) { turns.append(next) }
        queues[entry].dequeue(next)
        queues[entry].head = next
        members[next] = .contending(entry, isQueued: false)
        admitCompanions(entry)
        return true
    }

    mutating func recordGrant(_ index: Int) {
        guard let entry = queueIndex(of: index) else { return }
        queues[entry].companions.recordGrant(toHead: !isQueued(index))
        guard !isQueued(index) else { return }
        queues[entry].latestRefusal = nil
        admitCompanions(entry)
    }

    mutating func recordSplit(_ index: Int) {
        if let entry = queueIndex(of: index), !isCompanion(index) { queues[entry].latestRefusal = nil }
    }

    /// Caches a refusal for the other requests in the local queue. Returns true if the refused session made its attempt
    /// in parallel with the queue's head (``Companions``), and must wait for its turn again.
    mutating func recordRefusal(_ index: Int, refusal: Refusal, askedAt: Instant) -> Bool {
        guard let entry = queueIndex(of: index) else { return false }
        queues[entry].latestRefusal = SharedRefusal(refusal, of: wants[index], askedAt: askedAt)
        queues[entry].companions.recordRefusal(refusal.reason)
        queues[entry].companions.candidate = queues[entry].waiters.first
        return queues[entry].companions.remove(index)
    }

    func latestRefusal(for index: Int) -> SharedRefusal? {
        queueIndex(of: index).flatMap { queues[$0].latestRefusal }
    }

    /// Whether a request in this session's local queue has passed its deadline; see ``LocalQueue/hasOverdue``.
    subscript(hasOverdueWith index: Int) -> Bool {
        get { queueIndex(of: index).map { queues[$0].hasOverdue } ?? false }
        set { if let entry = queueIndex(of: index) { queues[entry].hasOverdue = newValue } }
    }

    /// Returns the sessions behind the head in this session's local queue, oldest first.
    func waiters(with index: Int) -> [Int] { queueIndex(of: index).map { Array(queues[$0].waiters.all) } ?? [] }
}

// MARK: - Subscriptions

extension LocalQueues {
    func isListening(for index: Int) -> Bool {
        queueIndex(of: index).map { queues[$0].subscribed != nil } ?? false
    }

    /// Whether the process is subscribed to the session's resource, or can still subscribe without exceeding
    /// ``Limits/watchedResources``.
    func canListen(for index: Int) -> Bool {
        queues.listeningCount < Limits.watchedResources || isListening(for: index)
    }

    /// Subscribes to the channels of a session's resource. The subscriptions last until the local queue has been empty
    /// for a while.
    mutating func listen(for index: Int, effects: inout Effects) {
        guard !isListening(for: index), canListen(for: index), let entry = makeQueue(for: index) else { return }
        queues.beginListening(entry)
        for node in effects.nodes.all { subscribe(entry, on: node, effects: &effects) }
    }

    mutating func subscribeAll(on node: Int, effects: inout Effects) {
        for index in queues.listening where queues[index].subscribed?.contains(node) == false {
            subscribe(index, on: node, effects: &effects)
        }
    }

    private mutating func subscribe(_ index: Int, on node: Int, effects: inout Effects) {
        if effects.nodes.subscribe(
            to: queues[index].key, on: node, for: .waiters(queues.id(of: index)), into: &effects.batch)
        {
            queues[index].subscribed?.insert(node)
        }
    }

    mutating func forgetSubscriptions(on node: Int) {
        for index in queues.listening { queues[index].subscribed?.remove(node) }
    }

    mutating func forgetSubscription(of id: LocalQueueID, on node: Int) {
        if let index = queues.index(of: id) { queues[index].subscribed?.remove(node) }
    }

    var listeningHeads: [Int] { queues.listening.compactMap { queues[$0].head } }

    /// Returns the heads of the local queues that listen for notifications about this resource.
    func heads(listeningTo name: ResourceKey) -> [Int] {
        queues.listeners(to: name).compactMap { queues[$0].head }
    }

    func head(of id: LocalQueueID) -> Int? { queues.index(of: id).flatMap { queues[$0].head } }

    var deadline: Instant { lingering.first?.until ?? .distantFuture }

    mutating func handleTimer(effects: inout Effects) {
        while let (id, until) = lingering.first, until <= effects.now {
            _ = lingering.popFirst()
            if let index = queues.index(of: id), queues[index].lingersUntil == until {
                remove(index, effects: &effects)
            }
        }
    }

    /// Removes an empty local queue. A queue with subscriptions is kept for a while first, because a worker often
    /// requests the same lock again immediately.
    private mutating func retire(_ index: Int, effects: inout Effects) {
        guard queues[index].subscribed != nil else { return remove(index, effects: &effects) }
        let end = effects.now + Limits.localQueueLinger
        queues[index].linger(until: end)
        lingering.append((queues.id(of: index), end))
    }

    private mutating func remove(_ index: Int, effects: inout Effects) {
        let key = queues[index].key
        let subscribed = queues[index].subscribed
        queues.remove(index)
        guard let subscribed else { return }
        let names = key.names.filter { queues.listeners(to: $0).isEmpty }
        effects.nodes.unsubscribe(from: names, on: subscribed, isLast: !isListening, into: &effects.batch)
    }
}

// MARK: - Invariant checks

extension LocalQueues {
    /// Whether the session is in a local queue, or is recorded as the only session for its resource.
    func contains(_ index: Int) -> Bool {
        switch member(index) {
        case .none: false
        case .alone(let key): head(of: key) == index
        case .contending(let entry, isQueued: true): queues[entry].waiters.contains(index)
        case .contending(let entry, isQueued: false): queues[entry].head == index
        }
    }

    var census: Census {
        var census = queues.census
        census.contenders += uncontended.count
        return census
    }
}
