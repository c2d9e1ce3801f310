// Carries out what the machine of a lock decides: sends commands, answers callers, reports to observers.

// MARK: - Acquire

extension Engine {
    mutating func acquire(_ lock: LockID, _ request: AcquireRequest, _ batch: inout Batch) {
        locks.begin(lock, LockMachine(request: request, at: batch.now))
        if isShuttingDown {
            abandon(lock, .shutDown, &batch)
        } else {
            join(Int(lock.slot), &batch)
        }
    }

    /// Begins an attempt. Its time counts from here, before anything is sent.
    mutating func beginAttempt(_ slot: Int, _ approach: Contention.Approach, _ batch: inout Batch) {
        let number = fencingProposal(slot, at: batch.now)
        let first = firstAsked(approach, slot, at: batch.moment)
        let fresh = Token(using: &batch.moment.generator)
        locks[slot].choosePermit(at: &batch.moment)
        let token = approach.takingOverFrom.map { policy.rules.handoverToken(released: $0, fresh: fresh) } ?? fresh
        locks[slot].beginAttempt(at: batch.moment, fresh: token, proposing: number)
        report(.attempt(locks.lock(in: slot), number: Int(locks[slot].attemptNumber)), &batch)
        locks[slot].holdBack(allNodes.subtracting(first))
        ask(first, slot, isContended: approach.isContended, &batch)
    }

    /// Asks nodes for the lock.
    mutating func ask(_ nodes: NodeSet, _ slot: Int, isContended: Bool, _ batch: inout Batch) {
        guard let token = locks[slot].readAttempt(\.token) else { return }
        let lock = locks.lock(in: slot)
        let number = locks[slot].attemptNumber
        var command = Command(
            acquireOperation(slot, isContended), key: locks[slot].request.key, token: token,
            mode: locks[slot].request.mode)
        let silent = silent(among: nodes, slot, command.operation, at: batch.now)
        var (asked, failed) = broadcast(
            command, to: nodes.subtracting(silent), purpose: .attempt(lock, number: number), &batch)
        if !silent.isEmpty {
            command.notice = .nothing
            let rest = broadcast(command, to: silent, purpose: .attempt(lock, number: number), &batch)
            asked = asked.union(rest.asked)
            failed += rest.failed
        }
        locks[slot].noteAsked(asked, failed: failed)
        for (node, failure) in failed { countAttempt(.failed(failure), of: node, lock, number: number, &batch) }
    }

    /// Plain SET until there is contention. Then a script, which reports how long the other client's key still lives.
    /// The script with fencing numbers always reports that.
    private func acquireOperation(_ slot: Int, _ isContended: Bool) -> Command.Operation {
        let milliseconds = locks[slot].request.ttl.millisecondsRoundedUp
        if isAdopting(slot) { return .extend(milliseconds: milliseconds) }
        if let number = locks[slot].fencingNumber {
            return .acquireFenced(milliseconds: milliseconds, number: number)
        }
        return isContended || locks[slot].request.mode != .exclusive
            ? .contend(milliseconds: milliseconds) : .acquire(milliseconds: milliseconds)
    }

    private mutating func countAttempt(
        _ vote: Vote, of node: Int, _ lock: LockID, number: UInt32, remaining: Nanoseconds? = nil, _ batch: inout Batch
    ) {
        let vote = judged(vote, of: node, lock, attempt: number)
        report(.vote(lock, node: node, vote), &batch)
        guard let slot = locks.slot(of: lock) else { return }
        let counted = noteFindings(of: vote, by: node, slot, attempt: number, remaining: remaining, &batch)
        let step = locks[slot].count(counted, of: node, attempt: number, at: &batch.moment)
        if let step { carryOut(step, slot, &batch) }
    }

    /// Notes what a vote says beyond its attempt: about fencing numbers, about the keys of lost leases, and about other
    /// processes. Returns the vote as it counts.
    private mutating func noteFindings(
        of vote: Vote, by node: Int, _ slot: Int, attempt number: UInt32, remaining: Nanoseconds?,
        _ batch: inout Batch
    ) -> Vote {
        noteNumber(vote, slot)
        let vote = noteSuccessor(vote, of: node, slot, number: number, remaining: remaining, &batch)
        forecast(by: vote, of: node, slot, number: number, remaining: remaining, &batch)
        return vote
    }

    mutating func carryOut(_ step: LockMachine.AcquireStep, _ slot: Int, _ batch: inout Batch) {
        let lock = locks.lock(in: slot)
        switch step {
        case .granted(var grant):
            endAdoption(slot, &grant)
            reportGrant(grant, slot, &batch)
            batch.directives.append(.answer(.granted(lock, grant)))
            measureRoundTrip(slot, at: batch.now)
            let isAlone = !locks[slot].request.mode.hasRows
            apply(isAlone ? .granted : .grantedBesideOthers, toContentionOf: slot, &batch)
        case .ask(let nodes):
            // Only an attempt on a contended resource asks one node before the others.
            ask(nodes, slot, isContended: true, &batch)
        case .raise(let raise):
            offer(raise, slot, &batch)
        case .retry(let refusal):
            if refusal.reason == .heldByAnother { measureRoundTrip(slot, at: batch.now) }
            let refusal = followUp(refusal, isFinal: false, slot, &batch)
            // Not in the report's closure, which would copy the table.
            let again = locks[slot].deadline(policy)
            let waited = batch.now - locks[slot].requestedAt
            report(.refused(lock, refusal, retryAt: again, waited: waited), &batch)
            releaseAttempt(slot, &batch)
        case .refused(let refusal):
            refuse(slot, followUp(refusal, isFinal: true, slot, &batch), &batch)
        case .objected(let refusal):
            refuse(slot, refusal, &batch)
        }
    }

    /// Explains a refusal, and plans by it what the requests for this resource do next.
    private mutating func followUp(
        _ refusal: Refusal, isFinal: Bool, _ slot: Int, _ batch: inout Batch
    ) -> Refusal {
        var refusal = refusal
        explain(&refusal, slot)
        noteAhead(&refusal, slot)
        if let attempt = locks[slot].attempt {
            apply(
                .refused(refusal, isFinal: isFinal, owned: attempt.tally.locked, askedAt: attempt.start),
                toContentionOf: slot, &batch)
        }
        return refusal
    }

    /// Ends a request that its caller cancelled, or that a shutdown ends.
    mutating func abandon(_ lock: LockID, _ reason: Refusal.Reason, _ batch: inout Batch) {
        guard let slot = locks.slot(of: lock) else { return }
        let isQueued = locks[slot].isQueued
        guard var refusal = locks[slot].abandon(reason, policy) else { return }
        if isQueued { noteAhead(&refusal, slot) }
        refuse(slot, refusal, &batch)
    }

    /// Answers the caller at once. Nobody waits for the releases.
    mutating func refuse(_ slot: Int, _ refusal: Refusal, _ batch: inout Batch) {
        let lock = locks.lock(in: slot)
        let waited = batch.now - locks[slot].requestedAt
        report(.refused(lock, refusal, retryAt: nil, waited: waited), &batch)
        batch.directives.append(.answer(.refused(lock, refusal)))
        if case .alreadyDone = refusal.reason, spreadMarker(slot, &batch) { return }
        releaseAttempt(slot, &batch)
    }

    /// Releases every key that the attempt set or may still set.
    private mutating func releaseAttempt(_ slot: Int, _ batch: inout Batch) {
        guard let attempt = locks[slot].attempt, !endAdoption(slot) else { return }
        let nodes = policy.rules.nodesToRelease(
            asked: attempt.asked, granted: attempt.tally.locked, repaired: NodeSet())
        let command = Command(
            .release, key: locks[slot].request.key, token: attempt.token, mode: locks[slot].request.mode)
        _ = broadcast(command, to: nodes, purpose: .none, &batch)
    }
}

// MARK: - Extend

extension Engine {
    mutating func extend(_ lock: LockID, _ caller: ExtensionID, ttl: Nanoseconds, _ batch: inout Batch) {
        guard let slot = locks.slot(of: lock) else {
            let refusal = ExtensionRefusal(reason: .released, votes: [])
            batch.directives.append(.answer(.notExtended(lock, refusal, callers: [caller])))
            return
        }
        let step = locks[slot].extend(caller, ttl: ttl, at: batch.moment)
        carryOut(step, slot, callers: [caller], &batch)
    }

    mutating func carryOut(
        _ step: Hold.ExtendStep, _ slot: Int, callers: [ExtensionID] = [], _ batch: inout Batch
    ) {
        let lock = locks.lock(in: slot)
        switch step {
        case .broadcast(let round, let ttl):
            guard let token = locks[slot].attempt?.token else { return }
            let command = Command(
                .extend(milliseconds: ttl.millisecondsRoundedUp), key: locks[slot].request.key, token: token,
                mode: locks[slot].request.mode)
            let (_, failed) = broadcast(command, to: allNodes, purpose: .extend(lock, round: round), &batch)
            locks[slot].changeHeld { $0.noteNotExtended(failed) }
            for (node, failure) in failed { countExtension(.failed(failure), of: node, lock, round: round, &batch) }
        case .wait:
            break
        case .refused(let refusal):
            refuse(callers, slot, refusal, &batch)
        }
    }

    mutating func countExtension(_ vote: Vote, of node: Int, _ lock: LockID, round: UInt32, _ batch: inout Batch) {
        report(.vote(lock, node: node, vote), &batch)
        guard let slot = locks.slot(of: lock) else { return }
        let sign = keySign(vote, of: node, slot, at: batch.moment)
        switch locks[slot].countExtension(vote, of: node, round: round, at: &batch.moment) {
        case nil: break
        case .extended(let validUntil, let votes, let callers):
            report(.extended(lock, validUntil: validUntil, votes: votes), &batch)
            batch.directives.append(.answer(.extended(lock, validUntil: validUntil, callers: callers)))
            continueQueuedExtension(slot, &batch)
        case .failed(var refusal, let callers):
            explain(&refusal, slot)
            report(.notExtended(lock, refusal), &batch)
            batch.directives.append(.answer(.notExtended(lock, refusal, callers: callers)))
            continueQueuedExtension(slot, &batch)
        case .lost(var loss, let callers):
            explain(&loss, slot)
            let refusal = ExtensionRefusal(reason: .lost, votes: loss.votes, pause: loss.pause)
            reportLoss(loss, slot, &batch)
            batch.directives.append(.answer(.notExtended(lock, refusal, callers: callers)))
        }
        if let sign { noteKey(sign, of: node, lock, round: round, &batch) }
    }

    private mutating func continueQueuedExtension(_ slot: Int, _ batch: inout Batch) {
        guard let step = locks[slot].changeHeld({ $0.beginQueuedExtension(at: batch.moment) }) else { return }
        carryOut(step, slot, &batch)
    }

    /// Answers the callers of extensions that will not be decided any more.
    mutating func endExtensions(_ reason: ExtensionRefusal.Reason, _ slot: Int, _ batch: inout Batch) {
        guard locks[slot].readHold({ $0.extending != nil || $0.queued != nil }) == true,
            let callers = locks[slot].changeHold({ $0.takeExtensionCallers() }), !callers.isEmpty,
            let refusal = locks[slot].hold?.value.refusal(reason)
        else { return }
        refuse(callers, slot, refusal, &batch)
    }

    private func refuse(_ callers: [ExtensionID], _ slot: Int, _ refusal: ExtensionRefusal, _ batch: inout Batch) {
        var refusal = refusal
        explain(&refusal, slot)
        batch.directives.append(.answer(.notExtended(locks.lock(in: slot), refusal, callers: callers)))
    }
}

// MARK: - Repair and risk

extension Engine {
    private mutating func carryOut(_ repair: Hold.Repair, _ slot: Int, _ batch: inout Batch) {
        guard let attempt = locks[slot].attempt else { return }
        let command = Command(
            .repair(milliseconds: repair.milliseconds), key: locks[slot].request.key, token: attempt.token,
            mode: locks[slot].request.mode)
        let purpose = NodeSession.Purpose.repair(locks.lock(in: slot), round: repair.round)
        let (asked, _) = broadcast(command, to: repair.nodes, purpose: purpose, &batch)
        // Because the release must go to these nodes too.
        if !asked.isEmpty { locks[slot].changeHold { $0.noteRepaired(asked) } }
    }

    private mutating func countRepair(_ vote: Vote, of node: Int, _ lock: LockID, round: UInt32, _ batch: inout Batch) {
        guard let slot = locks.slot(of: lock) else { return }
        if policy.rules.repairsCountAsExtensions, let extending = locks[slot].hold?.value.extending {
            return countExtension(vote, of: node, lock, round: extending.number, &batch)
        }
        let isRepaired = locks[slot].changeHeld { $0.countRepair(vote, of: node, round: round, at: &batch.moment) }
        if isRepaired == true { report(.repaired(lock, node: node), &batch) }
    }

    /// Reports a change of risk to the holder.
    mutating func reportRisk(_ news: RiskNews, _ slot: Int, _ batch: inout Batch) {
        let lock = locks.lock(in: slot)
        switch news {
        case .atRisk(var risk):
            explain(&risk, slot)
            report(.atRisk(lock, risk), &batch)
            batch.directives.append(.answer(.atRisk(lock, risk)))
        case .recovered(let validUntil):
            report(.recovered(lock, validUntil: validUntil), &batch)
            batch.directives.append(.answer(.recovered(lock, validUntil: validUntil)))
        }
    }
}

// MARK: - Loss

extension Engine {
    /// Reports a lost lease. Its keys stay, because the holder's work may go on until the end of validity. The release
    /// deletes them.
    mutating func reportLoss(_ loss: Loss, _ slot: Int, _ batch: inout Batch) {
        let lock = locks.lock(in: slot)
        var loss = loss
        explain(&loss, slot)
        if !locks[slot].request.mode.hasRows {
            lostSlots.append(slot)
            apply(.lost, toContentionOf: slot, &batch)
        }
        let held = timeHeld(slot, at: batch.now)
        report(.lost(lock, loss, held: held), &batch)
        batch.directives.append(.answer(.lost(lock, loss)))
        // After the loss, because a caller runs as soon as it has its answer, and must not find a valid lease.
        endExtensions(loss.reason == .expired ? .expired : .lost, slot, &batch)
    }
}

// MARK: - Release

extension Engine {
    /// - Parameter remembered: For how long the nodes remember that the work is done; nil if it is not done.
    mutating func release(_ lock: LockID, remembered: Nanoseconds? = nil, _ batch: inout Batch) {
        guard let slot = locks.slot(of: lock) else { return }
        let isValid = locks[slot].isValid(at: batch.now)
        let wasLost = locks[slot].lossReason != nil
        let mayLeave = remembered != nil || locks[slot].request.minimumHold != nil
        let leaving =
            !mayLeave
            ? nil
            : locks[slot].readHold { Leaving($0, isValid: isValid, remembered: remembered, at: batch.moment) } ?? nil
        guard locks[slot].beginRelease(leaving) else { return }
        endExtensions(.released, slot, &batch)
        let targets = locks[slot].readHold { hold in
            policy.rules.nodesToRelease(
                asked: hold.attempt.asked, granted: hold.attempt.tally.locked, repaired: hold.guarding.repaired)
        }
        guard let nodes = targets else { return }
        let awaited: NodeSet
        if let leaving {
            // The more nodes remember, the better. A second name of a server must not count as a second node.
            let more = leaving.remains == .marker ? allNodes.filter { sessions[$0].twin == nil } : NodeSet()
            awaited = leave(leaving, on: nodes.union(more), slot, &batch)
        } else {
            awaited = broadcastRelease(slot, nodes, isValid: isValid, &batch)
        }
        if wasLost, !locks[slot].request.mode.hasRows {
            lostSlots.removeAll { $0 == slot }
            apply(.lostLeaseReleased(awaited), toContentionOf: slot, &batch)
        }
        for node in sessions.indices where !awaited.contains(node) {
            countRelease(.failed(.unreachable("not asked")), of: node, lock, &batch)
        }
    }

    private mutating func countRelease(_ vote: Vote, of node: Int, _ lock: LockID, _ batch: inout Batch) {
        guard let slot = locks.slot(of: lock) else { return }
        let sign = keySign(ofRelease: vote, node, slot, at: batch.moment)
        let outcome = locks[slot].countRelease(vote, of: node, sign, policy)
        for node in outcome.gone { noteKeysGone(on: node, early: outcome.early, &batch) }
        endRelease(outcome, lock, &batch)
    }

    /// Answers the holder if the release is over.
    private mutating func endRelease(_ outcome: LockMachine.ReleaseOutcome, _ lock: LockID, _ batch: inout Batch) {
        guard let wonAt = outcome.wonAt else { return }
        if let marked = outcome.marked {
            batch.directives.append(.answer(.remembered(lock, by: marked, isQuorum: outcome.isMarkedByQuorum)))
        }
        let held = batch.now - wonAt
        report(.released(lock, held: held), &batch)
        batch.directives.append(.answer(.released(lock)))
    }
}

// MARK: - Reports

extension Engine {
    private mutating func reportGrant(_ grant: Grant, _ slot: Int, _ batch: inout Batch) {
        guard reports, let token = locks[slot].readAttempt(\.token) else { return }
        let waited = batch.now - locks[slot].requestedAt
        batch.directives.append(.report(.granted(locks.lock(in: slot), grant, token, waited: waited)))
    }

    /// The time since the grant.
    private func timeHeld(_ slot: Int, at now: Instant) -> Nanoseconds {
        locks[slot].hold.map { now - $0.value.wonAt } ?? .zero
    }
}

// MARK: - Votes and time

extension Engine {
    /// Counts a vote for the purpose of its command.
    ///
    /// - Parameter remaining: How long another client's key still lives on the node, if the node said so.
    mutating func count(
        _ vote: Vote, of node: Int, for purpose: NodeSession.Purpose, remaining: Nanoseconds? = nil,
        _ batch: inout Batch
    ) {
        switch purpose {
        case .attempt(let lock, let number):
            countAttempt(vote, of: node, lock, number: number, remaining: remaining, &batch)
        case .raise(let lock, let attempt, let round):
            countRaise(vote, of: node, lock, attempt: attempt, round: round, &batch)
        case .extend(let lock, let round): countExtension(vote, of: node, lock, round: round, &batch)
        case .repair(let lock, let round): countRepair(vote, of: node, lock, round: round, &batch)
        case .release(let lock): countRelease(vote, of: node, lock, &batch)
        case .survey(let id):
            if case .failed(let failure) = vote { noteSurvey(id, failure, of: node, &batch) }
        case .none: break
        }
    }

    mutating func lockTimer(_ slot: Int, _ batch: inout Batch) {
        switch locks[slot].onTimer(at: &batch.moment) {
        case .endInQueue:
            if let index = locks.queueIndex(of: slot) { apply(.waitOver(index), toContentionOf: slot, &batch) }
        case .beginAttempt: apply(.due, toContentionOf: slot, &batch)
        case .acquire(let step): carryOut(step, slot, &batch)
        case .extend(let step): carryOut(step, slot, &batch)
        case .repair(let repair): carryOut(repair, slot, &batch)
        case .lost(let loss): reportLoss(loss, slot, &batch)
        case .release: release(locks.lock(in: slot), &batch)
        case .leaveAgain(let leaving, let nodes): leaveAgain(leaving, on: nodes, slot, &batch)
        case .endRelease(let outcome): endRelease(outcome, locks.lock(in: slot), &batch)
        case nil: break
        }
    }
}
