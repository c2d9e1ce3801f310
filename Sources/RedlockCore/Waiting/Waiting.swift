/// The part of the engine that decides whose turn it is: which request for a resource asks the nodes, and when.
///
/// In: requests that join, leave, are granted or refused, and what is heard of other processes. Out: a ``Turn`` for a request.
/// It knows a request only by its place, and is handed ``Nodes`` to subscribe. Its state is private to this file.
struct Waiting: Sendable {
    typealias Input = Contention.Input
    typealias Approach = Contention.Approach

    /// What a request is to do.
    enum Turn {
        case tryNow(Approach)
        case wait(until: Instant)
        case queued(behind: Int)
        /// Its wait in the queue is over, but its answer is not known yet.
        case overdue
        /// Its wait in the queue is over. The refusal is nil if the front holds the lock.
        case giveUp(Refusal?, front: Int?)
    }

    enum Member: Sendable {
        /// It wants no resource, or adopts a lease.
        case none
        /// It is the only request for a resource that was new to this process, and is in its first attempt. Most requests are such.
        case tryingAlone(ResourceKey, deadline: Instant)
        /// It has won that attempt. The contention of a request that is alone is made when anything else happens.
        case holdingAlone(ResourceKey, deadline: Instant)
        /// The index is nil unless it is queued. It comes first, which leaves room for the case in 24 bytes.
        case contending(WaiterQueue.Index?, ContentionID)

        var alone: (key: ResourceKey, deadline: Instant, isHeld: Bool)? {
            switch self {
            case .tryingAlone(let key, let deadline): (key, deadline, false)
            case .holdingAlone(let key, let deadline): (key, deadline, true)
            case .none, .contending: nil
            }
        }

        var queueIndex: WaiterQueue.Index? {
            get { if case .contending(let index, _) = self { index } else { nil } }
            set { if case .contending(_, let id) = self { self = .contending(newValue, id) } }
        }
    }

    private var contentions = ContentionTable()
    /// By the place of the request.
    private var members: [Member] = []
    /// The places of the requests that are alone, by ``ResourceKey/shortDigest``, which takes less room than the key. For look-up
    /// only, because the order of a dictionary differs between runs.
    private var loners: [Int32: Int32] = [:]
    /// How long an attempt usually takes from its start to its decision.
    private(set) var roundTrip = Nanoseconds.milliseconds(1)
    /// The steps that follow from the last input, the next one last, and the index of their contention.
    private var steps: [Contention.Step] = []
    private var stepping = 0

    /// The number of resources that are wanted or remembered: all, those with a watch, and those with rivals.
    var counts: (all: Int, watched: Int, rivalled: Int) {
        (contentions.count + loners.count, contentions.watched.count, contentions.rivalled)
    }

    var isWatching: Bool { !contentions.watched.isEmpty }
    var knowsRivals: Bool { contentions.rivalled > 0 }
    var hasTurns: Bool { !steps.isEmpty }

    /// The index of a request's contention; nil if it has none, or is alone.
    private func index(of place: Int) -> Int? {
        guard place < members.count, case .contending(_, let id) = members[place] else { return nil }
        return contentions.index(of: id)
    }

    /// The index of a resource's contention. If a request is alone with the resource, the contention is made now.
    private mutating func index(of key: ResourceKey, _ batch: inout Batch) -> Int? {
        // Rarely, the request is alone with another resource. A contention does it no harm.
        if let place = loners[key.shortDigest] { _ = makeContention(for: Int(place), &batch) }
        return contentions.index(of: key)
    }

    /// Makes the contention of a request that is alone, as it would be if it had existed from the start. Returns its index; nil
    /// if the request is not alone.
    private mutating func makeContention(for place: Int, _ batch: inout Batch) -> Int? {
        guard place < members.count, let (key, deadline, isHeld) = members[place].alone else { return nil }
        loners[key.shortDigest] = nil
        let id = contentions.add(Contention(key: key, tryingFor: place, deadline: deadline))
        members[place] = .contending(nil, id)
        if isHeld { apply(.granted, at: id.index, &batch) }
        return id.index
    }

    /// Takes out a request that is alone; false if it is not.
    private mutating func removeLoner(_ place: Int) -> Bool {
        guard place < members.count, let key = members[place].alone?.key else { return false }
        loners[key.shortDigest] = nil
        members[place] = .none
        return true
    }

    private mutating func apply(_ input: Input, at index: Int, _ batch: inout Batch) {
        precondition(steps.isEmpty, "all turns are taken before the next input")
        let context = Contention.Context(
            roundTrip: roundTrip,
            mayWatch: contentions.watched.count < Limits.watchedResources && !batch.isShuttingDown,
            isShuttingDown: batch.isShuttingDown)
        contentions.apply(input, to: index, context, at: &batch.moment, into: &steps)
        if steps.count > 1 { steps.reverse() }
        stepping = index
        // So an input that only vacates the front leaves no turns.
        if case .vacated? = steps.last {
            steps.removeLast()
            contentions.scheduleAdvance(index)
        }
    }

    /// Returns the next turn that follows from the last input. Call it until it returns nil.
    mutating func nextTurn(_ nodes: inout Nodes, _ batch: inout Batch) -> (place: Int, Turn)? {
        while let step = steps.popLast() {
            // Very many may be refused at once.
            if steps.isEmpty { steps.empty() }
            switch step {
            case .attempt(let place, let approach):
                members[place].queueIndex = nil
                return (place, .tryNow(approach))
            case .wait(let place, let instant):
                members[place].queueIndex = nil
                return (place, .wait(until: instant))
            case .queued(let place, let queueIndex):
                members[place].queueIndex = queueIndex
                // The front, and those that are queued before it.
                return (place, .queued(behind: contentions[stepping].queue.count))
            case .overdue(let place): return (place, .overdue)
            case .refuse(let place, let refusal):
                return (place, .giveUp(refusal, front: contentions.front(at: stepping)))
            case .watch: for node in nodes.all { subscribe(stepping, on: node, &nodes, &batch) }
            case .vacated: contentions.scheduleAdvance(stepping)
            case .retire(lingers: true): contentions.linger(stepping, until: batch.now + Limits.contentionLinger)
            case .retire(lingers: false): remove(stepping, &nodes, &batch)
            }
        }
        return nil
    }

    /// Brings the next request to a front that was vacated; false if there is no such front.
    @inline(__always)
    mutating func advance(_ batch: inout Batch) -> Bool {
        guard contentions.hasVacated, let index = contentions.popVacated() else { return false }
        apply(.advance, at: index, &batch)
        return true
    }

    var deadline: Instant { contentions.deadline }

    mutating func timer(_ nodes: inout Nodes, _ batch: inout Batch) {
        while let index = contentions.popLingering(at: batch.now) { remove(index, &nodes, &batch) }
    }

    private mutating func remove(_ index: Int, _ nodes: inout Nodes, _ batch: inout Batch) {
        if isWatching, let watch = contentions[index].watch {
            let names = contentions[index].key.names.filter { !contentions.isHeard($0, besides: index) }
            nodes.unsubscribe(from: names, on: watch.value.asked, isLast: contentions.watched.count == 1, &batch)
        }
        contentions.remove(index)
    }
}

// MARK: - Requests of this process

extension Waiting {
    /// Adds a request. Returns the bytes of the key, which all requests for the resource share, and a turn follows.
    ///
    /// Returns nil if the resource is new to this process, as it is for most requests. The request then tries at once, and gets no turn.
    mutating func join(
        _ place: Int, _ key: ResourceKey, deadline: Instant, hasRows: Bool, _ batch: inout Batch
    ) -> [UInt8]? {
        while members.count <= place { members.append(.none) }
        guard case .none = members[place] else { preconditionFailure("a request joins once") }
        guard let index = index(of: key, &batch) else {
            if hasRows {
                // It would not stay alone anyway: the grant makes room for the next request.
                let contention = Contention(key: key, tryingFor: place, deadline: deadline, hasRows: hasRows)
                members[place] = .contending(nil, contentions.add(contention))
            } else {
                members[place] = .tryingAlone(key, deadline: deadline)
                loners[key.shortDigest] = Int32(place)
            }
            return nil
        }
        members[place] = .contending(nil, contentions.id(of: index))
        apply(.joined(place: place, deadline: deadline, hasRows: hasRows), at: index, &batch)
        return contentions[index].key.bytes
    }

    /// Applies an input to the contention of a request. A request that adopts a lease has none.
    mutating func apply(_ input: Input, for place: Int, _ batch: inout Batch) {
        if case .granted = input, place < members.count, case .tryingAlone(let key, let deadline) = members[place] {
            members[place] = .holdingAlone(key, deadline: deadline)
        } else if let index = index(of: place) ?? makeContention(for: place, &batch) {
            apply(input, at: index, &batch)
        }
    }

    /// Takes out a request that does not want the lock any more, or has lost it.
    mutating func leave(_ place: Int, hasEnded: Bool, _ batch: inout Batch) {
        if removeLoner(place) { return }
        if let index = index(of: place), members[place].queueIndex != nil || contentions.front(at: index) == place {
            apply(.left(place: place, members[place].queueIndex.take()), at: index, &batch)
        }
        if hasEnded, place < members.count { members[place] = .none }
    }

    /// Ends the wait of a queued request.
    mutating func endWait(of place: Int, _ batch: inout Batch) {
        if let index = members[place].queueIndex { apply(.waitOver(index), for: place, &batch) }
    }

    /// Vacates the front of a holder that releases. True if no other process needs to know of the release, because
    /// the next request of this process takes over. That is never so with lines: they may have another request first.
    mutating func release(_ place: Int, _ token: Token, announcer: Int?, _ batch: inout Batch) -> Bool {
        if removeLoner(place) { return false }
        // A lost lease has left the front already, and its successor may hold the lock.
        guard let index = index(of: place), contentions.front(at: index) == place else { return false }
        apply(.released(token), at: index, &batch)
        if !batch.moment.parameters.hasLines, contentions.handsOver(at: index) { return true }
        if isWatching, let announcer { apply(.announced(by: announcer), at: index, &batch) }
        return false
    }

    /// Moves the estimate of the round trip towards the duration of one attempt.
    mutating func measureRoundTrip(_ sample: Nanoseconds) {
        roundTrip = max(roundTrip + (sample - roundTrip) / 8, .microseconds(20))
    }

    /// Adds to a refusal which request of this process was ahead.
    func addAhead(_ refusal: inout Refusal, _ place: Int) {
        if let index = index(of: place) { contentions[index].addAhead(&refusal, members[place].queueIndex) }
    }

    /// False for a request that is alone.
    func isFront(_ place: Int) -> Bool { index(of: place).flatMap { contentions.front(at: $0) } == place }

    /// The front of a request's contention, if a request behind it has no time left and waits for its outcome.
    func frontWithOverdue(of place: Int) -> Int? {
        index(of: place).flatMap { contentions[$0].overdueCount > 0 ? contentions.front(at: $0) : nil }
    }

    /// The node that announced the last release of the request's resource.
    func arbiter(for place: Int) -> Int? { index(of: place).flatMap { contentions.arbiter(at: $0) } }
}

// MARK: - Other processes

extension Waiting {
    /// The contentions that a message about this name concerns.
    mutating func audience(of message: Channel.Message, about name: ResourceKey, _ batch: inout Batch) -> [ContentionID]
    {
        let own = index(of: name, &batch).map { [$0] } ?? []
        // A request for several names follows a call at each of them, to keep that name reserved.
        let isCall = if case .turn = message { true } else { false }
        let lists = contentions.lists(with: name).filter { isCall || contentions[$0].isKeptOut(by: name) }
        return (own + lists).map { contentions.id(of: $0) }
    }

    /// Applies an input to a contention, unless that is gone.
    mutating func apply(_ input: Input, to id: ContentionID?, _ batch: inout Batch) {
        if let index = contentions.index(of: id) { apply(input, at: index, &batch) }
    }

    /// The place of the request in front.
    func front(of id: ContentionID) -> Int? { contentions.index(of: id).flatMap { contentions.front(at: $0) } }

    mutating func subscribeAll(on node: Int, _ nodes: inout Nodes, _ batch: inout Batch) {
        for index in contentions.watched { subscribe(index, on: node, &nodes, &batch) }
    }

    private mutating func subscribe(_ index: Int, on node: Int, _ nodes: inout Nodes, _ batch: inout Batch) {
        guard nodes.subscribe(to: contentions[index].key, on: node, for: contentions.id(of: index), &batch) else {
            return
        }
        contentions.markSubscribing(index, node)
    }

    mutating func forgetSubscriptions(on node: Int, _ batch: inout Batch) {
        for index in contentions.watched { apply(.unsubscribed(node: node), at: index, &batch) }
    }

    /// Learns whether other processes wait, from the number of subscribers that a node reports with a release.
    mutating func countRivals(_ subscribers: Int, after release: Command, on node: Int, _ batch: inout Batch) {
        guard release.notice != .nothing, !batch.isShuttingDown else {
            return
        }
        let key = ResourceKey(bytes: release.key, isList: release.mode == .several)
        // Otherwise there are no rivals, and a request that is alone can stay so.
        let mayHaveRivals = subscribers > 0 || isWatching
        if let index = mayHaveRivals ? index(of: key, &batch) : contentions.index(of: key) {
            let isOurs = contentions[index].watch?.value.asked.contains(node) == true
            apply(.rivals(contentions.hasRivals(index, subscribers, isOurs: isOurs)), at: index, &batch)
        } else if subscribers > 0 {
            // This process has just had the resource.
            let index = contentions.add(Contention(key: key, grantsInARow: 1)).index
            apply(.rivals(true), at: index, &batch)
            contentions.scheduleAdvance(index)
        }
    }
}

// MARK: - For the check of the engine

extension Waiting {
    /// Where a request stands in its contention; nil if it is neither in front nor queued.
    func standing(of place: Int) -> Standing? {
        if place < members.count, let (key, _, isHeld) = members[place].alone {
            guard loners[key.shortDigest] == Int32(place), contentions.index(of: key) == nil else { return nil }
            return isHeld ? .held : .acquiring
        }
        guard let index = index(of: place) else { return nil }
        if let queued = members[place].queueIndex {
            return contentions[index].queue[queued].place == place ? .queued : nil
        }
        guard contentions.front(at: index) == place else { return nil }
        return switch contentions[index].state {
        case .vacant: nil
        case .acquiring: .acquiring
        case .waiting: .waiting
        case .held: .held
        }
    }

    var census: Census {
        var census = contentions.census
        census.contenders += loners.count
        return census
    }
}
