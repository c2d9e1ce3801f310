// Sends renewals, restores missing keys (*repairs*), and carries out each ``LockMachine/RenewalAction``.

extension LockSession {
    mutating func handleLeaseTimer(effects: inout Effects) {
        switch machine.handleLeaseTimer(at: effects.context) {
        case .lost(let reason): announceLoss(reason, effects: &effects)
        case .stillHeld:
            refuseOverdueExtensions(effects: &effects)
            repairIfDue(effects: &effects)
        }
    }

    private mutating func refuseOverdueExtensions(effects: inout Effects) {
        let callers = machine.takeOverdueCallers(at: effects.now)
        guard !callers.isEmpty, let renewal = machine.lease.renewal else { return }
        explanation = LeaseExplanation(renewal)
        effects.answer(.notExtended(id, extensionRefusal(.notExtended, at: effects.context), callers: callers))
    }

    /// Starts a renewal for a caller of `extend`, to make the lease valid for `ttl` from now.
    mutating func extend(for caller: ExtensionID, ttl: Nanoseconds, effects: inout Effects) {
        guard let reason = machine.renew(ttl: ttl, for: [caller], at: effects.context) else { return }
        effects.answer(.notExtended(id, extensionRefusal(reason, at: effects.context), callers: [caller]))
    }

    mutating func sendRenewal(effects: inout Effects) {
        guard let (renewal, nodes) = machine.takeRenewalToSend(at: effects.now) else { return }
        // Choose the nodes on which to restore a lost key (``Reclaim``). The others get an ordinary renewal.
        // Restoring is safe only until the node's quarantine ends, so the command must not wait for a primary check.
        // Therefore choose only nodes that were recently confirmed as the primary. An adopter tries the ordinary
        // renewal first, because the node may have the ticket's key again.
        let reclaimed = nodes.filter {
            adoption == nil && Reclaim(on: $0, for: self, effects: effects)?.isAllowed == true
                && effects.nodes.isConfirmed($0, at: effects.context)
        }
        let milliseconds = renewal.ttl.millisecondsRoundedUp
        let purpose = Purpose.extend(id, round: renewal.round)
        let extend = renewalCommand(Verb.extend, milliseconds: milliseconds, at: effects.now)
        let sent = effects.send(extend, to: nodes.subtracting(reclaimed), purpose: purpose)
        if adoption != nil { machine.recordSent(to: sent.asked) }
        var failed = sent.failed
        if !reclaimed.isEmpty {
            let repair = renewalCommand(Verb.repair, milliseconds: milliseconds, at: effects.now)
            failed += effects.send(repair, to: reclaimed, purpose: purpose).failed
        }
        effects.reportVotes(failed, of: id)
        carryOut(machine.recordRenewalFailures(failed, at: &effects.context), effects: &effects)
    }

    /// Records a node's vote on a renewal. If the node has lost data, tries to restore the key there (see ``Reclaim``).
    ///
    /// - Parameter reply: The command's verb and the node's reply; nil if there was no reply.
    mutating func recordRenewalVote(
        _ vote: Vote, reply: (verb: Verb?, answer: Answer)?, from node: Int, round: UInt32, effects: inout Effects
    ) {
        guard let reclaim = Reclaim(on: node, for: self, effects: effects) else {
            let key = keys.key(on: node)
            countRenewalVote(vote, from: node, round: round, effects: &effects)
            if vote.lacksKey { handleMissing(key, on: node, effects: &effects) }
            return
        }
        switch reclaim.action(for: vote, reply: reply, at: effects.context) {
        case .setKey(let milliseconds):
            let command = renewalCommand(Verb.repair, milliseconds: milliseconds, at: effects.now)
            for (_, failure) in effects.send(command, to: NodeSet(node), purpose: .extend(id, round: round)).failed {
                recordRenewalVote(.failed(failure), reply: nil, from: node, round: round, effects: &effects)
            }
        case .count(let vote, let retryAt):
            if let retryAt { machine.planExtraRenewal(at: retryAt) }
            countRenewalVote(vote, from: node, round: round, effects: &effects)
            loseUnlessQuorum(
                effects.nodes.all.filter { keys.key(on: $0) != nil }, reason: .notReclaimed, effects: &effects)
        }
    }

    private mutating func countRenewalVote(_ vote: Vote, from node: Int, round: UInt32, effects: inout Effects) {
        effects.reportStep(.vote(id, node: node, vote))
        updateKeys(with: vote, from: node, round: round, effects: &effects)
        carryOut(machine.recordRenewalVote(vote, from: node, round: round, at: &effects.context), effects: &effects)
    }

    private mutating func carryOut(_ action: LockMachine.RenewalAction, effects: inout Effects) {
        switch action {
        case .wait: break
        case .renewed(let renewal):
            keys.confirm(by: renewal)
            repairs.beginRound()
            repairs.plan(for: machine.lease, keys: keys, at: &effects.context)
            effects.reportStep(.extended(id, validUntil: machine.lease.validUntil, votes: renewal.tally.votes))
            effects.answer(.extended(id, validUntil: machine.lease.validUntil, callers: renewal.callers))
            machine.beginPendingRenewal(at: effects.context)
        case .failed(let renewal, let reason):
            explanation = LeaseExplanation(renewal)
            let refusal = extensionRefusal(reason, at: effects.context)
            effects.report(.notExtended(id, refusal))
            effects.answer(.notExtended(id, refusal, callers: renewal.callers))
            machine.beginPendingRenewal(at: effects.context)
        case .lost(let renewal, let reason):
            explanation = LeaseExplanation(renewal)
            let loss = announceLoss(reason, effects: &effects)
            let refusal = ExtensionRefusal(reason: .lost, votes: loss.votes, pause: loss.pause)
            effects.answer(.notExtended(id, refusal, callers: renewal.callers))
        }
    }

    /// Cancels all pending renewals, and fails the `extend` calls that are waiting for them.
    mutating func refuseExtensions(_ reason: ExtensionRefusal.Reason, effects: inout Effects) {
        let callers = machine.cancelRenewals()
        guard !callers.isEmpty else { return }
        effects.answer(.notExtended(id, extensionRefusal(reason, at: effects.context), callers: callers))
    }

    private func extensionRefusal(_ reason: ExtensionRefusal.Reason, at context: borrowing Context) -> ExtensionRefusal
    {
        explanation.refusal(reason, of: machine, confirmedAt: keys.latest.start, at: context)
    }
}

// MARK: - Keys

extension LockSession {
    func hasLostDataSinceConfirmation(_ nodes: borrowing Nodes) -> Bool {
        nodes.all.contains { nodes.hasLostData($0, since: keys.latest.start) }
    }

    /// Updates the set of nodes known to have the lease's key, from a vote on the attempt or on a renewal.
    mutating func updateKeys(with vote: Vote, from node: Int, round: UInt32, effects: inout Effects) {
        guard machine.isHeld else { return }
        explanation.record(vote, from: node, round: round)
        keys.recordVote(vote, from: node, round: round)
        repairs.plan(for: machine.lease, keys: keys, at: &effects.context)
    }

    private mutating func repairIfDue(effects: inout Effects) {
        guard let repair = repairs.takeDue(for: machine.lease, keys: keys, at: &effects.context) else { return }
        let command = renewalCommand(Verb.repair, milliseconds: repair.milliseconds, at: effects.now)
        let sent = effects.send(command, to: repair.nodes, purpose: .repair(id, round: keys.round))
        machine.recordSent(to: sent.asked)
        // The work of a minimum hold waits for this repair, so repeat it as soon as the node takes one.
        guard request.minimumHold != nil else { return }
        for case (_, .quarantined(let quarantine, _)) in sent.failed {
            repairs.advance(
                to: max(quarantine.since + effects.policy.quarantine.attemptLimit, effects.now + .milliseconds(1)))
        }
    }

    mutating func recordRepair(_ vote: Vote, from node: Int, round: UInt32, effects: inout Effects) {
        // Ignore the reply if the lease was renewed while the key was being restored. The restored key got the lease's
        // old expiry, so rely on the node's renewal vote instead.
        guard round == keys.round else { return }
        keys.update(node, by: vote, round: round)
        if vote == .granted { effects.reportStep(.repaired(id, node: node)) }
    }

    /// Handles a key that has disappeared from a running server. The lease is lost if no quorum still has the key.
    /// Otherwise the key is set again after the next successful renewal.
    private mutating func handleMissing(_ key: ConfirmedKeys.Keys?, on node: Int, effects: inout Effects) {
        guard effects.policy.watchesClocks, machine.isHeld, let early = key?.timeLeft(at: effects.context)
        else { return }
        effects.nodes.reportVanishedKey(on: node, early: early, into: &effects.batch)
        // Count only the keys from the latest successful attempt or renewal, and keys restored since then. Older keys
        // expire before the lease does.
        loseUnlessQuorum(keys.latest.nodes, reason: .keyGone, effects: &effects)
    }

    /// Handles a node that has lost its data, or whose clock has jumped forward.
    ///
    /// If the lock is still being acquired and the node is now in quarantine, the node's grant is discarded.
    ///
    /// If the lock is held, the session normally renews at once, to extend or restore its key. A renewal in progress
    /// asks the node again, because the earlier vote may be stale.
    ///
    /// - Parameter shortening: How much earlier than expected the node's keys may expire.
    mutating func handleShortenedKeys(on node: Int, by shortening: Nanoseconds, effects: inout Effects) -> Outcome? {
        if machine.isAcquiring, machine.attempt.nodesWithKey.contains(node),
            let quarantine = effects.nodes.quarantine(of: node, at: machine.attempt.askedAt, policy: effects.policy)
        {
            return recordFailures([(node, .quarantined(quarantine, at: effects.now))], effects: &effects)
        }
        let canWaitForRenewal = machine.lease.wantsRenewal && shortening <= effects.policy.drift(of: request.ttl)
        if keys.key(on: node) != nil, !canWaitForRenewal {
            machine.repeatRenewal(on: node)
            machine.renew(ttl: machine.lease.extraRenewalTTL(at: effects.now), for: [], at: effects.context)
        }
        return nil
    }
}

// MARK: - Loss of the lease

extension LockSession {
    /// Declares the lease lost if `nodesWithKey` is not a quorum. The loss is immediate, because another client could
    /// then acquire the lock at any moment.
    private mutating func loseUnlessQuorum(_ nodesWithKey: NodeSet, reason: Loss.Reason, effects: inout Effects) {
        if machine.isHeld, !effects.policy.quorum.isMet(by: nodesWithKey) {
            lose(reason, effects: &effects)
        }
    }

    /// Marks the lease as lost, and notifies the holder.
    ///
    /// - Parameter votes: The votes to report. By default, the votes of the last round are reported.
    mutating func lose(_ reason: Loss.Reason, votes: [Vote]? = nil, effects: inout Effects) {
        machine.lose(reason)
        announceLoss(reason, votes: votes, effects: &effects)
    }

    @discardableResult
    private mutating func announceLoss(_ reason: Loss.Reason, votes: [Vote]? = nil, effects: inout Effects) -> Loss {
        if let renewal = machine.lease.renewal, !renewal.tally.declined.isEmpty {
            explanation = LeaseExplanation(renewal)
        }
        var loss = explanation.loss(
            reason, of: machine.lease, votes: votes, confirmedAt: keys.latest.start, at: effects.context)
        loss.followsDataLoss = hasLostDataSinceConfirmation(effects.nodes)
        let held = effects.now - machine.lease.wonAt
        if reason != .shutDown { effects.report(.lost(id, loss, held: held)) }
        effects.answer(.lost(id, loss))
        // Fail pending `extend` calls only after reporting the loss. Their callers resume immediately, and must not see
        // a lease that is still valid.
        refuseExtensions(reason == .expired ? .expired : .lost, effects: &effects)
        return loss
    }
}
