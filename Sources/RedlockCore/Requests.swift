/// The part of the engine that serves callers. It passes each input to its ``LockMachine``, and decides when a machine may ask the nodes.
///
/// A machine sees only its own request. What concerns several is here: ``Waiting`` lets one request for each resource ask, and the
/// ``Backlog`` holds back what the nodes have no capacity for. Neither can grant a lock.
struct Requests: Sendable {
    private(set) var locks = LockTable()
    private(set) var waiting = Waiting()
    private(set) var backlog = Backlog()
    private var counters = FencingCounters()
    private var releasedPermit = ReleasedPermit()

    var isHolding: Bool { locks.heldCount > 0 }
    var deadline: Instant { min(locks.deadlines.first?.deadline ?? .distantFuture, waiting.deadline) }

    mutating func newLock() -> LockID? { locks.newLock() }
    mutating func giveBack(_ lock: LockID) { locks.giveBack(lock) }
}

// MARK: - Callers

extension Requests {
    mutating func acquire(_ lock: LockID, _ request: AcquireRequest, _ nodes: inout Nodes, _ batch: inout Batch) {
        let index = locks.begin(lock, request, at: batch.now)
        guard !batch.isShuttingDown else { return locks[index].abandon(.shutDown, &nodes, &batch) }
        let key = ResourceKey(bytes: request.key, isList: request.mode == .several)
        locks[index].updateInterruption(nodes, at: batch.context)
        waiting.join(index, key, deadline: locks[index].request.deadline, at: batch.context)
        takeTurns(&nodes, &batch)
    }

    /// An adoption does not queue behind the other requests of its process, because these wait for the very lock that it adopts.
    mutating func adopt(
        _ lock: LockID, _ request: AcquireRequest, _ adoption: Adoption, _ nodes: inout Nodes, _ batch: inout Batch
    ) {
        let index = locks.begin(lock, request, at: batch.now)
        guard !batch.isShuttingDown else { return locks[index].abandon(.shutDown, &nodes, &batch) }
        follow(locks[index].adopt(adoption, &nodes, &batch), index, &nodes, &batch)
    }

    mutating func cancel(_ lock: LockID, _ nodes: inout Nodes, _ batch: inout Batch) {
        guard let index = locks.index(of: lock) else { return }
        locks[index].abandon(.cancelled, ahead: waiting.ahead(of: index), &nodes, &batch)
    }

    mutating func release(_ lock: LockID, _ nodes: inout Nodes, _ batch: inout Batch) {
        guard let index = locks.index(of: lock) else { return }
        releasedPermit.note(locks[index].request)
        locks[index].beginRelease(&nodes, &batch)
    }

    /// Changes one request. Returns false if it is not being served.
    @discardableResult
    mutating func change(_ lock: LockID, _ body: (inout LockMachine) -> Void) -> Bool {
        guard let index = locks.index(of: lock) else { return false }
        body(&locks[index])
        return true
    }

    /// Treats a gain of the wall clock as time that may have passed for all requests.
    mutating func doubt(gain: Nanoseconds, _ batch: inout Batch) {
        for index in locks.used { locks[index].doubt(gain: gain, &batch) }
    }

    mutating func shutDown(_ nodes: inout Nodes, _ batch: inout Batch) {
        for index in locks.used { locks[index].shutDown(ahead: waiting.ahead(of: index), &nodes, &batch) }
    }
}

// MARK: - When an attempt begins

extension Requests {
    /// Does what ``Waiting`` has decided.
    private mutating func takeTurns(_ nodes: inout Nodes, _ batch: inout Batch) {
        while let (index, turn) = waiting.nextTurn() {
            switch turn {
            case .pause(let end) where batch.now < locks[index].request.deadline:
                locks[index].wait(until: end, at: batch.now)
            case .tryNow, .pause: tryNow(index, &nodes, &batch)
            case .queued(let count):
                locks[index].prepareOrder(&nodes, &batch)
                batch.report(.queued(locks[index].id, behind: count))
            case .overdue:
                locks[index].become(.queued(isOverdue: true))
                hurryHead(of: index, at: batch.context)
            case .refuse(let refusal): locks[index].refuse(refusal, &nodes, &batch)
            case .refuseBesideHolder(let holder):
                let votes: [Vote] = locks[holder].attempt.tally.votes.map {
                    $0 == .granted ? .heldByAnother : .notAsked
                }
                var refusal = Refusal(reason: .heldByAnother, attempts: 0, votes: votes)
                refusal.ahead = .holder
                locks[index].refuse(refusal, &nodes, &batch)
            }
        }
    }

    /// Begins an attempt, or lets it wait for capacity.
    private mutating func tryNow(_ index: Int, _ nodes: inout Nodes, _ batch: inout Batch) {
        guard backlog.mustWait(nodes, batch.policy) else { return beginAttempt(index, &nodes, &batch) }
        guard backlog.addAttempt(of: &locks[index], nodes, at: batch.context) else {
            return failWithoutCapacity(index, &nodes, &batch)
        }
        hurryHead(of: index, at: batch.context)
    }

    private mutating func beginAttempt(_ index: Int, _ nodes: inout Nodes, _ batch: inout Batch) {
        precondition(!batch.isShuttingDown, "no attempt begins during the shutdown")
        let token = counters.propose(for: locks[index].request, at: batch.now)
        // A plain SET until there is contention, because it costs a node least.
        let isContended =
            locks[index].attempt.number > 0 || locks[index].request.mode != .exclusive
            || locks[index].queue != nil || waiting.isListening(for: index)
        if isContended, batch.policy.parameters.hasQueues { locks[index].updateQueueEntry(&nodes, &batch) }
        locks[index].choosePermit(&releasedPermit, at: &batch.context)
        let how: Verb.Acquisition = token.map { .numbered($0) } ?? (isContended ? .contended : .plain)
        follow(locks[index].acquire(how, &nodes, &batch), index, &nodes, &batch)
    }

    private mutating func failWithoutCapacity(_ index: Int, _ nodes: inout Nodes, _ batch: inout Batch) {
        backlog.reportOverload(&batch)
        backlog.remove(index)
        follow(locks[index].failWithoutCapacity(&nodes, &batch), index, &nodes, &batch)
    }

    /// Shortens the time of an attempt in the backlog, if a request behind it is overdue and waits for its outcome.
    private mutating func hurryHead(of index: Int, at context: borrowing Context) {
        guard let head = waiting.headWithOverdue(of: index), backlog.hasAttempt(head) else { return }
        let until = min(locks[head].deadline(context.policy), context.now + Backlog.shortestWait(context.policy))
        locks[head].become(.waiting(until: until))
    }

    /// Passes the outcome of an attempt on to the requests that are queued behind it, and plans the next attempt.
    private mutating func follow(
        _ outcome: LockMachine.Outcome?, _ index: Int, _ nodes: inout Nodes, _ batch: inout Batch
    ) {
        switch outcome {
        case nil: return
        case .granted:
            // Renewals are staggered only if there are more leases than the smallest in-flight limit can renew at once.
            let few = batch.policy.parameters.inFlightLimit.lowerBound
            if locks.heldCount >= few { locks[index].hold.staggerFirstRenewal(group: index / few) }
            locks[index].leaveQueuesAsSharedHolder(on: locks[index].attempt.tally.declined, &nodes, &batch)
            waiting.granted(index, isShared: locks[index].request.mode.hasSharedHolders, at: batch.context)
            if locks[index].request.stepsDown { waiting.listen(for: index, &nodes, &batch) }
        case .refused(let refusal): waiting.refused(index, refusal)
        case .retry(let refusal):
            waiting.refused(index, refusal)
            if refusal.reason == .heldByAnother, locks[index].request.deadline > batch.now + Limits.shortestWatchedWait
            {
                waiting.listen(for: index, &nodes, &batch)
            }
            if locks[index].planRetry(after: refusal, &nodes, &batch) { tryNow(index, &nodes, &batch) }
        }
        takeTurns(&nodes, &batch)
    }
}

// MARK: - Nodes

extension Requests {
    /// Counts a vote for the purpose of its command.
    ///
    /// - Parameter answer: The command and what the node said; nil if it said nothing.
    mutating func count(
        _ vote: Vote, _ answer: (Command, Answer)? = nil, of node: Int, for purpose: Purpose, _ nodes: inout Nodes,
        _ batch: inout Batch
    ) {
        guard let lock = purpose.lock, let index = locks.index(of: lock) else { return }
        switch purpose {
        case .attempt(_, let number), .raise(_, let number, _):
            let vote = locks[index].checked(vote, of: node, attempt: number, &counters, batch.policy)
            batch.report(.vote(lock, node: node, vote))
            guard number == locks[index].attempt.number else { return }
            if case .attempt = purpose, let (_, answer) = answer, case .refused = answer {
                locks[index].noteRefusal(answer, of: node, &nodes, &batch)
            }
            let outcome =
                locks[index].attempt.fencing == nil
                ? locks[index].count(vote, of: node, &nodes, &batch)
                : locks[index].countFenced(vote, of: node, for: purpose, &counters, &nodes, &batch)
            follow(outcome, index, &nodes, &batch)
        case .extend(_, let round) where locks[index].needsReclaim(on: node, nodes):
            locks[index].countAfterDataLoss(vote, on: answer?.0.verb, of: node, round: round, &nodes, &batch)
        case .extend(_, let round):
            batch.report(.vote(lock, node: node, vote))
            locks[index].countRenewal(vote, of: node, round: round, &nodes, &batch)
        case .repair(_, let round): locks[index].countRepair(vote, of: node, round: round, &batch)
        case .release: locks[index].countRelease(vote, of: node, &nodes, &batch)
        case .adminRequest, .none: break
        }
    }

    mutating func hear(_ news: Nodes.News, of node: Int, _ nodes: inout Nodes, _ batch: inout Batch) {
        switch news {
        case .failed(let purpose, let failure): count(.failed(failure), of: node, for: purpose, &nodes, &batch)
        case .distrusted(let quarantine):
            for index in locks.used {
                follow(locks[index].distrust(node, quarantine, &nodes, &batch), index, &nodes, &batch)
            }
        case .lostData:
            for index in locks.used {
                follow(locks[index].handleDataLoss(on: node, &nodes, &batch), index, &nodes, &batch)
            }
        case .availabilityChanged: updateInterruptions(nodes, at: batch.context)
        case .listening: waiting.subscribeAll(on: node, &nodes, &batch)
        case .deaf: waiting.forgetSubscriptions(on: node)
        case .subscription(let id?, isConfirmed: false): waiting.forgetSubscriptions(on: node, of: id)
        case .subscription(let id, _):
            // A notification before the subscription was not heard.
            if let head = id.flatMap(waiting.head) { notify(head, by: node, &nodes, &batch) }
        case .heard(let message, let name):
            for head in waiting.heads(listeningTo: name) {
                switch message {
                case .turn(let order) where order != locks[head].queue?.entry.order: break
                case .turn, .free: notify(head, by: node, &nodes, &batch)
                case .stepDown(let ownerID): locks[head].askToStepDown(ownerID, &batch)
                }
            }
        }
    }

    private mutating func updateInterruptions(_ nodes: borrowing Nodes, at context: borrowing Context) {
        for index in locks.used where locks[index].isUndecided {
            let before = locks[index].request.deadline
            locks[index].updateInterruption(nodes, at: context)
            let deadline = locks[index].request.deadline
            switch locks[index].state {
            case .queued(isOverdue: true) where deadline > before:
                locks[index].become(.queued(isOverdue: false))
                waiting.resumeWait(of: index)
            case .waiting(let until) where deadline < before && !backlog.hasAttempt(index):
                locks[index].become(.waiting(until: min(until, deadline)))
            default: break
            }
        }
    }

    private mutating func notify(_ index: Int, by node: Int, _ nodes: inout Nodes, _ batch: inout Batch) {
        if locks[index].notify(by: node), !backlog.hasAttempt(index) { tryNow(index, &nodes, &batch) }
    }
}

// MARK: - After each input

extension Requests {
    /// Follows up all changes, and begins the attempts and renewals that have become possible.
    mutating func settle(_ nodes: inout Nodes, _ batch: inout Batch) {
        applyChanges(&nodes, &batch)
        while waiting.advance(&nodes, &batch) || admitNext(&nodes, &batch) {
            takeTurns(&nodes, &batch)
            applyChanges(&nodes, &batch)
        }
    }

    mutating func applyChanges(_ nodes: inout Nodes, _ batch: inout Batch) {
        while let index = locks.nextChange() {
            // A renewal that fails at once may begin the next one.
            while locks[index].hasUnsentRenewal, !backlog.mustWait(nodes, batch.policy) {
                locks[index].sendRenewal(&nodes, &batch)
            }
            if locks[index].hasUnsentRenewal { backlog.addRenewal(of: locks[index], batch.policy) }
            if locks[index].isHeld {
                locks[index].reportRisk(&batch)
            } else if !locks[index].isUndecided {
                waiting.leave(index)
            }
            if backlog.isStale(locks[index]) { backlog.remove(index) }
            locks.settle(index, batch.policy)
        }
    }

    /// Returns false if the backlog is empty, or the nodes have no capacity.
    private mutating func admitNext(_ nodes: inout Nodes, _ batch: inout Batch) -> Bool {
        guard !backlog.isEmpty, nodes.hasCapacity(batch.policy, waitsForStalled: true) else { return false }
        switch backlog.admit(locks, at: batch.context) {
        case .attempt(let index): beginAttempt(index, &nodes, &batch)
        case .renewal(let index): locks[index].sendRenewal(&nodes, &batch)
        case .none: break
        }
        return true
    }
}

// MARK: - Time

extension Requests {
    /// Calls the requests that are due. A request that stays due is set aside, so that the others get their call and the shell gets its
    /// thread back.
    mutating func timer(_ nodes: inout Nodes, _ batch: inout Batch) {
        waiting.timer(&nodes, &batch)
        // `callsInARow` stops one request that stays due. `calls` stops several that stay due in turn.
        var calls = Limits.callsPerTimer * (locks.count + 1)
        var (latest, callsInARow, setAside) = (-1, 0, [LockID]())
        while calls > 0, let (deadline, index) = locks.deadlines.first, deadline <= batch.now {
            (latest, callsInARow) = (index, index == latest ? callsInARow + 1 : 1)
            guard callsInARow <= Limits.callsPerTimer else {
                locks.setAside(index)
                setAside.append(locks[index].id)
                continue
            }
            calls -= 1
            if locks[index].deadline(batch.policy) <= batch.now { timer(of: index, &nodes, &batch) }
            locks.markChanged(index)
            takeTurns(&nodes, &batch)
            applyChanges(&nodes, &batch)
        }
        // Put them back on the timer. The shell's `ProgressWatch` notices if they stay due.
        for index in setAside.compactMap(locks.index) { locks.markChanged(index) }
    }

    private mutating func timer(of index: Int, _ nodes: inout Nodes, _ batch: inout Batch) {
        if backlog.hasRenewal(index), let reason = locks[index].hold.dueLoss(at: batch.context), reason != .maximumHold
        {
            backlog.reportOverload(&batch)
            locks[index].lose(reason, votes: nodes.failuresWithoutCapacity.map { .failed($0.failure) }, &batch)
            return
        }
        switch locks[index].state {
        case .queued:
            if locks[index].interruption.hasOccurred { waiting.forgetOutage(aheadOf: index) }
            waiting.endWait(of: index)
        case .waiting where backlog.hasAttempt(index): failWithoutCapacity(index, &nodes, &batch)
        case .waiting: tryNow(index, &nodes, &batch)
        default: follow(locks[index].timer(&nodes, &batch), index, &nodes, &batch)
        }
    }
}
