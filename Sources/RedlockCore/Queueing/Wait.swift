/// The state machine of a pending request, from its arrival until it is granted or refused.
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
/// A request waits in `capacity` only while the nodes are busy. A timeout there counts as a failed attempt.
/// ``Companions`` are requests that make attempts in parallel with the head of the local queue. A request for several
/// resources may be `asleep` in place of a `backoff`. A ``Standby`` renews its queue entry in place of an attempt, and
/// goes straight back to `backoff`.
///
/// A failed attempt ends the request if no time or attempts are left. A request can also be refused without an attempt
/// of its own: in `queued` and `overdue` by a ``SharedRefusal``, and in `backoff` by a ``HolderLookup``. A cancellation
/// or a shutdown ends the request in any state.
///
/// Only this file changes the state. ``LocalQueues`` orders the requests for each resource, and the ``Backlog`` orders
/// the requests that wait for capacity.
enum Wait: Hashable, Sendable {
    /// The session is in the local queue, behind other requests of this process.
    case queued
    /// The request's deadline has passed in the local queue. The request waits for the result of the next attempt on
    /// its resource, to learn whether the lock is available.
    case overdue
    /// The attempt is waiting in the ``Backlog``, and times out at the given instant.
    case capacity(until: Instant)
    /// An attempt is in flight, and the session is waiting for the nodes' votes.
    case votes
    /// The next attempt begins at the given instant, or earlier if a notification arrives.
    case backoff(until: Instant)
    /// The request is far back in its ``NameQueues``. Its next attempt begins when it has moved up, or at its deadline.
    case asleep

    /// Returns the time at which this state times out. The deadlines of an attempt in flight are kept by the
    /// ``LockMachine``.
    func end(for request: borrowing AcquireRequest) -> Instant {
        switch self {
        case .queued, .asleep: request.deadline
        case .capacity(let end), .backoff(let end): end
        case .overdue, .votes: .distantFuture
        }
    }

    fileprivate mutating func shorten(to limit: Instant) {
        switch self {
        case .capacity(let end): self = .capacity(until: min(end, limit))
        case .backoff(let end): self = .backoff(until: min(end, limit))
        case .asleep: self = .backoff(until: limit)
        case .queued, .overdue, .votes: break
        }
    }
}

// MARK: - In the queue

extension Sessions {
    /// Adds a new session to the local queue of its resource. The session either gets its turn immediately, or waits in
    /// the state `queued`.
    mutating func enqueue(_ index: Int, effects: inout Effects) {
        let key = ResourceKey(bytes: table[index].request.key, isList: table[index].request.mode == .several)
        // Extend the deadline for an outage, unless this process holds the lock. In that case the request is waiting
        // for the holder, not for the nodes.
        if !isHolder(localQueues.head(of: key)) { table[index].updateOutageAllowance(effects) }
        guard let count = localQueues.join(index, key: key, wanting: table[index].want) else { return }
        effects.reportStep(.queued(table[index].id, behind: count))
        guard table[index].request.deadline > effects.now else { return endWait(of: index, effects: &effects) }
        // Prepare the request's entry for the nodes' wait queues now, while it still waits locally. Its first attempt
        // can then rank ahead of requests that other processes made later.
        table[index].queue = QueueState()
        effects.nodes.sampleClocks(&effects.batch)
    }

    private func isHolder(_ index: Int?) -> Bool { index.map { table[$0].machine.hasLease } ?? false }

    /// Returns `holder` if the head of the session's local queue holds the lock, and otherwise `contender`. Returns nil
    /// if the session is not queued behind a head.
    func ahead(of index: Int) -> Refusal.Ahead? {
        guard localQueues.isQueued(index) else { return nil }
        return isHolder(localQueues.head(for: index)) ? .holder : .contender
    }

    /// Returns the refusal to report if the session's request times out in the local queue. If the head of the queue
    /// holds the lock, returns a refusal that names the head as the holder. Otherwise returns the latest refusal from
    /// the nodes, or nil if there is none.
    private func sharedRefusal(for index: Int) -> SharedRefusal? {
        guard let head = localQueues.head(for: index), isHolder(head) else {
            return localQueues.latestRefusal(for: index)
        }
        return SharedRefusal(behind: table[head])
    }

    /// Returns the lock mode that the head of this session's local queue is waiting for, as an array of one element.
    /// The array is empty if the head is no longer waiting, or is past its deadline.
    private func waitingHead(for index: Int, at now: Instant) -> [Want] {
        guard let head = localQueues.head(for: index), table[head].machine.isUndecided,
            now < table[head].request.deadline
        else { return [] }
        return [table[head].want]
    }

    /// Handles a request that reaches its deadline in the local queue. Refuses the request if a ``SharedRefusal`` shows
    /// that the lock is held. Otherwise the request waits for the next attempt's result. A remembered outage answers no
    /// request, because the nodes may have recovered since.
    private mutating func endWait(of index: Int, effects: inout Effects) {
        let shared = sharedRefusal(for: index)
        if let shared, !shared.isOutage, shared.answers(table[index], behind: waitingHead(for: index, at: effects.now))
        {
            return refuseQueued(index, with: shared, effects: &effects)
        }
        table[index].wait = .overdue
        localQueues[hasOverdueWith: index] = true
        hurryHead(of: index, at: effects.context)
    }

    /// Shortens the wait of the local queue's head if a request behind the head has passed its deadline. That request
    /// needs the result of the head's next attempt.
    private mutating func hurryHead(of index: Int, at context: borrowing Context) {
        guard localQueues[hasOverdueWith: index], let head = localQueues.head(for: index) else { return }
        switch table[head].wait {
        case .capacity: table[head].wait.shorten(to: context.now + Backlog.shortestWait(context.policy))
        case .asleep: table[head].wait.shorten(to: context.now)
        // If competing clients split the nodes' votes, `latestRefusal` is nil, and the full backoff applies.
        case .backoff where localQueues.latestRefusal(for: index) != nil: table[head].wait.shorten(to: context.now)
        default: break
        }
    }

    /// Handles the requests in the local queue whose deadlines have passed, after an attempt of session `index`.
    ///
    /// A request is refused if the ``SharedRefusal`` shows that it cannot have the lock. The remaining requests wait
    /// for the next attempt's result, or make a last attempt of their own if the lock has room for them.
    private mutating func answerOverdue(after index: Int, effects: inout Effects) {
        guard exchange(&localQueues[hasOverdueWith: index], with: false),
            let shared = sharedRefusal(for: index)
        else { return }
        // If session `index` remains the head, the next attempt may be too far off to wait for.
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
    /// Starts the attempt of each session whose turn has come in its local queue.
    ///
    /// If an attempt fails immediately, further sessions may get their turn, and the same loop handles them. Call this
    /// method only from `applyChanges`. If called from elsewhere, it could recurse once for each queued session.
    mutating func takeTurns(effects: inout Effects) {
        while let index = localQueues.nextTurn() { tryNow(index, effects: &effects) }
    }

    /// Starts an attempt, or adds it to the backlog if the nodes are busy.
    private mutating func tryNow(_ index: Int, effects: inout Effects) {
        guard backlog.mustWait(effects.nodes, at: effects.context), table[index].adoption == nil else {
            return beginAttempt(index, effects: &effects)
        }
        guard let end = backlog.addAttempt(of: &table[index], nodes: effects.nodes, at: effects.context) else {
            return failWithoutCapacity(index, effects: &effects)
        }
        table[index].wait = .capacity(until: end)
        hurryHead(of: index, at: effects.context)
    }

    /// Sends an attempt to the nodes.
    mutating func beginAttempt(_ index: Int, effects: inout Effects) {
        precondition(!effects.batch.isShuttingDown, "cannot begin an attempt during shutdown")
        table[index].wait = .votes
        if let adoption = table[index].adoption {
            return followUp(table[index].adopt(adoption, effects: &effects), of: index, effects: &effects)
        }
        // Use a plain SET until there is contention, because SET is the cheapest command for a node.
        let isContended =
            table[index].machine.attempt.number > 0 || table[index].request.mode != .exclusive
            || table[index].queue != nil || localQueues.isListening(for: index)
        if isContended {
            table[index].prepareContendedAttempt(
                waits: joinsQueues(index, effects: effects), permits: &permits, effects: &effects)
            if !localQueues[hasOverdueWith: index], let next = table[index].keepPlace(effects: &effects) {
                return backOff(index, until: next, at: effects.now)
            }
        }
        let token = counters.propose(for: table[index].request, at: effects.now)
        let unfenced: Verb.Acquisition = isContended ? .contended : .plain
        let acquisition: Verb.Acquisition = token.map { .fenced(proposedToken: $0) } ?? unfenced
        followUp(table[index].acquire(acquisition, effects: &effects), of: index, effects: &effects)
    }

    /// Fails an attempt that could not be sent in time because the nodes were busy. Every node counts as failed.
    private mutating func failWithoutCapacity(_ index: Int, effects: inout Effects) {
        backlog.reportOverload(&effects.batch)
        backlog.remove(index)
        followUp(table[index].failWithoutCapacity(effects: &effects), of: index, effects: &effects)
    }

    /// Handles the outcome of an attempt, both for its session and for the other requests in the same local queue.
    mutating func followUp(_ outcome: LockSession.Outcome?, of index: Int, effects: inout Effects) {
        switch outcome {
        case nil: return
        case .granted: recordGrant(to: index, effects: &effects)
        case .refused(let refusal):
            // The session has ended. If it is queued behind the local queue's head (see ``Companions``), remove it now,
            // so that it does not get another turn.
            if recordRefusal(refusal, of: index, effects: &effects) { localQueues.leave(index) }
        case .retry(let refusal):
            if let adoption = table[index].adoption {
                let next = table[index].planAdoption(adoption, after: refusal, effects: &effects)
                return backOff(index, until: next, at: effects.now)
            }
            permits.giveBack(index)
            updateNameQueue(of: index, after: refusal)
            // A request whose deadline has passed needs the next attempt, whether it is this one or queued behind it.
            if nameQueues.maySleep(index), effects.now < table[index].request.deadline,
                !localQueues[hasOverdueWith: index]
            {
                return sleep(index, effects: &effects)
            }
            // Subscribe before recording the refusal. The refusal is stored in the local queue, which may not exist
            // until `listen` creates it.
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

    /// Moves a request for several resources to the queue of the one that has blocked it; see ``NameQueues``.
    private mutating func updateNameQueue(of index: Int, after refusal: Refusal) {
        guard refusal.reason == .heldByAnother, let position = refusal.takenName,
            let name = NameList.names(in: table[index].request.key).dropFirst(Int(position)).first
        else { return nameQueues.leave(index) }
        nameQueues.join(index, for: ResourceKey(bytes: name), arrival: table[index].requestedAt)
    }

    /// Puts a request to sleep. It leaves the nodes' wait queues, which would otherwise reserve the resource for it.
    private mutating func sleep(_ index: Int, effects: inout Effects) {
        table[index].wait = .asleep
        guard let entry = table[index].queue, entry.hasEntries else { return }
        entry.leave(on: effects.nodes.all, for: table[index].request, effects: &effects)
    }

    /// Wakes a request that has moved up in its ``NameQueues``. Returns false if there was none.
    mutating func wakeNext(effects: inout Effects) -> Bool {
        guard let index = nameQueues.nextWoken() else { return false }
        if table[index].machine.state == .idle, table[index].wait == .asleep { tryNow(index, effects: &effects) }
        return true
    }

    private mutating func recordGrant(to index: Int, effects: inout Effects) {
        effects.nodes.startingSince = nil
        // Spread the renewals over time once this process holds `groupSize` leases. With fewer leases, all renewals can
        // be sent at once without exceeding the initial in-flight limit.
        let groupSize = effects.policy.inFlightLimit.lowerBound
        if table.heldCount >= groupSize {
            Backlog.staggerFirstRenewal(of: &table[index].machine, group: index / groupSize)
        }
        localQueues.recordGrant(index)
        if !localQueues.isQueued(index) { answerOverdue(after: index, effects: &effects) }
        // Read locks and semaphores allow several holders, so leave the local queue and let the next request try.
        if table[index].request.mode.hasSharedHolders { localQueues.leave(index) }
    }

    /// Shares a refusal with the other requests in the local queue. Split votes do not prove that the lock is held, so
    /// they are shared only if they are reported as an outage.
    ///
    /// - Returns: True if the session is behind the head of the queue (see ``Companions``), and must wait for its turn
    ///   again.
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

    /// Schedules the next attempt after a refusal.
    private mutating func planRetry(of index: Int, after refusal: Refusal, effects: inout Effects) {
        let polls = mustPoll(index, effects: effects)
        let next = table[index].nextAttempt(after: refusal, polls: polls, effects: &effects)
        backOff(index, until: next, at: effects.now)
        let retryAt = table[index].deadline(effects.policy)
        let waited = effects.now - table[index].requestedAt
        effects.reportStep(.refused(table[index].id, refusal, retryAt: retryAt, waited: waited))
        if table[index].request.deadline == .distantFuture { effects.report(.stillWaiting(table[index].id, refusal)) }
        // If the attempt failed because of contention and the retry is already due, retry here. After an outage, leave
        // the retry to the timer: the new attempt could fail immediately, and this method would recurse without limit.
        if refusal.reason == .heldByAnother, next <= effects.now { tryNow(index, effects: &effects) }
    }

    /// Whether the session's next attempt joins the nodes' wait queues.
    ///
    /// Normally, a polling request does not join. The nodes would reserve the free lock for it, and the lock would stay
    /// unused until the next poll.
    ///
    /// A polling request does join if it is waiting for readers or permit holders. Joining keeps out new holders, whose
    /// leases could otherwise overlap forever.
    private func joinsQueues(_ index: Int, effects: borrowing Effects) -> Bool {
        guard !localQueues.isCompanion(index) else { return false }
        return !mustPoll(index, effects: effects) || table[index].refusals.blockers.hasSharedHolders
    }

    /// Whether a request must poll at the retry delay, because it would not be notified of its turn.
    private func mustPoll(_ index: Int, effects: borrowing Effects) -> Bool {
        !(localQueues.canListen(for: index) && effects.nodes.canNotify(effects.policy))
    }

    /// Starts a backoff until `end`. If the request's deadline falls within the backoff, the backoff ends at the
    /// deadline, so that the request can make a last attempt.
    private mutating func backOff(_ index: Int, until end: Instant, at now: Instant) {
        let deadline = table[index].request.deadline
        table[index].wait = .backoff(until: now < deadline ? min(end, deadline) : end)
    }
}

// MARK: - What ends a wait

extension Sessions {
    /// Handles the timeout of a session's ``Wait`` state. Call this method at the time that ``Wait/end(for:)`` returns.
    mutating func handleEndOfWait(of index: Int, effects: inout Effects) {
        switch table[index].wait {
        case .queued: endWait(of: index, effects: &effects)
        case .capacity: failWithoutCapacity(index, effects: &effects)
        case .backoff, .asleep: tryNow(index, effects: &effects)
        case .overdue, .votes: break
        }
    }

    /// Ends a session's backoff early, because the lock may now be free on `node`.
    mutating func notify(_ index: Int, by node: Int, isTurn: Bool = false, effects: inout Effects) {
        guard table[index].receiveNotification(from: node, isTurn: isTurn), case .backoff = table[index].wait else {
            return
        }
        tryNow(index, effects: &effects)
    }

    /// Shortens the backoff of each waiter that can no longer receive notifications, so that the waiter starts to poll.
    /// The waiter normally leaves the nodes' wait queues with its next attempt.
    mutating func beginPolling(effects: inout Effects) {
        for head in localQueues.listeningHeads where mustPoll(head, effects: effects) {
            guard case .backoff = table[head].wait else { continue }
            table[head].wait.shorten(to: effects.now + effects.policy.retryDelay(random: effects.context.random()))
        }
    }

    /// Adjusts the deadline of each pending request by its ``OutageAllowance``. Call this method when the availability
    /// of a node has changed.
    mutating func updateOutageAllowances(_ effects: borrowing Effects) {
        for index in table.used where table[index].machine.isUndecided && ahead(of: index) != .holder {
            let before = table[index].request.deadline
            table[index].updateOutageAllowance(effects)
            let deadline = table[index].request.deadline
            switch table[index].wait {
            case .overdue: table[index].wait = .queued
            // Shorten the backoff only if the deadline has just moved earlier. A backoff may outlast the deadline on
            // purpose, when competing clients have split the votes.
            case .backoff where deadline < before: table[index].wait.shorten(to: deadline)
            default: break
            }
        }
    }

    /// Stops extending this local queue's deadlines for an outage. A ``HolderLookup`` has shown that the lock is held,
    /// so the sessions would have to wait even without the outage.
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
