/// The part of the engine that decides which request of this process asks the nodes for a resource: see ``LocalQueue``.
///
/// In: requests that join, leave, are granted or refused. Out: a ``Turn`` for a request. It keeps the order and the subscriptions, and
/// changes no request. Its state is private to this file.
struct LocalQueues: Sendable {
    /// What a request is to do.
    enum Turn {
        case tryNow
        case backOff(until: Instant)
    }

    enum Member: Sendable {
        /// It is in no contention.
        case none
        /// It is the only request for its resource, as most are. Its contention is made when another request comes, or it listens.
        case alone(ResourceKey)
        /// It is the head of the contention with this index, or in its queue.
        case contending(Int, isQueued: Bool)
    }

    private var queues = LocalQueueTable()
    /// By the index of the request.
    private var members: [Member] = []
    private var wants: [Want] = []
    /// The requests that are alone, by ``ResourceKey/shortDigest``, which takes less memory than the key. For look-up only, because
    /// the order of a dictionary differs between runs.
    private var uncontended: [Int32: Int32] = [:]
    private var turns = Deque<(index: Int, Turn)>()
    /// The contentions whose head has left.
    private var vacated: [Int] = []
    private var lingering = Deque<(id: LocalQueueID, until: Instant)>()

    /// The number of resources that are wanted or remembered, and of those that are listened to.
    var counts: (all: Int, listening: Int) { (queues.count + uncontended.count, queues.listeningCount) }
    var isListening: Bool { queues.listeningCount > 0 }
    var hasTurns: Bool { !turns.isEmpty }

    /// Call it after each change until it returns nil.
    mutating func nextTurn() -> (index: Int, Turn)? { turns.popFirst() }

    private func member(_ index: Int) -> Member { index < members.count ? members[index] : .none }

    /// The index of a request's contention; nil if it has none, or is alone.
    private func queueIndex(of index: Int) -> Int? {
        if case .contending(let entry, _) = member(index) { entry } else { nil }
    }

    /// Returns the index of a request's contention, which is made now if the request is alone.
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
    /// Adds a request. Returns how many requests it has to wait for; nil if it gets its turn at once.
    mutating func join(_ index: Int, key: ResourceKey, wanting want: Want, at now: Instant) -> Int? {
        while members.count <= index {
            members.append(.none)
            wants.append(.whole)
        }
        wants[index] = want
        guard case .none = members[index] else { preconditionFailure("the request has already joined") }
        precondition(vacated.isEmpty, "the previous input was not fully processed")
        // If the digests collide, the other request is for another resource. A contention does it no harm.
        if let other = uncontended[key.shortDigest].map(Int.init), let entry = makeQueue(for: other) {
            queues[entry].busySince = now
        }
        guard let entry = queues.index(of: key) else {
            members[index] = .alone(key)
            uncontended[key.shortDigest] = Int32(index)
            turns.append((index, .tryNow))
            return nil
        }
        guard queues[entry].head != nil else {
            queues[entry].head = index
            queues[entry].lingersUntil = .distantFuture
            members[index] = .contending(entry, isQueued: false)
            turns.append((index, .tryNow))
            return nil
        }
        queues[entry].enqueue(index)
        members[index] = .contending(entry, isQueued: true)
        admitCompanions(entry)
        return isCompanion(index) ? nil : queues[entry].waiters.count
    }

    /// The request of this process that asks for the resource or holds it; nil if there is none.
    func head(of key: ResourceKey) -> Int? {
        if let index = uncontended[key.shortDigest], case .alone(key) = members[Int(index)] { return Int(index) }
        return queues.index(of: key).flatMap { queues[$0].head }
    }

    /// The head of a request's contention, which may be the request itself; nil if it is alone.
    func head(for index: Int) -> Int? { queueIndex(of: index).flatMap { queues[$0].head } }

    /// Whether the request is behind a head. It may be asking the nodes as a companion.
    func isQueued(_ index: Int) -> Bool {
        if case .contending(_, isQueued: true) = member(index) { true } else { false }
    }

    /// Whether the request is asking the nodes from its place in the queue.
    func isCompanion(_ index: Int) -> Bool {
        queueIndex(of: index).map { queues[$0].companions.asking.contains(index) } == true
    }

    private mutating func admitCompanions(_ entry: Int) {
        guard let head = queues[entry].head else { return }
        while let next = queues[entry].companions.candidate, wants[next] == wants[head],
            queues[entry].companions.haveRoom(for: wants[head])
        {
            queues[entry].companions.candidate = queues[entry].waiters.next(after: next)
            if queues[entry].companions.add(next) { turns.append((next, .tryNow)) }
        }
    }

    /// Lets an overdue request ask beside the head. Returns false if the requests that are asking would take all permits.
    mutating func admitLastAttempt(of index: Int) -> Bool {
        guard let entry = queueIndex(of: index), queues[entry].companions.canAllBeGranted(with: wants[index])
        else { return false }
        if queues[entry].companions.add(index) { turns.append((index, .tryNow)) }
        return true
    }

    /// Takes out a request that does not want the lock any more, has lost it, or holds it beside others.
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

    /// Makes the next request the head of a contention whose head has left; false if there is no such contention.
    mutating func advance(effects: inout Effects) -> Bool {
        guard let entry = vacated.popLast() else { return false }
        guard let next = queues[entry].waiters.first else {
            retire(entry, effects: &effects)
            return true
        }
        if !isCompanion(next) { turns.append((next, turnOfNewHead(entry, at: &effects.context))) }
        queues[entry].dequeue(next)
        queues[entry].head = next
        members[next] = .contending(entry, isQueued: false)
        admitCompanions(entry)
        return true
    }

    /// Without wait queues, the tasks of one process could keep the lock forever. So after a fallback delay they pause once.
    private mutating func turnOfNewHead(_ index: Int, at context: inout Context) -> Turn {
        guard !context.policy.hasQueues,
            queues[index].busySince <= context.now - context.policy.fallbackDelay
        else { return .tryNow }
        queues[index].busySince = .distantFuture
        return .backOff(until: context.now + context.policy.retryDelay(random: context.random()))
    }

    mutating func recordGrant(_ index: Int, at now: Instant) {
        guard let entry = queueIndex(of: index) else { return }
        queues[entry].companions.recordGrant(toHead: !isQueued(index))
        guard !isQueued(index) else { return }
        queues[entry].latestRefusal = nil
        queues[entry].busySince = min(queues[entry].busySince, now)
        admitCompanions(entry)
    }

    mutating func recordSplit(_ index: Int) {
        if let entry = queueIndex(of: index), !isCompanion(index) { queues[entry].latestRefusal = nil }
    }

    /// Returns whether the request was a companion, and now waits in the queue.
    mutating func recordRefusal(_ index: Int, refusal: Refusal, askedAt: Instant) -> Bool {
        guard let entry = queueIndex(of: index) else { return false }
        queues[entry].busySince = .distantFuture
        queues[entry].latestRefusal = SharedRefusal(refusal, of: wants[index], askedAt: askedAt)
        queues[entry].companions.recordRefusal(refusal.reason)
        queues[entry].companions.candidate = queues[entry].waiters.first
        return queues[entry].companions.remove(index)
    }

    func latestRefusal(for index: Int) -> SharedRefusal? {
        queueIndex(of: index).flatMap { queues[$0].latestRefusal }
    }

    /// Forgets that the head of a request's contention found the nodes unavailable, so that its next attempt gives the answer.
    mutating func forgetOutage(aheadOf index: Int) {
        guard let entry = queueIndex(of: index), queues[entry].latestRefusal?.isOutage == true else { return }
        queues[entry].latestRefusal = nil
    }

    /// See ``LocalQueue/hasOverdue``.
    subscript(hasOverdueWith index: Int) -> Bool {
        get { queueIndex(of: index).map { queues[$0].hasOverdue } ?? false }
        set { if let entry = queueIndex(of: index) { queues[entry].hasOverdue = newValue } }
    }

    /// The queue of a request's contention, oldest first.
    func waiters(with index: Int) -> [Int] { queueIndex(of: index).map { Array(queues[$0].waiters.all) } ?? [] }
}

// MARK: - Subscriptions

extension LocalQueues {
    func isListening(for index: Int) -> Bool {
        queueIndex(of: index).map { queues[$0].subscribed != nil } ?? false
    }

    /// Whether the process listens to a request's resource, or is below its limit and can begin to.
    func canListen(for index: Int) -> Bool {
        queues.listeningCount < Limits.watchedResources || isListening(for: index)
    }

    /// Subscribes to the channels of a request's resource, until the resource has not been wanted for a while.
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
            to: queues[index].key, on: node, for: queues.id(of: index), into: &effects.batch)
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

    /// The heads that a message about this name concerns.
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

    /// Ends a contention without requests. A worker often asks again at once, so subscriptions stay for a while.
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

// MARK: - For the check of the engine

extension LocalQueues {
    /// Whether the request is a head, or in a queue.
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
