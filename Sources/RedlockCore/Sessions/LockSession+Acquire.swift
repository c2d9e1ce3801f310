// Sends attempts, and carries out each ``LockMachine/AttemptAction``.

extension LockSession {
    /// How an attempt has ended. Unless it is retried, the caller has been answered.
    enum Outcome: Sendable {
        case granted
        case retry(after: Refusal)
        case refused(Refusal)
    }

    /// Sends `SET key ownerID NX PX ttl` to all nodes, or the script that also handles waiters and fencing.
    mutating func acquire(_ acquisition: Verb.Acquisition, effects: inout Effects) -> Outcome? {
        machine.beginAttempt(as: effects.newOwnerID(), proposedToken: acquisition.proposedToken, at: effects.context)
        // Only a first attempt is plain. It has nothing to reset, and a write would allocate the box.
        if acquisition != .plain { refusals.beginAttempt() }
        var command = command(.acquire(milliseconds: request.ttl.millisecondsRoundedUp, acquisition))
        command.entry = queue?.entry
        // An attempt may be refused before a command is sent again, and would then lack its queue entry on that node. An uncontended
        // first attempt does not load its script, because it would overtake a release that has to be sent again.
        let isContended = machine.attempt.number > 1 || effects.nodes.wantsSubscriptions
        if queue?.hasEntries == true, isContended { command.scriptMode = .loaded }
        return askAllNodes(command, effects: &effects)
    }

    /// Takes over the lease of a ticket, by one attempt with its owner ID. The command is `extend`, which never sets a key, so it
    /// cannot take what another client has.
    mutating func adopt(_ adoption: Adoption, effects: inout Effects) -> Outcome? {
        precondition(request.maximumAttempts == 1, "an adoption must have exactly one attempt")
        self.adoption = adoption
        machine.beginAttempt(as: adoption.ownerID, at: effects.context)
        // The previous holder may have set the key on any node, also on one that cannot be asked now.
        machine.recordSent(to: effects.nodes.all)
        var command = command(.extend(milliseconds: request.ttl.millisecondsRoundedUp))
        // On a slow node, the only attempt has no time to load the script in a second round trip.
        command.scriptMode = .source
        return askAllNodes(command, effects: &effects)
    }

    /// Fails an attempt that the ``Backlog`` could not admit in time. It asks no node.
    mutating func failWithoutCapacity(effects: inout Effects) -> Outcome? {
        machine.beginAttempt(as: effects.newOwnerID(), at: effects.context)
        refusals.beginAttempt()
        return recordFailures(effects.nodes.failuresWithoutCapacity(at: effects.context), effects: &effects)
    }

    private mutating func askAllNodes(_ command: Command, effects: inout Effects) -> Outcome? {
        let number = machine.attempt.number
        effects.reportStep(.attempt(id, number: Int(number)))
        let sent = effects.send(
            command, to: effects.nodes.all, purpose: .attempt(id, number: number), for: request.attemptWorkload)
        machine.recordSent(to: sent.asked)
        return recordFailures(sent.failed, effects: &effects)
    }
}

// MARK: - Votes

extension LockSession {
    /// Counts a vote on the last attempt. A grant that comes after the decision gives the lease one more confirmed node.
    mutating func recordVote(_ vote: Vote, answer: Answer?, from node: Int, effects: inout Effects) -> Outcome? {
        if let answer, case .refused = answer {
            refusals.record(answer, of: node, mode: request.mode, at: effects.now)
            leaveQueuesAsSharedHolder(on: NodeSet(node), effects: &effects)
        }
        updateKeys(with: vote, from: node, round: 0, effects: &effects)
        let action = machine.recordVote(vote, from: node, quorum: grantQuorum(effects), at: effects.context)
        return carryOut(action, effects: &effects)
    }

    mutating func recordRaiseVote(_ vote: Vote, from node: Int, round: UInt32, effects: inout Effects) -> Outcome? {
        guard round == machine.attempt.fencing?.raises else { return nil }
        updateKeys(with: vote, from: node, round: 0, effects: &effects)
        let action = machine.recordRaiseVote(vote, from: node, quorum: grantQuorum(effects), at: effects.context)
        return carryOut(action, effects: &effects)
    }

    mutating func recordFailures(_ failures: [NodeFailure], effects: inout Effects) -> Outcome? {
        guard !failures.isEmpty else { return nil }
        effects.reportVotes(failures, of: id)
        let action = machine.recordFailures(failures, quorum: grantQuorum(effects), at: effects.context)
        return carryOut(action, effects: &effects)
    }

    /// An adoption only renews keys, and renewals count on a recovering node too.
    private func grantQuorum(_ effects: borrowing Effects) -> GrantQuorum {
        guard adoption == nil else { return GrantQuorum(majority: effects.policy.quorum, voters: effects.nodes.all) }
        var quorum = effects.nodes.grantQuorum(
            for: request.attemptWorkload, at: machine.attempt.askedAt, policy: effects.policy)
        quorum.unconfirmed = effects.nodes.unconfirmed(at: effects.context)
        return quorum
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
            guard let reason = refusals.reason(for: machine.attempt.tally, quorum: grantQuorum(effects)) else {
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

    /// A reader or the holder of a permit may hold for long. Its entries on nodes that have refused it would keep others out meanwhile.
    private func leaveQueuesAsSharedHolder(on refusing: NodeSet, effects: inout Effects) {
        if machine.isHeld, request.mode.hasSharedHolders { queue?.leave(on: refusing, for: request, effects: &effects) }
    }
}

// MARK: - Failure

extension LockSession {
    /// Ends an attempt without a lease, and releases its keys. The request goes on if it has time and attempts left.
    mutating func failAttempt(_ reason: Refusal.Reason, effects: inout Effects) -> Outcome? {
        let isDenied =
            request.endsIfDenied && effects.policy.quorum.isOutOfReach(without: effects.nodes.denying(at: effects.now))
        guard !isDenied else {
            abandon(.denied, effects: &effects)
            return nil
        }
        var refusal = refusal(reason, policy: effects.policy)
        refusal.explainRecovery(
            of: grantQuorum(effects).recovering, in: machine.attempt.tally, for: request.attemptWorkload,
            effects: effects)
        let outageEnd = updateOutageAllowance(effects) ? outageAllowance.end : .distantPast
        let isRetried = refusals.decideRetry(
            of: machine.attempt, for: request, outageEnd: outageEnd, marking: &refusal,
            at: effects.context)
        refusal.explainPause(during: machine.attempt, ttl: request.ttl, at: effects.context)
        guard isRetried else {
            refuse(refusal, effects: &effects)
            return .refused(refusal)
        }
        // A request without a quorum of nodes leaves the queues, because it would keep out those that have one.
        abortAttempt(entry: refusal.reason == .heldByAnother ? queue?.entry : queue?.leavingEntry, effects: &effects)
        if refusal.reason == .unavailable, machine.attempt.tally.votes.contains(where: \.isQuarantined) {
            lookUpHolder(effects: &effects)
        }
        return .retry(after: refusal)
    }

    /// Ends a request that has no answer yet, such as one that its caller has cancelled.
    mutating func abandon(_ reason: Refusal.Reason, ahead: Refusal.Ahead? = nil, effects: inout Effects) {
        guard machine.isUndecided else { return }
        var refusal = refusal(reason, policy: effects.policy)
        refusal.ahead = ahead
        refuse(refusal, effects: &effects)
    }

    /// Answers the caller at once. It does not wait for the releases.
    mutating func refuse(_ refusal: Refusal, effects: inout Effects) {
        let waited = effects.now - requestedAt
        let report = Report.refused(id, refusal, retryAt: nil, waited: waited)
        if refusal.reason == .heldByAnother { effects.reportStep(report) } else { effects.report(report) }
        effects.answer(.refused(id, refusal))
        abortAttempt(entry: queue?.leavingEntry, effects: &effects)
        machine.end()
    }

    /// Releases every key that the last attempt has set, or may still set. Nobody counts the answers.
    private mutating func abortAttempt(entry: WaitQueue.Entry?, effects: inout Effects) {
        let targets = machine.abortAttempt()
        // The keys of a failed adoption may still belong to a lease.
        guard machine.attempt.number > 0, adoption == nil else { return }
        var command = command(.release())
        command.entry = entry
        // If the server lacked the script, the next attempt would come first, and take this key for that of another client.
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
    /// Renews the request's place in the nodes' wait queues, and chooses a permit.
    ///
    /// - Parameter waits: Whether the request stays in those queues if it is refused.
    mutating func prepareContendedAttempt(waits: Bool, permits: inout LocalPermits, effects: inout Effects) {
        if effects.policy.hasQueues {
            var state = queue ?? QueueState()
            state.updateEntry(for: request, requestedAt: requestedAt, waits: waits, effects: &effects)
            queue = state
        }
        guard case .permit(let previous, let count) = request.mode else { return }
        let candidates = refusals.permitsToTry(of: count, after: previous, quorum: effects.policy.quorum)
        let permit = permits.choose(
            among: candidates, of: request.key, for: Int(id.index), random: effects.context.random())
        request.mode = .permit(permit, of: count)
    }

    /// Returns when to ask again.
    ///
    /// - Parameter polls: Whether the request expects no notification.
    mutating func nextAttempt(after refusal: Refusal, polls: Bool, effects: inout Effects) -> Instant {
        if !polls, updateQueuePosition(after: refusal, effects: &effects) { return effects.now }
        return refusals.planNextAttempt(
            after: machine.attempt, refusal: refusal, polls: polls, outageEnd: outageAllowance.end,
            at: &effects.context)
    }

    /// Returns whether the request has to ask again at once, to get its entries in the queues.
    private mutating func updateQueuePosition(after refusal: Refusal, effects: inout Effects) -> Bool {
        guard effects.policy.hasQueues, refusal.reason == .heldByAnother, !refusal.isSplit else {
            return false
        }
        // An entry needs the nodes' clocks, which the first attempt reads. If they cannot be read, only the second attempt is hurried.
        guard queue?.hasEntries == true else { return machine.attempt.number == 1 || queue?.entry.order != .last }
        let id = id
        queue?.reportPosition(of: id, after: refusal, effects: &effects)
        return false
    }

    /// Returns whether the request has time left to wait for the nodes.
    @discardableResult
    mutating func updateOutageAllowance(_ effects: borrowing Effects) -> Bool {
        let policy = effects.policy
        var allowance = policy.quorumWait
        if effects.nodes.hasHadQuarantine(since: requestedAt, for: request.attemptWorkload, policy: policy) {
            allowance = allowance + policy.times.length(after: .lostData, for: request.attemptWorkload)
        }
        let limit = outageAllowance.limit(for: request, allowance: allowance, at: effects.context)
        let end = effects.nodes.outageEnd(for: request.attemptWorkload, limit: limit, at: effects.context)
        outageAllowance.update(&request, until: end, at: effects.context)
        return effects.now <= limit
    }

    /// Notes that a node may be free. Returns whether to ask all nodes again.
    mutating func receiveNotification(from node: Int, isTurn: Bool) -> Bool {
        refusals.receiveNotification(from: node, isTurn: isTurn, for: machine)
    }
}
