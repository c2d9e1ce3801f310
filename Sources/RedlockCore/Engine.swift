/// The decisions of Redlock for one process, about lock requests, nodes and all that passes between them.
///
/// It takes inputs with the time, and gives out directives; it has no other effects. The production driver and the
/// simulator carry the directives out. With the same inputs, times and random numbers, both get the same decisions.
///
/// Words: an *input* is what the engine is given. A *batch* is inputs that are handled together. An *attempt* is one
/// try of a request at all nodes. A *broadcast* is one command to several nodes. A *vote* is what one node said to one
/// command, and a *tally* is the votes of one attempt or extension. *Guards* of a lease are the nodes that are known to
/// have its key. A *barred* node casts no votes for a while. The *front* is the one request of this process that asks
/// the nodes for a resource, or holds it. docs/architecture.md explains more words.
package struct Engine: Sendable {
    let policy: Policy
    var sessions: [NodeSession]
    var locks = LockTable()
    var numbers = FencingNumbers()
    var contentions = ContentionTable()
    /// Reused for the steps of a contention.
    var spareSteps: [Contention.Step] = []
    var listeners: [Listener]
    /// Since when no resource is subscribed to. Nil while one is, or while no connection is open.
    var listenersUnusedSince: Instant?
    /// How long an attempt usually takes from its start to its decision.
    var roundTrip = Nanoseconds.milliseconds(1)
    /// Nodes that were reported because they deny notifications.
    var denying = NodeSet()
    /// Slots of leases that were lost and are not released yet.
    var lostSlots: [Int] = []
    private var deadlines = DeadlineQueue()
    private var connections: UInt64 = 0
    private var broadcasts: UInt64 = 0
    private var shutdown = Shutdown.no
    /// Times at which this process did not run.
    private(set) var pauses = Pauses()
    var clientClocks = ClientClocks()
    /// Whether to append ``Directive/report(_:)``. It may change at any time.
    package var reports: Bool
    /// What the requests that adopt a lease go by, until they are decided. For look-up only.
    var adoptions: [LockID: Adoption] = [:]
    /// Questions of people that nodes have not answered yet. Few at a time.
    var surveys: [Survey.UnderWay] = []

    private enum Shutdown {
        case no
        case draining
        case done
    }

    package init(_ parameters: Parameters, defect: Defect? = nil) {
        precondition(
            (1...Limits.nodes).contains(parameters.nodes), "1 to \(Limits.nodes) nodes, not \(parameters.nodes)")
        policy = Policy(parameters, defect: defect)
        reports = parameters.reports
        sessions = [NodeSession](repeating: NodeSession(), count: parameters.nodes)
        listeners = [Listener](repeating: Listener(), count: parameters.nodes)
    }

    /// Returns a name for a request that is about to be made; nil if ``Limits/locks`` requests are being served.
    package mutating func newLock() -> LockID? { locks.newLock() }

    /// When the engine next needs ``Input/timer``.
    ///
    /// Ask after every batch: the engine recognizes a pause of the process by a call that comes much later than this.
    /// The getter is mutating, because it keeps the instant, and because Swift would otherwise copy the engine and each
    /// session.
    package var nextDeadline: Instant {
        mutating get {
            let next = earliestDeadline
            pauses.expectCall(at: next)
            return next
        }
    }

    private var earliestDeadline: Instant {
        mutating get {
            guard shutdown != .done else { return .distantFuture }
            var next = min(deadlines.first?.deadline ?? .distantFuture, contentions.deadline, listenersDeadline)
            for node in sessions.indices {
                next = min(next, sessions[node].deadline(isHolding: isHolding, policy))
            }
            return next
        }
    }

    /// Handles a batch: inputs that came together, in order. The effect is the same as one by one.
    ///
    /// - Parameter wall: The client's wall clock at this instant, in microseconds since 1970; nil if the shell does not
    ///   read it.
    package mutating func handle(
        _ inputs: [Input], at now: Instant, wall: Int64? = nil, using generator: inout any RandomNumberGenerator,
        into directives: inout [Directive]
    ) {
        pauses.noteCall(at: now)
        var batch = Batch(moment: Moment(now: now, policy: policy))
        swap(&batch.moment.generator, &generator)
        swap(&batch.directives, &directives)
        // Before the inputs, because they may answer commands from before a gain of the clock. Such answers say nothing
        // about the time after the gain.
        if let wall, shutdown != .done { noteWallClock(wall, &batch) }
        for input in inputs { handle(input, &batch) }
        endParts(&batch)
        swap(&batch.moment.generator, &generator)
        swap(&batch.directives, &directives)
    }

    package mutating func handle(
        _ input: Input, at now: Instant, wall: Int64? = nil, using generator: inout any RandomNumberGenerator,
        into directives: inout [Directive]
    ) {
        handle([input], at: now, wall: wall, using: &generator, into: &directives)
    }

    private mutating func handle(_ input: Input, _ batch: inout Batch) {
        guard shutdown != .done else { return answerAfterShutdown(input, &batch) }
        switch input {
        case .start: for node in sessions.indices { connect(node, &batch) }
        case .acquire(let lock, let request): acquire(lock, request, &batch)
        case .extend(let lock, let caller, let ttl): extend(lock, caller, ttl: ttl, &batch)
        case .adopt(let lock, let request, let adoption): adopt(lock, request, adoption, &batch)
        case .detach(let lock): detach(lock, &batch)
        case .release(let lock): release(lock, &batch)
        case .beginWork(let lock): if let slot = locks.slot(of: lock) { locks[slot].changeHold { $0.hasWorked = true } }
        case .finish(let lock, let end, let time):
            release(lock, remembered: policy.rules.isDone(end) ? time : nil, &batch)
        case .cancel(let lock): abandon(lock, .cancelled, &batch)
        case .survey(let id, let survey): begin(survey, id, &batch)
        case .connected(let node, let connection, let greeting): connected(node, connection, greeting, &batch)
        case .complained(let node, let connection, let text): sessions[node].complained(connection, text)
        case .disconnected(let node, let connection, let reason, let kind):
            disconnected(node, connection, reason, kind, &batch)
        case .replies(let node, let connection, let replies):
            batch.finishedParts.reserveCapacity(batch.finishedParts.count + replies.count)
            for reply in replies where shutdown != .done {
                answered(node, connection, reply, &batch)
                finishInput(&batch)
            }
        case .pushed(let node, let connection, let push): pushed(node, connection, push, &batch)
        case .timer: timer(&batch)
        case .shutdown: beginShutdown(&batch)
        }
        finishInput(&batch)
    }

    /// Follows up one input, or one reply of many, so that a batch has the same effect as its parts one by one.
    private mutating func finishInput(_ batch: inout Batch) {
        applyChanges(&batch)
        while let index = contentions.popVacated() {
            apply(.advance, to: index, &batch)
            applyChanges(&batch)
        }
        if shutdown == .draining { finishShutdownWhenDrained(&batch) }
    }

    private func endParts(_ batch: inout Batch) {
        guard !batch.finishedParts.isEmpty else { return }
        batch.directives.append(.endParts(batch.finishedParts))
        batch.finishedParts = []
    }
}

/// Inputs that are handled together: their moment, and the directives that result.
struct Batch: ~Copyable {
    var moment: Moment
    /// Swapped in for the batch.
    var directives: [Directive] = []
    /// Parts of broadcasts that are over. They leave in one directive at the end.
    var finishedParts: [BroadcastPart] = []

    var now: Instant { moment.now }
}

// MARK: - Broadcasts

extension Engine {
    mutating func newBroadcast() -> BroadcastID {
        broadcasts += 1
        return BroadcastID(number: broadcasts)
    }

    mutating func newConnection() -> ConnectionID {
        connections += 1
        return ConnectionID(number: connections)
    }

    /// Sends a command to the nodes that can be asked. Returns the votes of the others. The caller counts those once all
    /// nodes have been asked, so that no decision comes before a send.
    ///
    /// A release is kept for nodes that cannot be reached. They are neither asked nor failed.
    mutating func broadcast(_ command: Command, to nodes: NodeSet, purpose: NodeSession.Purpose, _ batch: inout Batch)
        -> (asked: NodeSet, failed: [(node: Int, failure: Vote.Failure)])
    {
        let id = newBroadcast()
        let entry = NodeSession.Entry(command, purpose, id, at: batch.moment)
        let isVote = command.isVote
        var sent = NodeSet()
        var asked = NodeSet()
        var failed: [(node: Int, failure: Vote.Failure)] = []
        for node in nodes {
            if isVote, let sample = sessions[node].sampleIfDue(before: command, at: batch.moment) {
                batch.directives.append(.send(sample, to: node))
            }
            if isVote, let look = sessions[node].lookIfDue(at: batch.moment) {
                batch.directives.append(.send(look, to: node))
            }
            switch sessions[node].submit(entry) {
            case .send:
                sent.insert(node)
                asked.insert(node)
            case .queued:
                asked.insert(node)
            case .owed(let droppedOldest):
                if droppedOldest { report(.releaseDropped(node: node), &batch) }
            case .failed(let failure):
                failed.append((node, failure))
            }
        }
        if !asked.isEmpty {
            batch.directives.append(.broadcast(command, to: sent, id: id, awaiting: asked))
        }
        return (asked, failed)
    }

    var allNodes: NodeSet { NodeSet(first: sessions.count) }

    func report(_ report: @autoclosure () -> Report, _ batch: inout Batch) {
        if reports { batch.directives.append(.report(report())) }
    }
}

// MARK: - Following up changes

extension Engine {
    /// Follows up every change of a request, so that the code that makes a change need not do it.
    private mutating func applyChanges(_ batch: inout Batch) {
        while let (slot, followUp) = locks.nextChange(at: batch.moment) {
            if let news = followUp.news { reportRisk(news, slot, &batch) }
            if !followUp.wantsLock { leaveContention(slot, &batch) }
            if followUp.hasEnded { locks.end(slot) }
            deadlines.set(slot, to: followUp.deadline)
        }
    }

    /// Whether a lease is held. If so, the timer also reads the nodes' clocks and checks what their servers are.
    var isHolding: Bool { locks.heldCount > 0 }
}

// MARK: - Time

extension Engine {
    private mutating func timer(_ batch: inout Batch) {
        for node in sessions.indices {
            sessionTimer(node, &batch)
            applyChanges(&batch)
        }
        listenerTimer(&batch)
        contentionTimer(&batch)
        locksTimer(&batch)
    }

    /// Calls the requests that are due. A request that stays due is set aside, so that the others get their call and
    /// the shell gets its thread back.
    private mutating func locksTimer(_ batch: inout Batch) {
        var calls = Limits.callsPerTimer * (locks.count + 1)
        var latest = -1
        var callsInARow = 0
        var setAside: [Int] = []
        while calls > 0, let due = deadlines.first, due.deadline <= batch.now {
            callsInARow = due.slot == latest ? callsInARow + 1 : 1
            latest = due.slot
            guard callsInARow <= Limits.callsPerTimer else {
                deadlines.set(due.slot, to: .distantFuture)
                setAside.append(due.slot)
                continue
            }
            calls -= 1
            lockTimer(due.slot, &batch)
            applyChanges(&batch)
        }
        // These are due again at once, and the shell counts such timer inputs.
        for slot in setAside where locks.isUsed(slot) { locks.noteChange(of: slot) }
        applyChanges(&batch)
    }
}

// MARK: - Shutdown

extension Engine {
    var isShuttingDown: Bool { shutdown != .no }

    /// Whether a request is due; see ``dueParts(at:)``.
    func isLockDue(at now: Instant) -> Bool { deadlines.first.map { $0.deadline <= now } ?? false }

    private mutating func beginShutdown(_ batch: inout Batch) {
        guard shutdown == .no else { return }
        shutdown = .draining
        for slot in locks.indices where locks.isUsed(slot) {
            abandon(locks.lock(in: slot), .shutDown, &batch)
            if let loss = locks[slot].shutDown() { reportLoss(loss, slot, &batch) }
        }
        for node in listeners.indices { stopListening(node, &batch) }
    }

    /// Ends the shutdown when no request and no release is left. That moment comes: a lease lasts until its holder
    /// releases it or its validity is over, and no release is awaited for longer than the node timeout, or than a
    /// ttl if it leaves something.
    private mutating func finishShutdownWhenDrained(_ batch: inout Batch) {
        guard locks.count == 0, !sessions.contains(where: { $0.awaitsReleases }) else { return }
        for node in sessions.indices { close(node, &batch) }
        shutdown = .done
        endParts(&batch)
        batch.directives.append(.closed)
    }

    /// Answers requests that come after the shutdown, so that no caller waits forever.
    private mutating func answerAfterShutdown(_ input: Input, _ batch: inout Batch) {
        switch input {
        case .acquire(let lock, _), .adopt(let lock, _, _):
            locks.giveBack(lock)
            let votes = [Vote](repeating: .failed(.unreachable("shut down")), count: sessions.count)
            batch.directives.append(.answer(.refused(lock, Refusal(reason: .shutDown, attempts: 0, votes: votes))))
        case .extend(let lock, let caller, _):
            let refusal = ExtensionRefusal(reason: .released, votes: [])
            batch.directives.append(.answer(.notExtended(lock, refusal, callers: [caller])))
        case .detach(let lock):
            batch.directives.append(.answer(.detached(lock, false)))
        case .survey(let id, _):
            batch.directives.append(.answer(.surveyed(id, answersAfterShutdown(at: batch.now))))
        case .start, .release, .beginWork, .finish, .cancel, .connected, .complained, .disconnected, .replies, .pushed,
            .timer,
            .shutdown:
            break
        }
    }
}

// What others may read: reports, the simulator and tests. Nothing here decides anything.

extension Engine {
    /// The token of the request's current attempt; nil if the request is over or has not begun.
    package func token(of lock: LockID) -> Token? {
        locks.slot(of: lock).flatMap { locks[$0].readAttempt(\.token) }
    }

    /// What the server at a node's address last said about itself; nil if it has said nothing.
    package func facts(of node: Int) -> NodeFacts? { sessions[node].memory.server }

    /// Why a node casts no votes; nil if it does.
    package func quarantine(of node: Int, at now: Instant) -> Quarantine? { sessions[node].memory.quarantine(at: now) }

    /// The number of the request's current attempt, counted from 1; nil if the request is over.
    package func attemptNumber(of lock: LockID) -> Int? {
        locks.slot(of: lock).map { Int(locks[$0].attemptNumber) }
    }

    /// The parts that are due, for the report of an engine that makes no progress: `a lock`, `node 2`.
    package mutating func dueParts(at now: Instant) -> [String] {
        var parts: [String] = []
        if isLockDue(at: now) { parts.append("a lock") }
        if contentions.deadline <= now { parts.append("a queue") }
        if listenersDeadline <= now { parts.append("a subscription") }
        for node in sessions.indices where sessions[node].deadline(isHolding: isHolding, policy) <= now {
            parts.append("node \(node)")
        }
        return parts
    }
}
