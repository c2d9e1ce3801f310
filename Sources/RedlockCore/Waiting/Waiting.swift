/// The part of the engine that decides which request of this process asks the nodes for a resource: see ``Contention``.
///
/// In: requests that join, leave, are granted or refused. Out: a ``Turn`` for a request. It knows a request only by its index, and is
/// handed ``Effects`` to subscribe. Its state is private to this file.
struct Waiting: Sendable {
    /// What a request is to do.
    enum Turn {
        case tryNow
        case pause(until: Instant)
        case queued(behind: Int)
        /// Its wait in the queue is over, but its answer is not known yet.
        case overdue
        /// Its wait in the queue is over, and it has left. It gets the last refusal of the requests ahead.
        case refuse(Refusal)
        /// The same, while the request with this index holds the lock.
        case refuseBehindHolder(Int)
    }

    enum Member: Sendable {
        /// It is in no contention.
        case none
        /// It is the only request for its resource, as most are. Its contention is made when another request comes, or it listens.
        case alone(ResourceKey, isHeld: Bool)
        /// It is the head of the contention with this index, or in its queue.
        case contending(Int, isQueued: Bool)
    }

    private var contentions = ContentionTable()
    /// By the index of the request.
    private var members: [Member] = []
    private var wants: [Want] = []
    /// The requests that are alone, by ``ResourceKey/shortDigest``, which takes less memory than the key. For look-up only, because
    /// the order of a dictionary differs between runs.
    private var uncontended: [Int32: Int32] = [:]
    private var turns = Deque<(index: Int, Turn)>()
    /// The contentions whose head has left.
    private var vacated: [Int] = []
    private var lingering = Deque<(id: ContentionID, until: Instant)>()

    /// The number of resources that are wanted or remembered, and of those that are listened to.
    var counts: (all: Int, listening: Int) { (contentions.count + uncontended.count, contentions.listeningCount) }
    var isListening: Bool { contentions.listeningCount > 0 }
    var hasTurns: Bool { !turns.isEmpty }

    /// Call it after each change until it returns nil.
    mutating func nextTurn() -> (index: Int, Turn)? { turns.popFirst() }

    private func member(_ index: Int) -> Member { index < members.count ? members[index] : .none }

    /// The index of a request's contention; nil if it has none, or is alone.
    private func contention(of index: Int) -> Int? {
        if case .contending(let entry, _) = member(index) { entry } else { nil }
    }

    /// The same, but the contention of a request that is alone is made now.
    private mutating func makeContention(for index: Int, at now: Instant) -> Int? {
        guard case .alone(let key, let isHeld) = member(index) else { return contention(of: index) }
        uncontended[key.shortDigest] = nil
        let entry = contentions.add(Contention(key: key, head: index))
        members[index] = .contending(entry, isQueued: false)
        if isHeld {
            contentions[entry].isHeld = true
            contentions[entry].busySince = now
        }
        return entry
    }
}

// MARK: - The queue in this process

extension Waiting {
    /// Adds a request. A turn follows.
    mutating func join(_ index: Int, key: ResourceKey, want: Want, deadline: Instant, at context: borrowing Context) {
        while members.count <= index {
            members.append(.none)
            wants.append(.whole)
        }
        wants[index] = want
        guard case .none = members[index] else { preconditionFailure("the request has already joined") }
        precondition(vacated.isEmpty, "the previous input was not fully processed")
        // If the digests collide, the other request is for another resource. A contention does it no harm.
        if let other = uncontended[key.shortDigest] { _ = makeContention(for: Int(other), at: context.now) }
        guard let entry = contentions.index(of: key) else {
            members[index] = .alone(key, isHeld: false)
            uncontended[key.shortDigest] = Int32(index)
            return turns.append((index, .tryNow))
        }
        if contentions[entry].isIdle {
            contentions[entry].head = index
            contentions[entry].lingersUntil = .distantFuture
            members[index] = .contending(entry, isQueued: false)
            turns.append((index, .tryNow))
        } else {
            contentions[entry].enqueue(index)
            members[index] = .contending(entry, isQueued: true)
            admitCompanions(entry)
            guard !isCompanion(index) else { return }
            turns.append((index, .queued(behind: contentions[entry].queue.count)))
            if deadline <= context.now { endWait(of: index) }
        }
    }

    /// Whether the request is asking the nodes from its place in the queue.
    func isCompanion(_ index: Int) -> Bool {
        contention(of: index).map { contentions[$0].companions.asking.contains(index) } == true
    }

    private mutating func admitCompanions(_ entry: Int) {
        guard let head = contentions[entry].head else { return }
        while let next = contentions[entry].companions.candidate, wants[next] == wants[head],
            contentions[entry].companions.haveRoom(
                for: wants[head], isOverdue: contentions[entry].overdue.contains(next))
        {
            contentions[entry].companions.candidate = contentions[entry].queue.next(after: next)
            contentions[entry].overdue.remove(next)
            if contentions[entry].companions.add(next) { turns.append((next, .tryNow)) }
        }
    }

    /// Takes out a request that does not want the lock any more, has lost it, or holds it beside others.
    mutating func leave(_ index: Int) {
        switch member(index) {
        case .none: return
        case .alone(let key, _): uncontended[key.shortDigest] = nil
        case .contending(let entry, isQueued: true): contentions[entry].dequeue(index)
        case .contending(let entry, isQueued: false):
            contentions[entry].head = nil
            contentions[entry].isHeld = false
            vacated.append(entry)
        }
        members[index] = .none
    }

    /// Makes the next request the head of a contention whose head has left; false if there is no such contention.
    mutating func advance(effects: inout Effects) -> Bool {
        guard let entry = vacated.popLast() else { return false }
        guard let next = contentions[entry].queue.first else {
            retire(entry, effects: &effects)
            return true
        }
        if !isCompanion(next) { turns.append((next, turnOfNewHead(entry, at: &effects.context))) }
        contentions[entry].dequeue(next)
        contentions[entry].head = next
        members[next] = .contending(entry, isQueued: false)
        admitCompanions(entry)
        return true
    }

    /// Without wait queues, the tasks of one process could keep the lock forever. So after a fallback delay they pause once.
    private mutating func turnOfNewHead(_ index: Int, at context: inout Context) -> Turn {
        guard !context.policy.hasQueues,
            contentions[index].busySince <= context.now - context.policy.fallbackDelay
        else { return .tryNow }
        contentions[index].busySince = .distantFuture
        return .pause(until: context.now + context.policy.retryDelay(random: context.random()))
    }

    /// A shared holder leaves, so that the next request may ask.
    mutating func recordGrant(_ index: Int, at context: borrowing Context) {
        switch member(index) {
        case .none: return
        case .alone(let key, _): members[index] = .alone(key, isHeld: true)
        case .contending(let entry, isQueued: true): contentions[entry].companions.recordGrant(toHead: false)
        case .contending(let entry, isQueued: false):
            contentions[entry].isHeld = true
            contentions[entry].latestRefusal = nil
            contentions[entry].busySince = min(contentions[entry].busySince, context.now)
            contentions[entry].companions.recordGrant(toHead: true)
            // An overdue request asks now, or is refused. If it waited for more outcomes, its answer would have no deadline.
            admitCompanions(entry)
            answerOverdue(entry)
        }
        if wants[index] != .whole { leave(index) }
    }

    /// Split votes answer no other request, until they count as an outage.
    ///
    /// - Returns: Whether the request was a companion, and now waits in the queue.
    @discardableResult
    mutating func recordRefusal(_ index: Int, refusal: Refusal) -> Bool {
        guard let entry = contention(of: index) else { return false }
        contentions[entry].busySince = .distantFuture
        guard !refusal.isSplit || refusal.reason != .heldByAnother else {
            if !isCompanion(index) { contentions[entry].latestRefusal = nil }
            return false
        }
        contentions[entry].latestRefusal = refusal
        answerOverdue(entry)
        contentions[entry].companions.recordRefusal(refusal.reason)
        contentions[entry].companions.candidate = contentions[entry].queue.first
        return contentions[entry].companions.remove(index)
    }

    /// Ends the wait of a queued request. If nothing is known yet, its answer follows when the head has one.
    mutating func endWait(of index: Int) {
        guard case .contending(let entry, isQueued: true) = member(index) else { return }
        if contentions[entry].isHeld, let holder = contentions[entry].head {
            turns.append((index, .refuseBehindHolder(holder)))
        } else if var refusal = contentions[entry].latestRefusal {
            refusal.attempts = 0
            refusal.ahead = .contender
            refusal.pause = nil
            turns.append((index, .refuse(refusal)))
        } else {
            if contentions[entry].overdue.insert(index).inserted { turns.append((index, .overdue)) }
            return
        }
        leave(index)
    }

    /// Lets a request go on waiting in the queue, whose wait was over.
    mutating func resumeWait(of index: Int) {
        if let entry = contention(of: index) { contentions[entry].overdue.remove(index) }
    }

    /// Forgets that the head of a request's contention found the nodes unavailable, so that its next attempt gives the answer.
    mutating func forgetOutage(aheadOf index: Int) {
        guard let entry = contention(of: index), contentions[entry].latestRefusal?.reason != .heldByAnother else {
            return
        }
        contentions[entry].latestRefusal = nil
    }

    private mutating func answerOverdue(_ entry: Int) {
        let overdue = contentions[entry].overdue
        guard !overdue.isEmpty else { return }
        let inOrder = contentions[entry].queue.all.filter(overdue.contains)
        for index in inOrder { endWait(of: index) }
    }

    func queued(behind head: Int) -> [Int] { contention(of: head).map { Array(contentions[$0].queue.all) } ?? [] }

    /// What is ahead of a request in this process; nil unless it is queued.
    func ahead(of index: Int) -> Refusal.Ahead? {
        guard case .contending(let entry, isQueued: true) = member(index) else { return nil }
        return contentions[entry].isHeld ? .holder : .contender
    }

    /// Whether a request of this process holds the resource, and keeps others out.
    func isHeld(_ key: ResourceKey) -> Bool {
        if let index = uncontended[key.shortDigest], case .alone(key, let isHeld) = members[Int(index)] {
            return isHeld
        }
        return contentions.index(of: key).map { contentions[$0].isHeld } == true
    }

    /// The head of a request's contention, if a request behind it has no time left and waits for its outcome.
    func headWithOverdue(of index: Int) -> Int? {
        contention(of: index).flatMap { contentions[$0].overdue.isEmpty ? nil : contentions[$0].head }
    }
}

// MARK: - Subscriptions

extension Waiting {
    func isListening(for index: Int) -> Bool {
        contention(of: index).map { contentions[$0].subscribed != nil } ?? false
    }

    /// Subscribes to the channels of a request's resource, until the resource has not been wanted for a while.
    mutating func listen(for index: Int, effects: inout Effects) {
        guard !isListening(for: index), contentions.listeningCount < Limits.watchedResources,
            !effects.batch.isShuttingDown,
            let entry = makeContention(for: index, at: effects.now)
        else { return }
        contentions.beginListening(entry)
        for node in effects.nodes.all { subscribe(entry, on: node, effects: &effects) }
    }

    mutating func subscribeAll(on node: Int, effects: inout Effects) {
        for index in contentions.listening { subscribe(index, on: node, effects: &effects) }
    }

    private mutating func subscribe(_ index: Int, on node: Int, effects: inout Effects) {
        if effects.nodes.subscribe(
            to: contentions[index].key, on: node, for: contentions.id(of: index), into: &effects.batch)
        {
            contentions[index].subscribed?.insert(node)
        }
    }

    mutating func forgetSubscriptions(on node: Int) {
        for index in contentions.listening { contentions[index].subscribed?.remove(node) }
    }

    mutating func forgetSubscription(of id: ContentionID, on node: Int) {
        if let index = contentions.index(of: id) { contentions[index].subscribed?.remove(node) }
    }

    /// The heads that a message about this name concerns.
    func heads(listeningTo name: ResourceKey) -> [Int] {
        contentions.listeners(to: name).compactMap { contentions[$0].head }
    }

    func head(of id: ContentionID) -> Int? { contentions.index(of: id).flatMap { contentions[$0].head } }

    var deadline: Instant { lingering.first?.until ?? .distantFuture }

    mutating func handleTimer(effects: inout Effects) {
        while let (id, until) = lingering.first, until <= effects.now {
            _ = lingering.popFirst()
            if let index = contentions.index(of: id), contentions[index].lingersUntil == until {
                remove(index, effects: &effects)
            }
        }
    }

    /// Ends a contention without requests. A worker often asks again at once, so subscriptions stay for a while.
    private mutating func retire(_ index: Int, effects: inout Effects) {
        guard contentions[index].subscribed != nil, !effects.batch.isShuttingDown else {
            return remove(index, effects: &effects)
        }
        let end = effects.now + Limits.contentionLinger
        contentions[index].latestRefusal = nil
        contentions[index].busySince = .distantFuture
        contentions[index].companions = Companions()
        contentions[index].lingersUntil = end
        lingering.append((contentions.id(of: index), end))
    }

    private mutating func remove(_ index: Int, effects: inout Effects) {
        let key = contentions[index].key
        let subscribed = contentions[index].subscribed
        contentions.remove(index)
        guard let subscribed else { return }
        let names = key.names.filter { contentions.listeners(to: $0).isEmpty }
        effects.nodes.unsubscribe(from: names, on: subscribed, isLast: !isListening, into: &effects.batch)
    }
}

// MARK: - For the check of the engine

extension Waiting {
    /// Where a request stands in its contention; nil if it is in none.
    func standing(of index: Int) -> Standing? {
        switch member(index) {
        case .none: return nil
        case .alone(let key, let isHeld):
            guard uncontended[key.shortDigest] == Int32(index), contentions.index(of: key) == nil else { return nil }
            return isHeld ? .held : .asking
        case .contending where isCompanion(index): return .asking
        case .contending(let entry, isQueued: true): return contentions[entry].queue.contains(index) ? .queued : nil
        case .contending(let entry, isQueued: false):
            guard contentions[entry].head == index else { return nil }
            return contentions[entry].isHeld ? .held : .asking
        }
    }

    var census: Census {
        var census = contentions.census
        census.contenders += uncontended.count
        return census
    }
}
