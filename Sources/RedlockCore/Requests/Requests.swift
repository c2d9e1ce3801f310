/// The part of the engine that serves callers. It passes each input to its ``LockSession``, and decides when a session may ask the nodes.
///
/// A session sees only its own request. What concerns several is here: ``Waiting`` lets one request for each resource ask, and the
/// ``Backlog`` holds back what the nodes have no capacity for. Neither can grant a lock.
struct Requests: Sendable {
    private(set) var locks = LockTable()
    private(set) var waiting = Waiting()
    private(set) var backlog = Backlog()
    private var counters = FencingCounters()
    private var permits = LocalPermits()

    var isHolding: Bool { locks.heldCount > 0 }
    var deadline: Instant { min(locks.deadlines.first?.deadline ?? .distantFuture, waiting.deadline) }

    mutating func newLock() -> LockID? { locks.newLock() }
    mutating func giveBack(_ lock: LockID) { locks.giveBack(lock) }
}

// MARK: - Callers

extension Requests {
    mutating func acquire(_ lock: LockID, request: AcquireRequest, effects: inout Effects) {
        let index = locks.begin(lock, request: request, at: effects.now)
        guard !effects.batch.isShuttingDown else { return locks[index].abandon(.shutDown, effects: &effects) }
        let key = ResourceKey(bytes: request.key, isList: request.mode == .several)
        // Behind a holder of this process, the request waits for that holder, and not for the nodes.
        if !waiting.isHeld(key) { locks[index].updateInterruption(effects) }
        waiting.join(
            index, key: key, want: Want(request.mode), deadline: locks[index].request.deadline, at: effects.context)
        takeTurns(effects: &effects)
    }

    /// An adoption does not queue behind the other requests of its process, because these wait for the very lock that it adopts.
    mutating func adopt(
        _ lock: LockID, request: AcquireRequest, adoption: Adoption, effects: inout Effects
    ) {
        let index = locks.begin(lock, request: request, at: effects.now)
        guard !effects.batch.isShuttingDown else { return locks[index].abandon(.shutDown, effects: &effects) }
        followUp(locks[index].adopt(adoption, effects: &effects), of: index, effects: &effects)
    }

    mutating func cancel(_ lock: LockID, effects: inout Effects) {
        guard let index = locks.index(of: lock) else { return }
        locks[index].abandon(.cancelled, ahead: waiting.ahead(of: index), effects: &effects)
    }

    mutating func release(_ lock: LockID, effects: inout Effects) {
        guard let index = locks.index(of: lock) else { return }
        permits.recordRelease(of: locks[index].request)
        locks[index].release(effects: &effects)
    }

    /// Changes one request. Returns false if it is not being served.
    @discardableResult
    mutating func change(_ lock: LockID, _ body: (inout LockSession) -> Void) -> Bool {
        guard let index = locks.index(of: lock) else { return false }
        body(&locks[index])
        return true
    }

    /// Treats a gain of the wall clock as time that may have passed for all requests.
    mutating func recordClockGain(_ gain: Nanoseconds, effects: inout Effects) {
        for index in locks.used {
            guard let validUntil = locks[index].machine.recordClockGain(gain, at: effects.context) else { continue }
            effects.answer(.validityReduced(locks[index].id, validUntil: validUntil))
        }
    }

    mutating func shutDown(effects: inout Effects) {
        for index in locks.used { locks[index].shutDown(ahead: waiting.ahead(of: index), effects: &effects) }
    }
}

// MARK: - When an attempt begins

extension Requests {
    /// Does what ``Waiting`` has decided.
    ///
    /// A turn can lead to further turns, as when an attempt fails at once. They join this loop. Nothing below it may call it again, or the
    /// stack would grow with the length of the queue.
    private mutating func takeTurns(effects: inout Effects) {
        while let (index, turn) = waiting.nextTurn() {
            switch turn {
            case .pause(let end) where effects.now < locks[index].request.deadline:
                locks[index].pause(until: end, at: effects.now)
            case .tryNow, .pause: tryNow(index, effects: &effects)
            case .queued(let count):
                // Its first attempt must come before the waiters of other processes that arrive later, so it needs an order.
                if effects.policy.hasQueues, locks[index].request.deadline > effects.now {
                    locks[index].queue = QueueState()
                    effects.nodes.sampleClocks(&effects.batch)
                }
                effects.report(.queued(locks[index].id, behind: count))
            case .overdue:
                locks[index].wait = .overdue
                hurryHead(of: index, at: effects.context)
            case .refuse(let refusal): locks[index].refuse(refusal, effects: &effects)
            case .refuseBehindHolder(let holder):
                let votes: [Vote] = locks[holder].machine.attempt.tally.votes.map {
                    $0 == .granted ? .heldByAnother : .notAsked
                }
                var refusal = Refusal(reason: .heldByAnother, attempts: 0, votes: votes)
                refusal.ahead = .holder
                locks[index].refuse(refusal, effects: &effects)
            }
        }
    }

    /// Begins an attempt, or lets it wait for capacity.
    private mutating func tryNow(_ index: Int, effects: inout Effects) {
        guard backlog.mustWait(effects.nodes, at: effects.context) else {
            return beginAttempt(index, effects: &effects)
        }
        guard backlog.addAttempt(of: &locks[index], nodes: effects.nodes, at: effects.context) else {
            return failWithoutCapacity(index, effects: &effects)
        }
        hurryHead(of: index, at: effects.context)
    }

    private mutating func beginAttempt(_ index: Int, effects: inout Effects) {
        precondition(!effects.batch.isShuttingDown, "cannot begin an attempt during shutdown")
        let token = counters.propose(for: locks[index].request, at: effects.now)
        // A plain SET until there is contention, because it costs a node least.
        let isContended =
            locks[index].machine.attempt.number > 0 || locks[index].request.mode != .exclusive
            || locks[index].queue != nil || waiting.isListening(for: index)
        if isContended {
            locks[index].prepareContendedAttempt(
                waits: !waiting.isCompanion(index), permits: &permits, effects: &effects)
        }
        let unfenced: Verb.Acquisition = isContended ? .contended : .plain
        let acquisition: Verb.Acquisition = token.map { .fenced(proposedToken: $0) } ?? unfenced
        followUp(locks[index].acquire(acquisition, effects: &effects), of: index, effects: &effects)
    }

    private mutating func failWithoutCapacity(_ index: Int, effects: inout Effects) {
        backlog.reportOverload(&effects.batch)
        backlog.remove(index)
        followUp(locks[index].failWithoutCapacity(effects: &effects), of: index, effects: &effects)
    }

    /// Shortens the time of an attempt in the backlog, if a request behind it is overdue and waits for its outcome.
    private mutating func hurryHead(of index: Int, at context: borrowing Context) {
        guard let head = waiting.headWithOverdue(of: index), backlog.hasAttempt(head) else { return }
        let until = min(locks[head].deadline(context.policy), context.now + Backlog.shortestWait(context.policy))
        locks[head].wait = .nextAttempt(at: until)
    }

    /// Passes the outcome of an attempt on to the requests that are queued behind it, and plans the next attempt.
    private mutating func followUp(
        _ outcome: LockSession.Outcome?, of index: Int, effects: inout Effects
    ) {
        switch outcome {
        case nil: return
        case .granted:
            // Renewals are staggered only if there are more leases than the smallest in-flight limit can renew at once.
            let groupSize = effects.policy.inFlightLimit.lowerBound
            if locks.heldCount >= groupSize {
                Backlog.staggerFirstRenewal(of: &locks[index].machine, group: index / groupSize)
            }
            waiting.recordGrant(index, at: effects.context)
        case .refused(let refusal):
            // A companion leaves at once, because a grant to the head would admit it again.
            if waiting.recordRefusal(index, refusal: refusal) { waiting.leave(index) }
        case .retry(let refusal):
            permits.giveBack(index)
            if waiting.recordRefusal(index, refusal: refusal) {
                locks[index].wait = .queued
                break
            }
            if refusal.reason == .heldByAnother,
                locks[index].request.deadline > effects.now + Limits.shortestWatchedWait
            {
                waiting.listen(for: index, effects: &effects)
            }
            if locks[index].planRetry(after: refusal, effects: &effects) { tryNow(index, effects: &effects) }
        }
    }
}

// MARK: - Nodes

extension Requests {
    /// Passes a vote to the request whose command it answers.
    ///
    /// - Parameter reply: What the node was asked and what it said; nil if it said nothing.
    mutating func record(
        _ vote: Vote, reply: (verb: Verb?, answer: Answer)? = nil, from node: Int, for purpose: Purpose,
        effects: inout Effects
    ) {
        guard let lock = purpose.lock, let index = locks.index(of: lock) else { return }
        switch purpose {
        case .attempt(_, let number), .raise(_, let number, _):
            let vote = checkCounter(in: vote, from: node, attempt: number, of: index, policy: effects.policy)
            effects.report(.vote(lock, node: node, vote))
            guard number == locks[index].machine.attempt.number else { return }
            let outcome =
                if case .raise(_, _, let round) = purpose {
                    locks[index].recordRaiseVote(vote, from: node, round: round, effects: &effects)
                } else {
                    locks[index].recordVote(vote, answer: reply?.answer, from: node, effects: &effects)
                }
            if let fencing = locks[index].machine.attempt.fencing, fencing.raises > 0 {
                counters.remember(fencing.token, of: locks[index].request.key)
            }
            followUp(outcome, of: index, effects: &effects)
        case .extend(_, let round):
            locks[index].recordRenewalVote(vote, reply: reply, from: node, round: round, effects: &effects)
        case .repair(_, let round): locks[index].recordRepair(vote, from: node, round: round, effects: &effects)
        case .lookup:
            // A companion has gone back to the queue, where it gets the answer of the head.
            if waiting.ahead(of: index) == nil,
                let refusal = locks[index].recordLookup(reply?.answer, from: node, policy: effects.policy)
            {
                waitForHolder(index, refusal: refusal, effects: &effects)
            }
        case .release: locks[index].recordReleaseVote(vote, from: node, effects: &effects)
        case .adminRequest, .none: break
        }
        takeTurns(effects: &effects)
    }

    /// Acts on a ``HolderLookup`` that has found a holder, also for the requests that are queued behind this one.
    private mutating func waitForHolder(_ index: Int, refusal: Refusal, effects: inout Effects) {
        for waiter in [index] + waiting.queued(behind: index) { locks[waiter].endInterruption(at: effects.context) }
        if locks[index].request.deadline <= effects.now {
            locks[index].refuse(refusal, effects: &effects)
        } else {
            locks[index].pause(until: locks[index].deadline(effects.policy), at: effects.now)
        }
        waiting.recordRefusal(index, refusal: refusal)
    }

    /// Fails a vote that reports an implausible fencing counter. A plausible one is remembered, so that the next proposal exceeds it.
    private mutating func checkCounter(in vote: Vote, from node: Int, attempt: UInt32, of index: Int, policy: Policy)
        -> Vote
    {
        guard case .fencingTokenTooLow(let counter) = vote else { return vote }
        // For an attempt that is over, no other node can confirm a counter beyond the clocks.
        let isCurrent = attempt == locks[index].machine.attempt.number
        let isPlausible =
            isCurrent
            ? locks[index].machine.recordCounter(counter, from: node, policy: policy)
            : counter <= Limits.fencingProposal
        guard isPlausible else { return .failed(.implausibleCounter(counter)) }
        counters.remember(counter, of: locks[index].request.key)
        return vote
    }

    mutating func receive(_ event: Nodes.Event, of node: Int, effects: inout Effects) {
        switch event {
        case .failed(let purpose, let failure): record(.failed(failure), from: node, for: purpose, effects: &effects)
        case .pendingAgain(let purpose): record(.pending, from: node, for: purpose, effects: &effects)
        case .keysShortened(let time):
            for index in locks.used {
                followUp(
                    locks[index].handleShortenedKeys(on: node, by: time, effects: &effects), of: index,
                    effects: &effects)
                takeTurns(effects: &effects)
            }
        case .listening: waiting.subscribeAll(on: node, effects: &effects)
        case .subscriptionsLost: waiting.forgetSubscriptions(on: node)
        case .subscription(let id?, isConfirmed: false): waiting.forgetSubscription(of: id, on: node)
        case .subscription(let id, _):
            // A notification before the subscription was not received.
            if let head = id.flatMap(waiting.head) { notify(head, by: node, effects: &effects) }
        case .received(let message, let name):
            for head in waiting.heads(listeningTo: name) {
                switch message {
                case .turn(let order) where order != locks[head].queue?.entry.order: break
                case .turn, .free: notify(head, by: node, isTurn: message != .free, effects: &effects)
                }
            }
        }
    }

    /// Call it when the availability of a node has changed.
    mutating func updateInterruptions(_ effects: borrowing Effects) {
        for index in locks.used where locks[index].machine.isUndecided && waiting.ahead(of: index) != .holder {
            let before = locks[index].request.deadline
            locks[index].updateInterruption(effects)
            let deadline = locks[index].request.deadline
            switch (locks[index].machine.state, locks[index].wait) {
            case (.idle, .overdue) where deadline > before:
                locks[index].wait = .queued
                waiting.resumeWait(of: index)
            case (.idle, .nextAttempt(let until)) where deadline < before && !backlog.hasAttempt(index):
                locks[index].wait = .nextAttempt(at: min(until, deadline))
            default: break
            }
        }
    }

    private mutating func notify(_ index: Int, by node: Int, isTurn: Bool = false, effects: inout Effects) {
        if locks[index].receiveNotification(from: node, isTurn: isTurn), !backlog.hasAttempt(index) {
            tryNow(index, effects: &effects)
            takeTurns(effects: &effects)
        }
    }
}

// MARK: - After each input

extension Requests {
    /// Follows up all changes, and begins the attempts and renewals that have become possible.
    mutating func settle(effects: inout Effects) {
        applyChanges(effects: &effects)
        while waiting.advance(effects: &effects) || admitNext(effects: &effects) {
            takeTurns(effects: &effects)
            applyChanges(effects: &effects)
        }
    }

    mutating func applyChanges(effects: inout Effects) {
        while let index = locks.nextChange() {
            // A renewal that fails at once may begin the next one.
            while locks[index].machine.hasUnsentRenewal, !backlog.mustWait(effects.nodes, at: effects.context) {
                locks[index].sendRenewal(effects: &effects)
            }
            if locks[index].machine.hasUnsentRenewal { backlog.addRenewal(of: locks[index], policy: effects.policy) }
            if !locks[index].machine.isHeld, !locks[index].machine.isUndecided {
                waiting.leave(index)
                permits.giveBack(index)
            }
            if backlog.isStale(locks[index]) { backlog.remove(index) }
            locks.settle(index, policy: effects.policy)
        }
    }

    /// Returns false if the backlog is empty, or the nodes have no capacity.
    private mutating func admitNext(effects: inout Effects) -> Bool {
        guard !backlog.isEmpty,
            effects.nodes.hasCapacity(at: effects.context, waitsForStalled: true, isRenewal: backlog.hasRenewals)
        else { return false }
        let onlyRenewals = backlog.hasRenewals && !effects.nodes.hasCapacity(at: effects.context, waitsForStalled: true)
        switch backlog.admit(locks, onlyRenewals: onlyRenewals, at: effects.context) {
        case .attempt(let index): beginAttempt(index, effects: &effects)
        case .renewal(let index): locks[index].sendRenewal(effects: &effects)
        case .none: break
        }
        return true
    }
}

// MARK: - Time

extension Requests {
    /// Calls the requests that are due. A request that stays due is set aside, so that the others get their call and the driver gets its
    /// thread back.
    mutating func handleTimer(effects: inout Effects) {
        waiting.handleTimer(effects: &effects)
        // `callsInARow` stops one request that stays due. `calls` stops several that stay due in turn.
        var calls = Limits.callsPerTimer * (locks.count + 1)
        var latest = -1
        var callsInARow = 0
        var setAside = [LockID]()
        while calls > 0, let (deadline, index) = locks.deadlines.first, deadline <= effects.now {
            callsInARow = index == latest ? callsInARow + 1 : 1
            latest = index
            guard callsInARow <= Limits.callsPerTimer else {
                locks.setAside(index)
                setAside.append(locks[index].id)
                continue
            }
            calls -= 1
            if locks[index].deadline(effects.policy) <= effects.now { handleTimer(of: index, effects: &effects) }
            locks.markChanged(index)
            takeTurns(effects: &effects)
            applyChanges(effects: &effects)
        }
        // Put them back on the timer. The driver's `ProgressWatch` notices if they stay due.
        for index in setAside.compactMap(locks.index) { locks.markChanged(index) }
    }

    private mutating func handleTimer(of index: Int, effects: inout Effects) {
        if backlog.hasRenewal(index), let reason = locks[index].machine.lease.dueLoss(at: effects.context),
            reason != .maximumHold
        {
            backlog.reportOverload(&effects.batch)
            locks[index].lose(
                reason, votes: effects.nodes.failuresWithoutCapacity(at: effects.context).map { .failed($0.failure) },
                effects: &effects)
            return
        }
        guard locks[index].machine.state == .idle else {
            return followUp(locks[index].handleTimer(effects: &effects), of: index, effects: &effects)
        }
        switch locks[index].wait {
        case .queued, .overdue:
            if locks[index].interruption.hasOccurred { waiting.forgetOutage(aheadOf: index) }
            waiting.endWait(of: index)
        case .nextAttempt where backlog.hasAttempt(index): failWithoutCapacity(index, effects: &effects)
        case .nextAttempt: tryNow(index, effects: &effects)
        }
    }
}
