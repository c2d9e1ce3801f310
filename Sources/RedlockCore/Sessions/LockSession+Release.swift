// Sends the release of a lease, and carries out each ``LockMachine/ReleaseAction``.

extension LockSession {
    /// Starts releasing the lease. A second call has no effect.
    mutating func release(effects: inout Effects) {
        precondition(!machine.isUndecided, "cannot release a lock that is still being acquired")
        guard machine.canRelease else { return }
        if let adoption { releaseTicket(adoption, effects: &effects) }
        let targets = machine.beginRelease(at: effects.context)
        refuseExtensions(.released, effects: &effects)
        minimumHold.beginRelease(
            of: machine.lease, length: request.minimumHold, wasRenewed: keys.round > 0, at: effects.context)
        var command = command(.release(keeping: minimumHold.keptKey(at: effects.now)))
        if minimumHold.keepsKey {
            leaveQueues(effects: &effects)
        } else {
            // A node removes the request's entry when it grants the lock.
            let mayHaveEntries = machine.attempt.tally.locked != effects.nodes.all
            command.entry = queue.map { mayHaveEntries ? $0.leavingEntry : WaitQueue.Entry() }
            // A process with the ticket may be extending the key.
            command.isForeign = adoption != nil
        }
        let sent = effects.send(command, to: targets, purpose: .release(id))
        for node in effects.nodes.all.subtracting(sent.asked) {
            recordReleaseVote(.failed(.unreachable("not asked")), from: node, effects: &effects)
        }
    }

    mutating func recordReleaseVote(_ vote: Vote, from node: Int, effects: inout Effects) {
        guard machine.state == .releasing else { return }
        // A node that lacks the key could have granted the lock to another client, unless the node is in quarantine.
        let wasUnprotected = vote.lacksKey && !effects.nodes.keepsOthersOut(on: node, at: effects.context)
        let action = machine.recordReleaseVote(vote, from: node, wasUnprotected: wasUnprotected, policy: effects.policy)
        if minimumHold.keepsKey {
            guard let isKept = MinimumHold.isKept(by: machine.release, policy: effects.policy) else { return }
            if !isKept { effects.answer(.minimumHoldNotKept(id)) }
        } else if action == .wait {
            return
        }
        reportUnnoticedLoss(effects: &effects)
        endRelease(effects: &effects)
    }

    private func reportUnnoticedLoss(effects: inout Effects) {
        let release = machine.release
        // Report a loss only if the lease's validity has not run out. Otherwise the keys may simply have expired.
        guard release.showsLoss(effects.policy.quorum), !release.followsLoss, effects.now < machine.lease.validUntil
        else { return }
        let votes: [Vote] = effects.nodes.all.map { node in
            if release.unprotected.contains(node) { return .missing }
            return release.hadKey.contains(node) ? .granted : .pending
        }
        var loss = Loss(reason: .taken, validUntil: effects.now, votes: votes)
        loss.followsDataLoss = hasLostDataSinceConfirmation(effects.nodes)
        let held = effects.now - machine.lease.wonAt
        effects.report(.lost(id, loss, held: held))
        effects.answer(.foundGone(id, loss))
    }

    /// Called when the release timer fires. Normally ends the wait for the nodes' replies.
    ///
    /// During a ``MinimumHold``, this method instead resends the release to the nodes that failed, until the time for
    /// retries runs out.
    mutating func retryOrEndRelease(effects: inout Effects) {
        guard minimumHold.planRetry(ttl: request.ttl, at: effects.context) else {
            if !minimumHold.isStored, effects.now < minimumHold.end { effects.answer(.minimumHoldNotKept(id)) }
            return endRelease(effects: &effects)
        }
        let targets = machine.release.failed.intersection(effects.nodes.responsive(at: effects.context))
        let command = command(.release(keeping: minimumHold.keptKey(at: effects.now)))
        for node in effects.send(command, to: targets, purpose: .release(id)).asked {
            machine.recordReleaseVote(.pending, from: node, wasUnprotected: false, policy: effects.policy)
        }
    }

    private mutating func endRelease(effects: inout Effects) {
        machine.end()
        let held = effects.now - machine.lease.wonAt
        let isConfirmed = effects.policy.quorum.isMet(by: machine.release.confirmed)
        if isConfirmed {
            effects.reportStep(.released(id, held: held))
        } else {
            effects.report(.releaseFailed(id, held: held))
        }
        effects.answer(.released(id))
    }

    /// Ends the session without releasing the keys, so that another process can adopt the lease.
    mutating func detach(effects: inout Effects) {
        guard machine.isHeld else { return effects.answer(.detached(id, wasHeld: false)) }
        if adoption != nil { handBack(on: machine.attempt.asked, effects: &effects) }
        leaveKeys(effects: &effects)
    }

    private mutating func leaveKeys(effects: inout Effects) {
        refuseExtensions(.released, effects: &effects)
        leaveQueues(effects: &effects)
        machine.end()
        effects.answer(.detached(id, wasHeld: true))
    }

    /// Handles a lease that its holder has dropped without releasing it.
    ///
    /// Normally the keys are left to expire. If they would expire before the minimum hold ends, this method calls
    /// `release`, which keeps the keys until the minimum hold ends. A lost lease is also released.
    mutating func drop(effects: inout Effects) {
        let minimumHoldEnd = machine.lease.start + (request.minimumHold ?? .zero)
        if machine.isHeld, minimumHoldEnd <= keys.latest.expiry {
            leaveKeys(effects: &effects)
        } else {
            release(effects: &effects)
        }
    }

    /// Removes the request from the wait queues of the nodes that did not grant the lock. The request may still have an
    /// entry there.
    private func leaveQueues(effects: inout Effects) {
        queue?.leave(on: effects.nodes.all.subtracting(machine.attempt.tally.locked), for: request, effects: &effects)
    }
}
