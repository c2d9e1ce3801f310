// Begins the attempts of a request, and decides what follows each outcome.

extension Sessions {
    /// Starts the attempt of each session whose turn has come in its local queue.
    ///
    /// If an attempt fails immediately, further sessions may get their turn, and the same loop handles them. Call this
    /// method only from `applyChanges`. If called from elsewhere, it could recurse once for each queued session.
    mutating func takeTurns(effects: inout Effects) {
        while let index = localQueues.nextTurn() { tryNow(index, effects: &effects) }
    }

    /// Starts an attempt, or adds it to the backlog if the nodes are busy.
    mutating func tryNow(_ index: Int, effects: inout Effects) {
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
    mutating func failWithoutCapacity(_ index: Int, effects: inout Effects) {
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
            table[index].machine.staggerFirstRenewal(group: index / groupSize)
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
    mutating func recordRefusal(_ refusal: Refusal, of index: Int, effects: inout Effects) -> Bool {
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
    func mustPoll(_ index: Int, effects: borrowing Effects) -> Bool {
        !(localQueues.canListen(for: index) && effects.nodes.canNotify(effects.policy))
    }

    /// Starts a backoff until `end`. If the request's deadline falls within the backoff, the backoff ends at the
    /// deadline, so that the request can make a last attempt.
    private mutating func backOff(_ index: Int, until end: Instant, at now: Instant) {
        let deadline = table[index].request.deadline
        table[index].wait = .backoff(until: now < deadline ? min(end, deadline) : end)
    }
}
