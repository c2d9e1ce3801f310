// Which nodes get a release, and what it leaves there.

extension Requests {
    /// Releases every key that a refused attempt set or may still set. A failed adoption releases nothing: the lease may
    /// still be another's, or be adopted again.
    mutating func releaseAttempt(_ index: Int, after refusal: Refusal, _ nodes: inout Nodes, _ batch: inout Batch) {
        guard let attempt = locks[index].attempt, attempt.adoption == nil else { return }
        let targets = policy.rules.nodesToRelease(
            asked: attempt.asked, granted: attempt.tally.locked, repaired: NodeSet())
        var command = locks[index].command(.release())
        command.entry = entry(after: refusal, index)
        nodes.broadcast(command, to: targets, purpose: .none, &batch)
    }

    /// Releases a lease.
    ///
    /// - Parameter remembered: For how long the nodes remember that the work is done; nil if it is not done.
    mutating func release(
        _ lock: LockID, remembered: Nanoseconds? = nil, _ nodes: inout Nodes, _ waiting: inout Waiting,
        _ batch: inout Batch
    ) {
        guard let index = locks.index(of: lock) else { return }
        let isValid = locks[index].isValid(at: batch.now)
        let wasLost = locks[index].lossReason != nil
        var keeping: KeepingRelease?
        let minimumHold = locks[index].request.minimumHold
        if remembered != nil || minimumHold != nil, let hold = locks[index].hold {
            keeping = KeepingRelease(
                hold.value, minimumHold: minimumHold, isValid: isValid, remembered: remembered, at: batch.context)
        }
        guard locks[index].beginRelease(keeping) else { return }
        endExtensions(.released, index, &batch)
        let rules = policy.rules
        let targets = locks[index].readHold {
            rules.nodesToRelease(
                asked: $0.attempt.asked, granted: $0.attempt.tally.locked, repaired: $0.guarding.repaired)
        }
        guard let targets else { return }
        let awaited: NodeSet
        if let keeping {
            leaveQueuesAsHolder(index, &nodes, &batch)
            // The more nodes remember, the better.
            awaited = leave(
                keeping, on: keeping.isCompletionRecord ? targets.union(nodes.distinct) : targets, index, &nodes, &batch)
        } else {
            awaited = deleteKeys(on: targets, index, &nodes, &batch)
        }
        if wasLost, !locks[index].request.mode.hasSharedHolders { lostLeases.remove(index, locks[index].request) }
        for node in nodes.all.subtracting(awaited) {
            countRelease(.failed(.unreachable("not asked")), of: node, lock, &nodes, &waiting, &batch)
        }
    }

    /// Sends the release of a lease. Returns the nodes that will answer.
    private mutating func deleteKeys(on targets: NodeSet, _ index: Int, _ nodes: inout Nodes, _ batch: inout Batch)
        -> NodeSet
    {
        var command = locks[index].command(.release())
        // A node that refused the winning attempt still has the request's entry.
        command.entry = locks[index].readAttempt { $0.queue.map { WaitQueue.Entry(order: $0.entry.order) } } ?? nil
        command.isForeign = locks[index].readAttempt { $0.adoption != nil } == true
        if case .permit = command.mode { releasedPermit = (command.key, command.mode) }
        return nodes.broadcast(command, to: targets, purpose: .release(locks.lock(in: index)), &batch).asked
    }

    mutating func countRelease(
        _ vote: Vote, of node: Int, _ lock: LockID, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        guard let index = locks.index(of: lock) else { return }
        let sign = keySign(ofRelease: vote, node, index, nodes, at: batch.context)
        // A node in quarantine has kept other clients out, even without the key.
        let isOpen = (vote == .missing || vote == .heldByAnother) && !nodes.isRecovering(node, at: batch.now)
        let outcome = locks.count(in: index) { $0.countRelease(vote, of: node, isOpen: isOpen, sign, at: batch.context) }
        for node in outcome.gone { distrustForLostKey(on: node, early: outcome.early, &nodes, &waiting, &batch) }
        endRelease(outcome, lock, &batch)
    }

    /// Answers the holder if the release is over.
    func endRelease(_ outcome: LockMachine.ReleaseOutcome, _ lock: LockID, _ batch: inout Batch) {
        guard let wonAt = outcome.wonAt else { return }
        if let marked = outcome.marked {
            batch.answer(.remembered(lock, by: marked, isQuorum: outcome.isMarkedByQuorum))
        }
        let held = batch.now - wonAt
        if let loss = outcome.loss {
            batch.report(.lost(lock, loss, held: held))
            batch.answer(.foundGone(lock, loss))
        }
        batch.report(.released(lock, held: held))
        batch.answer(.released(lock))
    }

    /// Lets a lease expire that nobody can release any more. Only a release can leave a minimum hold that lasts longer.
    mutating func drop(_ lock: LockID, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch) {
        guard let index = locks.index(of: lock), let hold = locks[index].hold?.value else { return }
        if locks[index].isHeld,
            hold.attempt.start + (locks[index].request.minimumHold ?? .zero) <= hold.guarding.keys.until
        {
            detach(lock, &nodes, &batch)
        } else {
            release(lock, &nodes, &waiting, &batch)
        }
    }

    /// Forgets a lease without a release, so that another process can adopt it.
    mutating func detach(_ lock: LockID, _ nodes: inout Nodes, _ batch: inout Batch) {
        guard let index = locks.index(of: lock), locks[index].isHeld else {
            return batch.answer(.detached(lock, false))
        }
        endExtensions(.released, index, &batch)
        leaveQueuesAsHolder(index, &nodes, &batch)
        locks[index].detach()
        batch.answer(.detached(lock, true))
    }
}

// MARK: - Minimum holds and completion records

extension Requests {
    mutating func beginWork(_ lock: LockID) {
        if let index = locks.index(of: lock) { locks[index].changeHold { $0.hasWorked = true } }
    }

    /// Sends what a release leaves. Returns the nodes that will answer.
    private func leave(
        _ keeping: KeepingRelease, on targets: NodeSet, _ index: Int, _ nodes: inout Nodes, _ batch: inout Batch
    ) -> NodeSet {
        let command = locks[index].command(.release(keeping: keeping.keptKey(at: batch.now)))
        return nodes.broadcast(command, to: targets, purpose: .release(locks.lock(in: index)), &batch).asked
    }

    /// Repeats it on the nodes that can answer now. The others are still owed the first try.
    mutating func leaveAgain(
        _ keeping: KeepingRelease, on targets: NodeSet, _ index: Int, _ nodes: inout Nodes, _ batch: inout Batch
    ) {
        let targets = targets.filter { nodes.isResponsive($0) }
        if case let left = keeping.keepsLockUntil - batch.now, left > .zero {
            let command = locks[index].command(.extend(milliseconds: left.millisecondsRoundedUp))
            nodes.broadcast(command, to: targets, purpose: .none, &batch)
        }
        for node in leave(keeping, on: targets, index, &nodes, &batch) {
            _ = locks[index].countRelease(.pending, of: node, nil, at: batch.context)
        }
    }

    /// Gives the completion record to the nodes that an attempt asked, instead of its release: some may have lost it, or be new.
    /// Returns false if too few nodes have confirmed it.
    func spreadCompletionRecord(_ index: Int, _ nodes: inout Nodes, _ batch: inout Batch) -> Bool {
        guard let attempt = locks[index].attempt, case let permanentRefusals = attempt.remarks.permanentRefusals,
            permanentRefusals.areConfirmed(policy.quorum)
        else { return false }
        let verb = Verb.release(keeping: .completionRecord(milliseconds: permanentRefusals.doneFor.millisecondsRoundedUp))
        nodes.broadcast(locks[index].command(verb), to: attempt.asked, purpose: .none, &batch)
        leaveQueues(index, on: attempt.asked, &nodes, &batch)
        return true
    }
}
