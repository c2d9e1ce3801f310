// While a lease is held: extensions, repairs, risk and loss.

// MARK: - Extend

extension Requests {
    mutating func extend(
        _ lock: LockID, _ caller: ExtensionID, ttl: Nanoseconds, _ nodes: inout Nodes, _ waiting: inout Waiting,
        _ batch: inout Batch
    ) {
        guard let index = locks.index(of: lock) else {
            let refusal = ExtensionRefusal(reason: .released, votes: [])
            batch.answer(.notExtended(lock, refusal, callers: [caller]))
            return
        }
        let step = locks[index].extend(caller, ttl: ttl, at: batch.context)
        carryOut(step, index, callers: [caller], &nodes, &waiting, &batch)
    }

    mutating func carryOut(
        _ step: Hold.ExtendStep, _ index: Int, callers: [ExtensionID] = [], _ nodes: inout Nodes,
        _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        switch step {
        case .broadcast where mustWaitForCapacity(nodes):
            postponeExtension(index)
        case .broadcast(let round, let ttl):
            sendExtension(round: round, ttl: ttl, index, &nodes, &waiting, &batch)
        case .wait:
            break
        case .refused(let refusal):
            refuse(callers, index, refusal, &batch)
        }
    }

    mutating func sendExtension(
        round: UInt32, ttl: Nanoseconds, _ index: Int, _ nodes: inout Nodes, _ waiting: inout Waiting,
        _ batch: inout Batch
    ) {
        // The lease may have lapsed while the extension waited. Then the timer is due, and reports the loss.
        guard let validUntil = locks[index].readHold(\.validUntil),
            policy.rules.mayExtend(validUntil: validUntil, now: batch.now)
        else { return }
        let lock = locks.lock(in: index)
        let command = locks[index].command(.extend(milliseconds: ttl.millisecondsRoundedUp))
        let failed = nodes.broadcast(command, to: nodes.all, purpose: .extend(lock, round: round), &batch).failed
        locks[index].changeHeld { $0.recordFailures(failed) }
        for (node, failure) in failed {
            countExtension(.failed(failure), of: node, lock, round: round, &nodes, &waiting, &batch)
        }
    }

    mutating func countExtension(
        _ vote: Vote, of node: Int, _ lock: LockID, round: UInt32, _ nodes: inout Nodes, _ waiting: inout Waiting,
        _ batch: inout Batch
    ) {
        batch.report(.vote(lock, node: node, vote))
        guard let index = locks.index(of: lock) else { return }
        let sign = keySign(vote, of: node, index, nodes, at: batch.context)
        switch locks[index].countExtension(vote, of: node, round: round, at: &batch.context) {
        case nil: break
        case .extended(let validUntil, let tally, let callers):
            batch.report(.extended(lock, validUntil: validUntil, votes: tally.votes))
            batch.answer(.extended(lock, validUntil: validUntil, callers: callers))
            continueQueuedExtension(index, &nodes, &waiting, &batch)
        case .failed(var refusal, let callers):
            explain(&refusal, index)
            batch.report(.notExtended(lock, refusal))
            batch.answer(.notExtended(lock, refusal, callers: callers))
            continueQueuedExtension(index, &nodes, &waiting, &batch)
        case .lost(var loss, let callers):
            explain(&loss, index)
            let refusal = ExtensionRefusal(reason: .lost, votes: loss.votes, pause: loss.pause)
            reportLoss(loss, index, &batch)
            batch.answer(.notExtended(lock, refusal, callers: callers))
        }
        if let sign { followUp(sign, of: node, lock, round: round, &nodes, &waiting, &batch) }
    }

    private mutating func continueQueuedExtension(
        _ index: Int, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        guard let step = locks[index].changeHeld({ $0.beginQueuedExtension(at: batch.context) }) else { return }
        carryOut(step, index, &nodes, &waiting, &batch)
    }

    /// Answers the callers of extensions that will not be decided any more.
    mutating func endExtensions(_ reason: ExtensionRefusal.Reason, _ index: Int, _ batch: inout Batch) {
        guard locks[index].readHold(\.isAtRest) == false,
            let callers = locks[index].changeHold({ $0.takeExtensionCallers() }), !callers.isEmpty,
            let refusal = locks[index].hold?.value.refusal(reason)
        else { return }
        refuse(callers, index, refusal, &batch)
    }

    private func refuse(_ callers: [ExtensionID], _ index: Int, _ refusal: ExtensionRefusal, _ batch: inout Batch) {
        var refusal = refusal
        explain(&refusal, index)
        batch.answer(.notExtended(locks.lock(in: index), refusal, callers: callers))
    }
}

// MARK: - Repair and risk

extension Requests {
    mutating func send(_ repair: Hold.Repair, _ index: Int, _ nodes: inout Nodes, _ batch: inout Batch) {
        let command = locks[index].command(.repair(milliseconds: repair.milliseconds))
        let purpose = Purpose.repair(locks.lock(in: index), round: repair.round)
        let asked = nodes.broadcast(command, to: repair.nodes, purpose: purpose, &batch).asked
        // Because the release must go to these nodes too.
        if !asked.isEmpty { locks[index].changeHold { $0.addRepaired(asked) } }
    }

    mutating func countRepair(
        _ vote: Vote, of node: Int, _ lock: LockID, round: UInt32, _ nodes: inout Nodes, _ waiting: inout Waiting,
        _ batch: inout Batch
    ) {
        guard let index = locks.index(of: lock) else { return }
        if policy.rules.repairsCountAsExtensions, !backlog.hasExtension(index),
            let extending = locks[index].hold?.value.activity.extending
        {
            return countExtension(vote, of: node, lock, round: extending.number, &nodes, &waiting, &batch)
        }
        let isRepaired = locks[index].changeHeld { $0.countRepair(vote, of: node, round: round, at: &batch.context) }
        if isRepaired == true { batch.report(.repaired(lock, node: node)) }
    }

    /// Reports a change of risk to the holder.
    mutating func reportRisk(_ news: RiskNews, _ index: Int, _ batch: inout Batch) {
        let lock = locks.lock(in: index)
        switch news {
        case .atRisk(var risk):
            explain(&risk, index)
            batch.report(.atRisk(lock, risk))
            batch.answer(.atRisk(lock, risk))
        case .recovered(let validUntil):
            batch.report(.recovered(lock, validUntil: validUntil))
            batch.answer(.recovered(lock, validUntil: validUntil))
        }
    }
}

// MARK: - Loss

extension Requests {
    /// Reports a lost lease. Its keys stay, because the holder's work may go on until the end of validity. The release
    /// deletes them.
    mutating func reportLoss(_ loss: Loss, _ index: Int, _ batch: inout Batch) {
        precondition(locks[index].lossReason != nil, "only a lost lease is reported as lost")
        let lock = locks.lock(in: index)
        var loss = loss
        explain(&loss, index)
        if !locks[index].request.mode.hasSharedHolders { lostLeases.insert(index, locks[index].request) }
        let held = batch.now - (locks[index].readHold(\.wonAt) ?? batch.now)
        batch.report(.lost(lock, loss, held: held))
        batch.answer(.lost(lock, loss))
        // After the loss, because a caller runs as soon as it has its answer, and must not find a valid lease.
        endExtensions(loss.reason == .expired ? .expired : .lost, index, &batch)
    }
}
