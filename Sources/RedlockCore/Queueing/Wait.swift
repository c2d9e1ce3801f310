/// What a request waits for until it has its answer: a state machine.
///
///                  behind another request           its deadline passes
///     arrival ─────────────────────────────▶ queued ────────────────────▶ overdue
///        │                                    │  ▲  ◀────────────────────    │
///        │ first for its resource    its turn │  │   a node comes or goes    │ its turn
///        │                                    │  │                           │
///        │    ┌───────────────────────────────┴──┼───────────────────────────┘
///        │    │                                  │ a companion's attempt fails
///        ▼    ▼      the nodes have capacity     │
///        capacity ─────────────────────────────▶ votes ────────▶ granted
///           ▲                                    │
///           │ a notification, or the timer       │ the attempt fails
///           └────────────── backoff ◀────────────┘
///
/// A request passes through `capacity` at once unless the nodes are busy. If its time there runs out, that counts as a failed attempt. On
/// stores without wait queues, a turn may begin with a `backoff`. A companion gets its turn while it is still in the queue.
///
/// A failed attempt ends the request if it has no time or attempts left. In `queued` and `overdue`, a request is refused without an attempt
/// of its own, by a ``SharedRefusal``, and in `backoff` by a ``HolderLookup``. A cancellation or a shutdown ends every state.
///
/// Only this file changes the state. ``LocalQueues`` keeps the order of the requests for each resource, and the ``Backlog`` keeps the order of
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

extension Sessions {
    /// arrival → queued, or its turn
    mutating func enqueue(_ index: Int, effects: inout Effects) {
        let key = ResourceKey(bytes: table[index].request.key, isList: table[index].request.mode == .several)
        // Behind a holder of this process, the request waits for that holder, and not for the nodes.
        if !isHolder(localQueues.head(of: key)) { table[index].updateOutageAllowance(effects) }
        guard let count = localQueues.join(index, key: key, wanting: table[index].want, at: effects.now) else { return }
        effects.reportStep(.queued(table[index].id, behind: count))
        guard table[index].request.deadline > effects.now else { return endWait(of: index, effects: &effects) }
        // Its first attempt must come before the waiters of other processes that arrive later, so it needs an order.
        if effects.policy.hasQueues {
            table[index].queue = QueueState()
            effects.nodes.sampleClocks(&effects.batch)
        }
    }

    private func isHolder(_ index: Int?) -> Bool { index.map { table[$0].machine.hasLease } ?? false }

    /// What is ahead of a request in this process; nil unless it is queued.
    func ahead(of index: Int) -> Refusal.Ahead? {
        guard localQueues.isQueued(index) else { return nil }
        return isHolder(localQueues.head(for: index)) ? .holder : .contender
    }

    /// The latest outcome for a request's resource; nil if none is known.
    private func sharedRefusal(for index: Int) -> SharedRefusal? {
        guard let head = localQueues.head(for: index), isHolder(head) else {
            return localQueues.latestRefusal(for: index)
        }
        return SharedRefusal(behind: table[head])
    }

    /// What the head of a request's contention wants, if it waits for the lock and has time left.
    private func waitingHead(for index: Int, at now: Instant) -> [Want] {
        guard let head = localQueues.head(for: index), table[head].machine.isUndecided,
            now < table[head].request.deadline
        else { return [] }
        return [table[head].want]
    }

    /// queued → refused, or overdue if no answer is known that is true for this request
    private mutating func endWait(of index: Int, effects: inout Effects) {
        let shared = sharedRefusal(for: index)
        if let shared, shared.answers(table[index], behind: waitingHead(for: index, at: effects.now)) {
            return refuseQueued(index, with: shared, effects: &effects)
        }
        table[index].wait = .overdue
        localQueues[hasOverdueWith: index] = true
        hurryHead(of: index, at: effects.context)
    }

    /// Hurries the head of a contention while a request is overdue, because that request depends on the head's next outcome.
    private mutating func hurryHead(of index: Int, at context: borrowing Context) {
        guard localQueues[hasOverdueWith: index], let head = localQueues.head(for: index) else { return }
        switch table[head].wait {
        case .capacity: table[head].wait.shorten(to: context.now + Backlog.shortestWait(context.policy))
        // Without a refusal, the backoff follows split votes, and must not be cut short.
        case .backoff where localQueues.latestRefusal(for: index) != nil: table[head].wait.shorten(to: context.now)
        default: break
        }
    }

    /// overdue → refused, or its turn. Call it with the request that has just had an outcome.
    ///
    /// If the head has been granted or goes on waiting, its next outcome may be far off. So no request stays overdue then: one that gets no
    /// answer can share the lock with all that are ahead, and makes its last attempt beside them.
    private mutating func answerOverdue(after index: Int, effects: inout Effects) {
        guard exchange(&localQueues[hasOverdueWith: index], with: false),
            let shared = sharedRefusal(for: index)
        else { return }
        let isLastChance = !localQueues.isQueued(index) && table[index].machine.state != .ended
        var waiters = waitingHead(for: index, at: effects.now)
        for other in localQueues.waiters(with: index) where other != index && !localQueues.isCompanion(other) {
            if effects.now < table[other].request.deadline {
                if !waiters.contains(table[other].want) { waiters.append(table[other].want) }
            } else if shared.answers(table[other], behind: waiters) {
                refuseQueued(other, with: shared, effects: &effects)
            } else if !isLastChance {
                localQueues[hasOverdueWith: index] = true
            } else if !localQueues.admitLastAttempt(of: other) {
                refuseQueued(other, with: shared, effects: &effects)
            }
        }
    }

    private mutating func refuseQueued(_ index: Int, with shared: SharedRefusal, effects: inout Effects) {
        table[index].refuse(shared.refusal, effects: &effects)
        localQueues.leave(index)
    }
}

// MARK: - Attempts

extension Sessions {
    /// Gives their turns to the requests that ``LocalQueues`` has chosen.
    ///
    /// A turn can lead to further turns, as when an attempt fails at once. They join this loop. Only `applyChanges` may call it, or the
    /// stack would grow with the length of the queue.
    mutating func takeTurns(effects: inout Effects) {
        while let (index, turn) = localQueues.nextTurn() {
            switch turn {
            case .backOff(let end) where effects.now < table[index].request.deadline:
                backOff(index, until: end, at: effects.now)
            case .tryNow, .backOff: tryNow(index, effects: &effects)
            }
        }
    }

    /// queued, overdue or backoff → capacity
    private mutating func tryNow(_ index: Int, effects: inout Effects) {
        guard backlog.mustWait(effects.nodes, at: effects.context) else {
            return beginAttempt(index, effects: &effects)
        }
        guard let end = backlog.addAttempt(of: &table[index], nodes: effects.nodes, at: effects.context) else {
            return failWithoutCapacity(index, effects: &effects)
        }
        table[index].wait = .capacity(until: end)
        hurryHead(of: index, at: effects.context)
    }

    /// capacity → votes
    mutating func beginAttempt(_ index: Int, effects: inout Effects) {
        precondition(!effects.batch.isShuttingDown, "cannot begin an attempt during shutdown")
        table[index].wait = .votes
        let token = counters.propose(for: table[index].request, at: effects.now)
        // A plain SET until there is contention, because it costs a node least.
        let isContended =
            table[index].machine.attempt.number > 0 || table[index].request.mode != .exclusive
            || table[index].queue != nil || localQueues.isListening(for: index)
        if isContended {
            table[index].prepareContendedAttempt(
                waits: joinsQueues(index, effects: effects), permits: &permits, effects: &effects)
        }
        let unfenced: Verb.Acquisition = isContended ? .contended : .plain
        let acquisition: Verb.Acquisition = token.map { .fenced(proposedToken: $0) } ?? unfenced
        followUp(table[index].acquire(acquisition, effects: &effects), of: index, effects: &effects)
    }

    /// capacity → refused, backoff or queued, as after an attempt that all nodes have failed
    private mutating func failWithoutCapacity(_ index: Int, effects: inout Effects) {
        backlog.reportOverload(&effects.batch)
        backlog.remove(index)
        followUp(table[index].failWithoutCapacity(effects: &effects), of: index, effects: &effects)
    }

    /// votes → granted, refused, backoff or queued. The outcome also answers the overdue requests for the resource.
    mutating func followUp(_ outcome: LockSession.Outcome?, of index: Int, effects: inout Effects) {
        switch outcome {
        case nil: return
        case .granted: recordGrant(to: index, effects: &effects)
        case .refused(let refusal):
            // A companion leaves at once, because a grant to the head would admit it again.
            if recordRefusal(refusal, of: index, effects: &effects) { localQueues.leave(index) }
        case .retry(let refusal):
            permits.giveBack(index)
            // This comes first, because it gives a lone request the contention that keeps the refusal.
            if refusal.reason == .heldByAnother,
                table[index].request.deadline > effects.now + Limits.shortestWatchedWait
            {
                localQueues.listen(for: index, effects: &effects)
            }
            if recordRefusal(refusal, of: index, effects: &effects) {
                table[index].wait = .queued
            } else {
                planRetry(of: index, after: refusal, effects: &effects)
            }
        }
    }

    private mutating func recordGrant(to index: Int, effects: inout Effects) {
        // Renewals are staggered only if there are more leases than the smallest in-flight limit can renew at once.
        let groupSize = effects.policy.inFlightLimit.lowerBound
        if table.heldCount >= groupSize {
            Backlog.staggerFirstRenewal(of: &table[index].machine, group: index / groupSize)
        }
        localQueues.recordGrant(index, at: effects.now)
        if !localQueues.isQueued(index) { answerOverdue(after: index, effects: &effects) }
        // A shared holder leaves, so that the next request may ask.
        if table[index].request.mode.hasSharedHolders { localQueues.leave(index) }
    }

    /// Split votes answer no other request, until they count as an outage.
    ///
    /// - Returns: Whether the request was a companion, and now waits in the queue.
    @discardableResult
    private mutating func recordRefusal(_ refusal: Refusal, of index: Int, effects: inout Effects) -> Bool {
        guard !refusal.isSplit || refusal.reason != .heldByAnother else {
            localQueues.recordSplit(index)
            return false
        }
        let wasCompanion = localQueues.recordRefusal(
            index, refusal: refusal, askedAt: table[index].machine.attempt.askedAt)
        answerOverdue(after: index, effects: &effects)
        return wasCompanion
    }

    /// votes → backoff
    private mutating func planRetry(of index: Int, after refusal: Refusal, effects: inout Effects) {
        let polls = mustPoll(index, effects: effects)
        let next = table[index].nextAttempt(after: refusal, polls: polls, effects: &effects)
        backOff(index, until: next, at: effects.now)
        let retryAt = table[index].deadline(effects.policy)
        let waited = effects.now - table[index].requestedAt
        effects.reportStep(.refused(table[index].id, refusal, retryAt: retryAt, waited: waited))
        if table[index].request.deadline == .distantFuture { effects.report(.stillWaiting(table[index].id, refusal)) }
        // An attempt in an outage may fail at once. The timer begins it, so that the stack does not grow.
        if refusal.reason == .heldByAnother, next <= effects.now { tryNow(index, effects: &effects) }
    }

    /// Whether an attempt takes a place in the nodes' wait queues.
    ///
    /// The nodes keep a free lock for the first waiter, so one that polls would leave it idle. Such a request takes a place only behind
    /// shared holders. They can overlap forever, unless a waiter holds the new ones back.
    private func joinsQueues(_ index: Int, effects: borrowing Effects) -> Bool {
        guard !localQueues.isCompanion(index) else { return false }
        return !mustPoll(index, effects: effects) || table[index].refusals.blockers.hasSharedHolders
    }

    /// Whether a request polls at the retry delay, because no notification would tell it of its turn.
    private func mustPoll(_ index: Int, effects: borrowing Effects) -> Bool {
        effects.policy.hasQueues
            && !(localQueues.canListen(for: index) && effects.nodes.canNotify(effects.policy))
    }

    /// A last attempt is made at the deadline, and not skipped. Only split votes lead to attempts after it.
    private mutating func backOff(_ index: Int, until end: Instant, at now: Instant) {
        let deadline = table[index].request.deadline
        table[index].wait = .backoff(until: now < deadline ? min(end, deadline) : end)
    }
}

// MARK: - What ends a wait

extension Sessions {
    /// Call it at the ``Wait/end(for:)``.
    mutating func handleEndOfWait(of index: Int, effects: inout Effects) {
        switch table[index].wait {
        case .queued:
            if table[index].outageAllowance.hasOccurred { localQueues.forgetOutage(aheadOf: index) }
            endWait(of: index, effects: &effects)
        case .capacity: failWithoutCapacity(index, effects: &effects)
        case .backoff: tryNow(index, effects: &effects)
        case .overdue, .votes: break
        }
    }

    /// Ends a backoff early, because the node may be free.
    mutating func notify(_ index: Int, by node: Int, isTurn: Bool = false, effects: inout Effects) {
        guard table[index].receiveNotification(from: node, isTurn: isTurn), case .backoff = table[index].wait else {
            return
        }
        tryNow(index, effects: &effects)
    }

    /// Shortens the backoff of the waiters that have to poll from now on. Their next attempt takes them out of the nodes' wait queues.
    mutating func beginPolling(effects: inout Effects) {
        for head in localQueues.listeningHeads where mustPoll(head, effects: effects) {
            guard case .backoff = table[head].wait else { continue }
            table[head].wait.shorten(to: effects.now + effects.policy.retryDelay(random: effects.context.random()))
        }
    }

    /// Moves the deadlines of requests by their ``OutageAllowance``. Call it when the availability of a node has changed.
    mutating func updateOutageAllowances(_ effects: borrowing Effects) {
        for index in table.used where table[index].machine.isUndecided && ahead(of: index) != .holder {
            let before = table[index].request.deadline
            table[index].updateOutageAllowance(effects)
            let deadline = table[index].request.deadline
            switch table[index].wait {
            case .overdue: table[index].wait = .queued
            // A pause after split votes may outlast the deadline, so only a deadline that has moved back shortens it.
            case .backoff where deadline < before: table[index].wait.shorten(to: deadline)
            default: break
            }
        }
    }

    /// Acts on a ``HolderLookup`` that has found a holder, also for the requests that are queued behind this one.
    mutating func waitForHolder(_ index: Int, refusal: Refusal, effects: inout Effects) {
        for waiter in [index] + localQueues.waiters(with: index) { table[waiter].endOutage(at: effects.context) }
        let deadline = table[index].request.deadline
        if deadline <= effects.now {
            table[index].refuse(refusal, effects: &effects)
        } else {
            table[index].wait.shorten(to: deadline)
        }
        recordRefusal(refusal, of: index, effects: &effects)
    }
}
