// Sends attempts, and carries out each ``LockMachine/AttemptAction``.

extension LockSession {
    /// The result of an attempt. A grant or a final refusal has already been reported to the lock's requester.
    enum Outcome: Sendable {
        case granted
        case retry(after: Refusal)
        case refused(Refusal)
    }

    /// Sends `SET key ownerID NX PX ttl` to all nodes, or the script that also handles waiters and fencing.
    mutating func acquire(_ acquisition: Verb.Acquisition, effects: inout Effects) -> Outcome? {
        var ownerID = effects.newOwnerID()
        if request.minimumHold != nil { ownerID = ownerID.withHoldMark }
        if request.announcedText != nil { ownerID = ownerID.withAnnouncerMark }
        machine.beginAttempt(as: ownerID, proposedToken: acquisition.proposedToken, at: effects.context)
        // Clear the previous attempt's refusals. A plain SET has no previous attempt, and skipping the call saves a
        // heap allocation.
        if acquisition != .plain { refusals.beginAttempt() }
        var command = command(.acquire(milliseconds: request.ttl.millisecondsRoundedUp, acquisition))
        command.entry = queue?.entry
        // Under contention, send the script's source if the node may not have cached it. A resend after a NOSCRIPT
        // error could be too late for this attempt, and the request would not join that node's wait queue.
        //
        // An uncontended first attempt sends only the script's digest. With the source, the attempt could overtake an
        // earlier release that fails with NOSCRIPT and must be resent.
        let isContended = machine.attempt.number > 1 || effects.nodes.wantsSubscriptions
        if queue?.hasEntries == true, isContended { command.scriptMode = .loaded }
        return askAllNodes(command, effects: &effects)
    }

    /// Fails an attempt that could not be sent in time because the nodes are too busy (see ``Backlog``).
    mutating func failWithoutCapacity(effects: inout Effects) -> Outcome? {
        machine.beginAttempt(as: effects.newOwnerID(), at: effects.context)
        refusals.beginAttempt()
        return recordFailures(effects.nodes.failuresWithoutCapacity(at: effects.context), effects: &effects)
    }

    mutating func askAllNodes(_ command: Command, effects: inout Effects) -> Outcome? {
        let number = machine.attempt.number
        effects.reportStep(.attempt(id, number: Int(number)))
        let sent = effects.send(command, to: effects.nodes.all, purpose: .attempt(id, number: number))
        machine.recordSent(to: sent.asked)
        return recordFailures(sent.failed, effects: &effects)
    }
}

// MARK: - Votes

extension LockSession {
    /// Records a node's vote on the latest attempt. A grant that arrives after the lock was acquired adds the node to
    /// ``ConfirmedKeys``.
    mutating func recordVote(_ vote: Vote, answer: Answer?, from node: Int, effects: inout Effects) -> Outcome? {
        if let answer = answer.map({ adoption?.refusal(in: $0) ?? $0 }), case .refused = answer {
            refusals.record(answer, of: node, mode: request.mode, at: effects.now)
            leaveQueuesAsSharedHolder(on: NodeSet(node), effects: &effects)
        }
        updateKeys(with: vote, from: node, round: 0, effects: &effects)
        let action = machine.recordVote(
            vote, from: node, unconfirmed: effects.nodes.unconfirmed(at: effects.context), at: effects.context)
        return carryOut(action, effects: &effects)
    }

    mutating func recordRaiseVote(_ vote: Vote, from node: Int, round: UInt32, effects: inout Effects) -> Outcome? {
        guard round == machine.attempt.fencing?.raises else { return nil }
        updateKeys(with: vote, from: node, round: 0, effects: &effects)
        let action = machine.recordRaiseVote(
            vote, from: node, unconfirmed: effects.nodes.unconfirmed(at: effects.context), at: effects.context)
        return carryOut(action, effects: &effects)
    }

    mutating func recordFailures(_ failures: [NodeFailure], effects: inout Effects) -> Outcome? {
        guard !failures.isEmpty else { return nil }
        effects.reportVotes(failures, of: id)
        let action = machine.recordFailures(
            failures, unconfirmed: effects.nodes.unconfirmed(at: effects.context), at: effects.context)
        return carryOut(action, effects: &effects)
    }

    private mutating func carryOut(_ action: LockMachine.AttemptAction, effects: inout Effects) -> Outcome? {
        switch action {
        case .wait: return nil
        case .raise(let raise):
            effects.reportStep(.raised(id, number: raise.token, nodes: raise.nodes))
            let purpose = Purpose.raise(id, attempt: machine.attempt.number, round: raise.round)
            let sent = effects.send(command(.raise(to: raise.token)), to: raise.nodes, purpose: purpose)
            return recordFailures(sent.failed, effects: &effects)
        case .grant:
            grant(effects: &effects)
            return .granted
        case .noQuorum:
            guard let reason = refusals.reason(for: machine.attempt.tally, quorum: effects.policy.quorum) else {
                return nil
            }
            return failAttempt(reason, effects: &effects)
        case .expired: return failAttempt(.expired, effects: &effects)
        }
    }

    private mutating func grant(effects: inout Effects) {
        let attempt = machine.attempt
        keys = ConfirmedKeys(of: attempt, ttl: request.ttl)
        explanation = LeaseExplanation(attempt)
        repairs.plan(for: machine.lease, keys: keys, at: &effects.context)
        let grant = Grant(
            validUntil: machine.lease.validUntil, attempts: Int(attempt.number), tally: attempt.tally,
            fencingToken: attempt.fencing?.token ?? adoption?.fencingToken, mode: request.mode)
        let waited = effects.now - requestedAt
        effects.reportStep(.granted(id, grant, attempt.ownerID, waited: waited))
        effects.answer(.granted(id, grant, attempt.ownerID))
        leaveQueuesAsSharedHolder(on: attempt.tally.declined, effects: &effects)
    }

    /// After a read lock or a permit is granted, removes the request from the wait queues of the nodes that refused it.
    /// Otherwise the stale queue entries would block other clients that could share the lock.
    private func leaveQueuesAsSharedHolder(on refusing: NodeSet, effects: inout Effects) {
        if machine.isHeld, request.mode.hasSharedHolders { queue?.leave(on: refusing, for: request, effects: &effects) }
    }
}

// MARK: - Failure

extension LockSession {
    /// Fails the current attempt and releases its keys. The request is retried if it has time and attempts left.
    mutating func failAttempt(_ reason: Refusal.Reason, effects: inout Effects) -> Outcome? {
        let isDenied =
            request.endsIfDenied && effects.policy.quorum.isOutOfReach(without: effects.nodes.denying(at: effects.now))
        guard !isDenied else {
            abandon(.denied, effects: &effects)
            return nil
        }
        let waitsForKeys = waitForQuarantinedKeys(effects)
        var refusal = refusal(waitsForKeys ? .unavailable : reason, policy: effects.policy)
        let outageEnd = updateOutageAllowance(effects) ? outageAllowance.end : .distantPast
        let isRetried = refusals.decideRetry(
            of: machine.attempt, for: request, outageEnd: outageEnd, marking: &refusal,
            at: effects.context)
        refusal.explainPause(during: machine.attempt, ttl: request.ttl, at: effects.context)
        guard isRetried else {
            refuse(refusal, effects: &effects)
            return .refused(refusal)
        }
        // Stay in the wait queues only if other clients hold the lock or compete for it. A request that failed for
        // another reason, such as unreachable nodes, leaves the queues so that it does not block the waiters behind it.
        abortAttempt(entry: refusal.reason == .heldByAnother ? queue?.entry : queue?.leavingEntry, effects: &effects)
        if refusal.reason == .unavailable, adoption == nil, machine.attempt.tally.votes.contains(where: \.isQuarantined)
        {
            lookUpHolder(effects: &effects)
        }
        return .retry(after: refusal)
    }

    /// Refuses a request that is still pending, for example because the caller has cancelled it.
    mutating func abandon(_ reason: Refusal.Reason, ahead: Refusal.Ahead? = nil, effects: inout Effects) {
        guard machine.isUndecided else { return }
        var refusal = refusal(reason, policy: effects.policy)
        refusal.ahead = ahead
        refuse(refusal, effects: &effects)
    }

    /// Ends the session with a refusal. The caller is notified immediately, without waiting for the nodes to release
    /// the attempt's keys.
    mutating func refuse(_ refusal: Refusal, effects: inout Effects) {
        let waited = effects.now - requestedAt
        let report = Report.refused(id, refusal, retryAt: nil, waited: waited)
        if refusal.reason == .heldByAnother { effects.reportStep(report) } else { effects.report(report) }
        effects.answer(.refused(id, refusal))
        abortAttempt(entry: queue?.leavingEntry, effects: &effects)
        machine.end()
    }

    /// Releases every key that the last attempt has set, or may still set. The replies are ignored.
    private mutating func abortAttempt(entry: WaitQueue.Entry?, effects: inout Effects) {
        var targets = machine.abortAttempt()
        guard machine.attempt.number > 0 else { return }
        guard adoption == nil else { return handBack(on: targets, effects: &effects) }
        var command = command(.release())
        command.entry = entry
        // A node that has refused a waiter has neither a key to delete nor an entry to change.
        if entry?.staysInQueue == true { targets = targets.subtracting(machine.attempt.tally.refused) }
        // Send the script's source if the server may not have cached it. Otherwise the release could fail with NOSCRIPT
        // and need a resend. Our next attempt would then arrive first, and be blocked by our own old key.
        command.scriptMode = .loaded
        effects.send(command, to: targets, purpose: .none)
    }

    func refusal(_ reason: Refusal.Reason, policy: Policy) -> Refusal {
        let attempt = machine.attempt
        let votes =
            attempt.number > 0 ? attempt.tally.votes : Array(repeating: .notAsked, count: policy.nodeCount)
        var refusal = Refusal(reason: reason, attempts: Int(attempt.number), votes: votes)
        if case .permit(_, let count) = request.mode { refusal.permits = count }
        refusals.blockers.describe(in: &refusal, quorum: policy.quorum)
        return refusal
    }
}

// MARK: - The next attempt

extension LockSession {
    /// Updates the request's entry for the nodes' wait queues. For a semaphore, also chooses the permit to ask for.
    ///
    /// - Parameter waits: Whether the request stays in the wait queues if the attempt is refused.
    mutating func prepareContendedAttempt(waits: Bool, permits: inout LocalPermits, effects: inout Effects) {
        var state = queue ?? QueueState()
        state.updateEntry(for: request, requestedAt: requestedAt, waits: waits, effects: &effects)
        queue = state
        guard case .permit(let previous, let count) = request.mode else { return }
        let candidates = refusals.permitsToTry(of: count, after: previous, quorum: effects.policy.quorum)
        let permit = permits.choose(
            among: candidates, of: request.key, for: Int(id.index), random: effects.context.random())
        request.mode = .permit(permit, of: count)
    }

    /// Returns the time of the next attempt.
    ///
    /// - Parameter polls: Whether the request must poll, because no notification is expected.
    mutating func nextAttempt(after refusal: Refusal, polls: Bool, effects: inout Effects) -> Instant {
        if !polls, updateQueuePosition(after: refusal, effects: &effects) { return effects.now }
        return refusals.planNextAttempt(
            after: machine.attempt, refusal: refusal, polls: polls, mayStandBy: mayStandBy(at: effects.context),
            at: &effects.context)
    }

    /// Reports the request's position in the nodes' wait queues. Returns true if the request has not joined them yet,
    /// and must retry immediately to do so.
    private mutating func updateQueuePosition(after refusal: Refusal, effects: inout Effects) -> Bool {
        guard refusal.reason == .heldByAnother, !refusal.isSplit else { return false }
        // Retry immediately to join the wait queues if the request's sort key is known, or if this was the first
        // attempt. The first attempt reads the nodes' clocks, which provide the sort key.
        guard queue?.hasEntries == true else { return machine.attempt.number == 1 || queue?.entry.order != .last }
        let id = id
        queue?.reportPosition(of: id, after: refusal, effects: &effects)
        return false
    }

    /// Moves the request's deadline by the expected length of an outage. Returns whether any of the ``OutageAllowance``
    /// is left.
    @discardableResult
    mutating func updateOutageAllowance(_ effects: borrowing Effects) -> Bool {
        let policy = effects.policy
        var allowance = policy.quorumWait
        if let start = effects.nodes.quarantineStart(lastingBeyond: requestedAt, policy: policy) {
            let isFirstToNotice =
                outageAllowance.isFirstRequest
                && effects.nodes.startingSince.map { $0 <= start + OutageAllowance.simultaneousStart } == true
            let waitsForEnd = request.waitsOutQuarantine || isFirstToNotice
            allowance = allowance + (waitsForEnd ? policy.quarantine.full : policy.reaction)
        }
        let limit = outageAllowance.limit(for: request, allowance: allowance, at: effects.context)
        let end = effects.nodes.outageEnd(limit: limit, at: effects.context)
        outageAllowance.update(&request, until: end, at: effects.context)
        return effects.now <= limit
    }

    /// Handles a node's notification that the lock may be free. Returns whether to start a new attempt.
    mutating func receiveNotification(from node: Int, isTurn: Bool) -> Bool {
        refusals.receiveNotification(from: node, isTurn: isTurn, for: machine)
    }
}
