/// What a request waits for until it has its answer: a state machine.
///
///                  behind another request           its deadline passes
///     arrival ─────────────────────────────▶ queued ────────────────────▶ overdue
///        │                                    │  ▲  ◀────────────────────    │
///        │ first for its resource    its turn │  │   an outage moves the     │ its turn
///        │                                    │  │   deadline                │
///        │    ┌───────────────────────────────┴──┼───────────────────────────┘
///        │    │                                  │ a companion's attempt fails
///        ▼    ▼      the nodes have capacity     │
///        capacity ─────────────────────────────▶ votes ────────▶ granted
///           ▲                                    │
///           │ a notification, or the timer       │ the attempt fails
///           └────────────── backoff ◀────────────┘
///
/// A request passes through `capacity` at once unless the nodes are busy. If its time there runs out, that counts as a failed attempt. On
/// stores without wait queues, a turn may begin with a `backoff`.
///
/// A failed attempt ends the request if it has no time or attempts left. In `queued` and `overdue`, a request is refused without an attempt
/// of its own, by the answer to a request ahead. A cancellation or a shutdown ends every state.
///
/// Only this file changes the state. ``Waiting`` keeps the order of the requests for each resource, and the ``Backlog`` keeps the order of
/// those that wait for capacity.
enum Wait: Hashable, Sendable {
    /// Other requests of this process are ahead.
    case queued
    /// The request is still queued after its deadline, because no answer is known yet.
    case overdue
    /// The attempt is in the ``Backlog``, and fails at this instant.
    case capacity(until: Instant)
    /// An attempt is under way.
    case votes
    /// The next attempt begins at this instant, or earlier after a notification.
    case backoff(until: Instant)

    /// When the state ends unless something else happens. The ``LockMachine`` has the deadlines of an attempt.
    func end(for request: borrowing AcquireRequest) -> Instant {
        switch self {
        case .queued: request.deadline
        case .capacity(let end), .backoff(let end): end
        case .overdue, .votes: .distantFuture
        }
    }

    fileprivate mutating func shorten(to limit: Instant) {
        switch self {
        case .capacity(let end): self = .capacity(until: min(end, limit))
        case .backoff(let end): self = .backoff(until: min(end, limit))
        case .queued, .overdue, .votes: break
        }
    }
}

// MARK: - In the queue

extension Requests {
    /// arrival → queued, or its turn
    mutating func enqueue(_ index: Int, effects: inout Effects) {
        let key = ResourceKey(bytes: locks[index].request.key, isList: locks[index].request.mode == .several)
        // Behind a holder of this process, the request waits for that holder, and not for the nodes.
        if !isHolder(waiting.head(of: key)) { locks[index].updateInterruption(effects) }
        guard let count = waiting.join(index, key: key, among: locks, at: effects.now) else { return }
        effects.report(.queued(locks[index].id, behind: count))
        guard locks[index].request.deadline > effects.now else { return endWait(of: index, at: effects.context) }
        // Its first attempt must come before the waiters of other processes that arrive later, so it needs an order.
        if effects.policy.hasQueues {
            locks[index].queue = QueueState()
            effects.nodes.sampleClocks(&effects.batch)
        }
    }

    private func isHolder(_ index: Int?) -> Bool { index.map { locks[$0].machine.hasLease } ?? false }

    /// What is ahead of a request in this process; nil unless it is queued.
    func ahead(of index: Int) -> Refusal.Ahead? {
        guard waiting.isQueued(index) else { return nil }
        return isHolder(waiting[contentionOf: index]?.head) ? .holder : .contender
    }

    /// queued → refused, or overdue if no answer is known yet
    private mutating func endWait(of index: Int, at context: borrowing Context) {
        if let head = waiting[contentionOf: index]?.head, isHolder(head) {
            waiting.refuse(index, with: Refusal(behindHolderOf: locks[head].machine.attempt.tally))
        } else if let refusal = waiting[contentionOf: index]?.latestRefusal {
            waiting.refuse(index, with: refusal.forQueuedRequest)
        } else {
            locks[index].wait = .overdue
            waiting.setOverdue(true, for: index)
            hurryHead(of: index, at: context)
        }
    }

    /// overdue → refused
    private mutating func answerOverdue(behind index: Int, at context: borrowing Context) {
        for overdue in waiting.overdue(inContentionOf: index) { endWait(of: overdue, at: context) }
    }

    /// Shortens the time of an attempt in the backlog, if a request behind it is overdue and waits for its outcome.
    private mutating func hurryHead(of index: Int, at context: borrowing Context) {
        guard let head = waiting.headWithOverdue(of: index), case .capacity = locks[head].wait else { return }
        locks[head].wait.shorten(to: context.now + Backlog.shortestWait(context.policy))
    }
}

// MARK: - Attempts

extension Requests {
    /// Gives their turns to the requests that ``Waiting`` has chosen.
    ///
    /// A turn can lead to further turns, as when an attempt fails at once. They join this loop. Nothing below it may call it again, or the
    /// stack would grow with the length of the queue.
    mutating func takeTurns(effects: inout Effects) {
        while let (index, turn) = waiting.nextTurn() {
            switch turn {
            case .pause(let end) where effects.now < locks[index].request.deadline:
                backOff(index, until: end, at: effects.now)
            case .tryNow, .pause: tryNow(index, effects: &effects)
            case .refuse(let refusal): locks[index].refuse(refusal, effects: &effects)
            }
        }
    }

    /// queued, overdue or backoff → capacity
    private mutating func tryNow(_ index: Int, effects: inout Effects) {
        guard backlog.mustWait(effects.nodes, at: effects.context) else {
            return beginAttempt(index, effects: &effects)
        }
        guard let end = backlog.addAttempt(of: &locks[index], nodes: effects.nodes, at: effects.context) else {
            return failWithoutCapacity(index, effects: &effects)
        }
        locks[index].wait = .capacity(until: end)
        hurryHead(of: index, at: effects.context)
    }

    /// capacity → votes
    mutating func beginAttempt(_ index: Int, effects: inout Effects) {
        precondition(!effects.batch.isShuttingDown, "cannot begin an attempt during shutdown")
        locks[index].wait = .votes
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

    /// capacity → votes, all of which have failed
    private mutating func failWithoutCapacity(_ index: Int, effects: inout Effects) {
        backlog.reportOverload(&effects.batch)
        backlog.remove(index)
        locks[index].wait = .votes
        followUp(locks[index].failWithoutCapacity(effects: &effects), of: index, effects: &effects)
    }

    /// votes → granted, refused, backoff or queued. The outcome also answers the overdue requests for the resource.
    mutating func followUp(_ outcome: LockSession.Outcome?, of index: Int, effects: inout Effects) {
        switch outcome {
        case nil: return
        case .granted: recordGrant(to: index, at: effects.context)
        case .refused(let refusal):
            // A companion leaves at once, because a grant to the head would admit it again.
            if recordRefusal(refusal, of: index, at: effects.context) { waiting.leave(index) }
        case .retry(let refusal):
            permits.giveBack(index)
            if recordRefusal(refusal, of: index, at: effects.context) {
                locks[index].wait = .queued
            } else {
                planRetry(of: index, after: refusal, effects: &effects)
            }
        }
    }

    private mutating func recordGrant(to index: Int, at context: borrowing Context) {
        // Renewals are staggered only if there are more leases than the smallest in-flight limit can renew at once.
        let groupSize = context.policy.inFlightLimit.lowerBound
        if locks.heldCount >= groupSize {
            Backlog.staggerFirstRenewal(of: &locks[index].machine, group: index / groupSize)
        }
        waiting.recordGrant(index, at: context.now)
        // An overdue request has just got its turn, or is refused. If it waited for more outcomes, its answer would have no deadline.
        if !waiting.isQueued(index) { answerOverdue(behind: index, at: context) }
        // A shared holder leaves, so that the next request may ask.
        if locks[index].request.mode.hasSharedHolders { waiting.leave(index) }
    }

    /// Split votes answer no other request, until they count as an outage.
    ///
    /// - Returns: Whether the request was a companion, and now waits in the queue.
    @discardableResult
    private mutating func recordRefusal(_ refusal: Refusal, of index: Int, at context: borrowing Context) -> Bool {
        guard !refusal.isSplit || refusal.reason != .heldByAnother else {
            waiting.recordSplit(index)
            return false
        }
        let wasCompanion = waiting.recordRefusal(index, refusal: refusal)
        answerOverdue(behind: index, at: context)
        return wasCompanion
    }

    /// votes → backoff
    private mutating func planRetry(of index: Int, after refusal: Refusal, effects: inout Effects) {
        let isContended = refusal.reason == .heldByAnother
        if isContended, locks[index].request.deadline > effects.now + Limits.shortestWatchedWait {
            waiting.listen(for: index, effects: &effects)
        }
        let next = locks[index].nextAttempt(after: refusal, effects: &effects)
        backOff(index, until: next, at: effects.now)
        let retryAt = locks[index].deadline(effects.policy)
        let waited = effects.now - locks[index].requestedAt
        effects.report(.refused(locks[index].id, refusal, retryAt: retryAt, waited: waited))
        // An attempt in an outage may fail at once. The timer begins it, so that the stack does not grow.
        if isContended, next <= effects.now { tryNow(index, effects: &effects) }
    }

    /// A last attempt is made at the deadline, and not skipped. Only split votes lead to attempts after it.
    private mutating func backOff(_ index: Int, until end: Instant, at now: Instant) {
        let deadline = locks[index].request.deadline
        locks[index].wait = .backoff(until: now < deadline ? min(end, deadline) : end)
    }
}

// MARK: - What ends a wait

extension Requests {
    /// Call it at the ``Wait/end(for:)``.
    mutating func handleEndOfWait(of index: Int, effects: inout Effects) {
        switch locks[index].wait {
        case .queued:
            if locks[index].interruption.hasOccurred { waiting.forgetOutage(aheadOf: index) }
            endWait(of: index, at: effects.context)
        case .capacity: failWithoutCapacity(index, effects: &effects)
        case .backoff: tryNow(index, effects: &effects)
        case .overdue, .votes: break
        }
    }

    /// Ends a backoff early, because the node may be free.
    mutating func notify(_ index: Int, by node: Int, isTurn: Bool = false, effects: inout Effects) {
        guard locks[index].receiveNotification(from: node, isTurn: isTurn), case .backoff = locks[index].wait else {
            return
        }
        tryNow(index, effects: &effects)
        takeTurns(effects: &effects)
    }

    /// Moves the deadlines of requests by their ``Interruption``. Call it when the availability of a node has changed.
    mutating func updateInterruptions(_ effects: borrowing Effects) {
        for index in locks.used where locks[index].machine.isUndecided && ahead(of: index) != .holder {
            let before = locks[index].request.deadline
            locks[index].updateInterruption(effects)
            let deadline = locks[index].request.deadline
            switch locks[index].wait {
            case .overdue where deadline > before:
                locks[index].wait = .queued
                waiting.setOverdue(false, for: index)
            case .backoff where deadline < before: locks[index].wait.shorten(to: deadline)
            default: break
            }
        }
    }

    /// Acts on a ``HolderLookup`` that has found a holder, also for the requests that are queued behind this one.
    mutating func waitForHolder(_ index: Int, refusal: Refusal, effects: inout Effects) {
        for waiter in [index] + waiting.queued(behind: index) { locks[waiter].endInterruption(at: effects.context) }
        let deadline = locks[index].request.deadline
        if deadline <= effects.now {
            locks[index].refuse(refusal, effects: &effects)
        } else {
            locks[index].wait.shorten(to: deadline)
        }
        recordRefusal(refusal, of: index, at: effects.context)
    }
}
