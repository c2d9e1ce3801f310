// From a request to its grant or its refusal.

extension Requests {
    mutating func acquire(
        _ lock: LockID, _ request: consuming AcquireRequest, _ nodes: inout Nodes, _ waiting: inout Waiting,
        _ batch: inout Batch
    ) {
        let key = ResourceKey(bytes: request.key, isList: request.mode == .several)
        let known = waiting.join(
            Int(lock.index), key, deadline: request.deadline, at: batch.context)
        if let known { request.key = known }
        locks.begin(lock, LockMachine(request: consume request, at: batch.now))
        guard known == nil else { return takeTurns(&nodes, &waiting, &batch) }
        tryNow(Int(lock.index), &nodes, &waiting, &batch)
    }

    /// Begins an attempt, or lets it wait for capacity.
    mutating func tryNow(
        _ index: Int, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        guard !mustWaitForCapacity(nodes) else { return postponeAttempt(index, &nodes, &waiting, &batch) }
        beginAttempt(index, &nodes, &waiting, &batch)
    }

    /// Refuses a request that comes during the shutdown.
    mutating func turnAway(_ lock: LockID, _ request: AcquireRequest, _ nodes: inout Nodes, _ batch: inout Batch) {
        locks.begin(lock, LockMachine(request: request, at: batch.now))
        if let refusal = locks[Int(lock.index)].abandon(.shutDown, policy) {
            refuse(Int(lock.index), refusal, &nodes, &batch)
        }
    }

    /// Makes a lease of keys that another process has left on the nodes: an attempt whose verb is `extend`.
    ///
    /// It never sets a key, so it cannot take what another client has. It does not queue behind other requests of its
    /// process, because these wait for the very lock that it adopts.
    mutating func adopt(
        _ lock: LockID, _ request: AcquireRequest, _ adoption: Adoption, _ nodes: inout Nodes, _ waiting: inout Waiting,
        _ batch: inout Batch
    ) {
        precondition(request.maximumAttempts == 1, "an adoption has one attempt")
        var machine = LockMachine(request: request, at: batch.now)
        machine.beginAttempt(at: &batch.context, fresh: adoption.ownerID)
        machine.changeAttempt { $0.remarks.adoption = adoption }
        locks.begin(lock, machine)
        batch.report(.attempt(lock, number: 1))
        let command = machine.command(.extend(milliseconds: request.ttl.millisecondsRoundedUp))
        askAllNodes(command, Int(lock.index), &nodes, &waiting, &batch)
    }

    /// Begins an attempt. Its time counts from here, before anything is sent.
    mutating func beginAttempt(
        _ index: Int, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        precondition(!batch.isShuttingDown, "no attempt begins during the shutdown")
        let number = locks[index].request.wallClock.map {
            numbers.propose(for: locks[index].request.key, wallClock: $0.microseconds(at: batch.now), policy.rules)
        }
        // A plain SET until there is contention, because it costs a node least.
        let isContended =
            locks[index].attemptNumber > 0 || locks[index].request.mode != .exclusive || waiting.isListening(for: index)
        let take: Verb.Acquisition = number.map { .numbered($0) } ?? (isContended ? .contended : .plain)
        let queue = isContended && policy.parameters.hasQueues ? queueState(forAttemptOf: index, &nodes, &batch) : nil
        let permit = releasedPermit == nil ? nil : takeReleasedPermit(for: locks[index].request)
        let ownerID = OwnerID(using: &batch.context.generator)
        locks[index].beginAttempt(
            at: &batch.context, fresh: ownerID, proposing: number, asksWhy: take != .plain, releasedPermit: permit)
        if let queue { locks[index].changeAttempt { $0.remarks.queue = queue } }
        batch.report(.attempt(locks.lock(in: index), number: Int(locks[index].attemptNumber)))
        var command = locks[index].command(.acquire(milliseconds: locks[index].request.ttl.millisecondsRoundedUp, take))
        command.entry = queue?.entry
        // A first attempt that nobody seems to contend must not overtake a release that has to be sent again.
        if queue?.entry.milliseconds ?? 0 > 0, locks[index].attemptNumber > 1 || waiting.isListening {
            command.scriptMode = nodes.scriptMode(ofAcquireFor: command.mode, on: nodes.all, at: batch.now)
        }
        askAllNodes(command, index, &nodes, &waiting, &batch)
    }

    private mutating func askAllNodes(
        _ command: Command, _ index: Int, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        let purpose = Purpose.attempt(locks.lock(in: index), number: locks[index].attemptNumber)
        let (asked, failed) = nodes.broadcast(command, to: nodes.all, purpose: purpose, &batch)
        locks[index].recordAsked(asked, failed: failed)
        for (node, failure) in failed { count(.failed(failure), of: node, for: purpose, &nodes, &waiting, &batch) }
    }

    mutating func countAttempt(
        _ vote: Vote, _ answer: Answer?, of node: Int, _ lock: LockID, number: UInt32, _ nodes: inout Nodes,
        _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        var vote = vote
        if case .fencingTokenTooLow(let highest) = vote { vote = checkNumber(highest, of: node, lock, attempt: number) }
        batch.report(.vote(lock, node: node, vote))
        guard let index = locks.index(of: lock) else { return }
        var remaining: Nanoseconds?
        if let answer, case .refused(_, let time, _, _) = answer {
            remaining = time
            if locks[index].attemptNumber == number, case let mode = locks[index].request.mode {
                locks[index].changeAttempt { $0.record(refusal: answer, of: node, mode, at: batch.now) }
                leaveQueuesAsSharedHolder(index, on: NodeSet(node), &nodes, &batch)
            }
        }
        if !lostLeases.isEmpty {
            vote = checkLostLeases(
                vote, of: node, index, number: number, remaining: remaining, &nodes, &waiting, &batch)
        }
        if let step = locks.count(in: index, { $0.count(vote, of: node, attempt: number, at: &batch.context) }) {
            carryOut(step, index, &nodes, &waiting, &batch)
        }
    }

    mutating func carryOut(
        _ step: LockMachine.AcquireStep, _ index: Int, _ nodes: inout Nodes, _ waiting: inout Waiting,
        _ batch: inout Batch
    ) {
        let lock = locks.lock(in: index)
        let waited = batch.now - locks[index].requestedAt
        switch step {
        case .granted(let grant):
            // So few leases fit into any in-flight limit together. Neighbours in the table extend together, because they are
            // neighbours in memory too: leases in random order took half as much processor time again.
            if case let few = policy.parameters.inFlightLimit.lowerBound, locks.heldCount >= few {
                locks[index].changeHeld { $0.spreadFirstExtension(group: index / few, batch.context.rules) }
            }
            if batch.reports, let ownerID = locks[index].readAttempt(\.ownerID) {
                batch.report(.granted(lock, grant, ownerID, waited: waited))
            }
            batch.answer(.granted(lock, grant))
            if grant.mode.hasSharedHolders { leaveQueuesAsSharedHolder(index, on: grant.tally.declined, &nodes, &batch) }
            waiting.granted(index, isShared: grant.mode.hasSharedHolders, at: batch.context)
            if locks[index].request.stepsDown { waiting.listen(for: index, &nodes, &batch) }
        case .raise(let raise):
            offer(raise, index, &nodes, &waiting, &batch)
        case .retry where locks[index].request.endsIfDenied && policy.quorum.isOutOfReach(without: nodes.denied):
            if let refusal = locks[index].abandon(.denied, policy) { refuse(index, refusal, &nodes, &batch) }
        case .retry(var refusal):
            noteRefusal(&refusal, index, &waiting)
            retry(after: refusal, index, &nodes, &waiting, &batch)
        case .refused(var refusal):
            noteRefusal(&refusal, index, &waiting)
            refuse(index, refusal, &nodes, &batch)
        case .refusedPermanently(let refusal):
            refuse(index, refusal, &nodes, &batch)
        }
        takeTurns(&nodes, &waiting, &batch)
    }

    /// Explains a refusal, and passes it on to the requests that are queued behind this one.
    private mutating func noteRefusal(_ refusal: inout Refusal, _ index: Int, _ waiting: inout Waiting) {
        explain(&refusal, index)
        waiting.refused(index, refusal, policy)
        if refusal.reason == .heldByAnother, !lostLeases.overlapping(locks[index].request).isEmpty {
            refusal.ahead = .lostHolder
        }
    }

    /// Ends a request that its caller cancelled, or that a shutdown ends.
    mutating func abandon(
        _ lock: LockID, _ reason: Refusal.Reason, _ nodes: inout Nodes, _ waiting: borrowing Waiting,
        _ batch: inout Batch
    ) {
        guard let index = locks.index(of: lock) else { return }
        guard var refusal = locks[index].abandon(reason, policy) else { return }
        refusal.ahead = waiting.ahead(of: index)
        refuse(index, refusal, &nodes, &batch)
    }

    /// Answers the caller at once. Nobody waits for the releases.
    mutating func refuse(_ index: Int, _ refusal: Refusal, _ nodes: inout Nodes, _ batch: inout Batch) {
        precondition(!locks[index].isUndecided, "a request that is refused has ended")
        let lock = locks.lock(in: index)
        let waited = batch.now - locks[index].requestedAt
        batch.report(.refused(lock, refusal, retryAt: nil, waited: waited))
        batch.answer(.refused(lock, refusal))
        if case .alreadyDone = refusal.reason, spreadCompletionRecord(index, &nodes, &batch) { return }
        releaseAttempt(index, after: refusal, &nodes, &batch)
    }
}

// MARK: - Fencing tokens

extension Requests {
    /// Returns the vote of a node that has this number: a failed one if the number is not plausible. Otherwise the next
    /// proposal is above it.
    private mutating func checkNumber(_ highest: Int64, of node: Int, _ lock: LockID, attempt: UInt32) -> Vote {
        var vote = Vote.fencingTokenTooLow(highest)
        guard let index = locks.index(of: lock) else { return vote }
        if Limits.isNearClocksEnd(highest) { vote = locks[index].checked(vote, of: node, attempt: attempt, policy) }
        if vote.isOurs { numbers.remember(highest, of: locks[index].request.key) }
        return vote
    }

    private mutating func offer(
        _ raise: Raise, _ index: Int, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        let lock = locks.lock(in: index)
        batch.report(.raised(lock, number: raise.number, nodes: raise.nodes))
        numbers.remember(raise.number, of: locks[index].request.key)
        let purpose = Purpose.raise(lock, attempt: locks[index].attemptNumber, round: raise.round)
        let command = locks[index].command(.raise(to: raise.number))
        for (node, failure) in nodes.broadcast(command, to: raise.nodes, purpose: purpose, &batch).failed {
            count(.failed(failure), of: node, for: purpose, &nodes, &waiting, &batch)
        }
    }

    mutating func countRaise(
        _ vote: Vote, of node: Int, _ lock: LockID, attempt: UInt32, round: UInt32, _ nodes: inout Nodes,
        _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        var vote = vote
        if case .fencingTokenTooLow(let highest) = vote {
            vote = checkNumber(highest, of: node, lock, attempt: attempt)
        }
        batch.report(.vote(lock, node: node, vote))
        guard let index = locks.index(of: lock) else { return }
        checkKeyOfRaise(vote, of: node, index, attempt: attempt, &nodes, &waiting, &batch)
        let step = locks[index].countRaise(vote, of: node, attempt: attempt, round: round, at: &batch.context)
        if let step { carryOut(step, index, &nodes, &waiting, &batch) }
    }
}
