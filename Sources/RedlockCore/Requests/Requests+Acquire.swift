// From a request to its grant or its refusal.

extension Requests {
    mutating func acquire(
        _ lock: LockID, _ request: consuming AcquireRequest, _ nodes: inout Nodes, _ waiting: inout Waiting,
        _ batch: inout Batch
    ) {
        let key = ResourceKey(bytes: request.key, isList: request.mode == .several)
        let known = waiting.join(
            Int(lock.place), key, deadline: request.deadline, hasRows: request.mode.hasRows, &batch)
        if let known { request.key = known }
        locks.begin(lock, LockMachine(request: consume request, at: batch.now))
        guard known == nil else { return takeTurns(&nodes, &waiting, &batch) }
        tryNow(Int(lock.place), .plain, &nodes, &waiting, &batch)
    }

    /// Begins an attempt, or lets it wait for room.
    mutating func tryNow(
        _ place: Int, _ approach: Waiting.Approach, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        guard !mustWaitForRoom(nodes) else { return postponeAttempt(place, approach, &nodes, &waiting, &batch) }
        beginAttempt(place, approach, &nodes, &waiting, &batch)
    }

    /// Refuses a request that comes during the shutdown.
    mutating func turnAway(_ lock: LockID, _ request: AcquireRequest, _ nodes: inout Nodes, _ batch: inout Batch) {
        locks.begin(lock, LockMachine(request: request, at: batch.now))
        if let refusal = locks[Int(lock.place)].abandon(.shutDown, policy) {
            refuse(Int(lock.place), refusal, &nodes, &batch)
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
        machine.beginAttempt(at: &batch.moment, fresh: adoption.token)
        machine.changeAttempt { $0.remarks.adoption = adoption }
        locks.begin(lock, machine)
        batch.report(.attempt(lock, number: 1))
        ask(
            nodes.all, to: .extend(milliseconds: request.ttl.millisecondsRoundedUp), Int(lock.place), &nodes, &waiting,
            &batch)
    }

    /// Begins an attempt. Its time counts from here, before anything is sent.
    mutating func beginAttempt(
        _ place: Int, _ approach: Waiting.Approach, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        precondition(!batch.isShuttingDown, "no attempt begins during the shutdown")
        let number = locks[place].request.wallClock.map {
            numbers.propose(for: locks[place].request.key, wallClock: $0.microseconds(at: batch.now), policy.rules)
        }
        let fresh = Token(using: &batch.moment.generator)
        let token = approach.takingOverFrom.map { policy.rules.handoverToken(released: $0, fresh: fresh) } ?? fresh
        let isContended = approach.isContended || locks[place].request.mode != .exclusive
        let line = isContended && policy.parameters.hasLines ? line(forAttemptOf: place, &nodes, &batch) : nil
        var first = nodes.all
        // All at once if there is no time to ask twice, because the last refusal must contain the votes of all nodes. So does a
        // request that is cut off, because all nodes must know that, and one whose places are due.
        if let arbiter = approach.asksFirst, line?.place.isCutOff != true, batch.now < line?.renewsAt ?? .distantFuture,
            locks[place].request.mode.hasArbiter(policy.parameters), nodes.isUsable(arbiter, at: batch.now),
            locks[place].mayAskTwice(at: batch.moment)
        {
            first = NodeSet(arbiter)
        }
        let permit = releasedPermit == nil ? nil : takeReleasedPermit(for: locks[place].request)
        locks[place].beginAttempt(
            at: &batch.moment, fresh: token, proposing: number, heldBack: nodes.all.subtracting(first),
            releasedPermit: permit)
        if let line { locks[place].changeAttempt { $0.remarks.line = line } }
        batch.report(.attempt(locks.lock(in: place), number: Int(locks[place].attemptNumber)))
        ask(
            first, to: locks[place].request.take(number: number, isContended: isContended), place, &nodes,
            &waiting, &batch)
    }

    private mutating func ask(
        _ targets: NodeSet, to verb: Verb, _ place: Int, _ nodes: inout Nodes, _ waiting: inout Waiting,
        _ batch: inout Batch
    ) {
        let purpose = Purpose.attempt(locks.lock(in: place), number: locks[place].attemptNumber)
        var silent = NodeSet()
        var command = locks[place].command(verb)
        // Only the arbiter announces that its key was taken, because waiters that heard of the same release ask it first.
        if case .take(_, let take) = verb, take != .plain {
            command.line = linePlace(forTakeOf: place)
            // A first attempt that nobody seems to contend must not overtake a release that has to be sent again.
            if command.line?.stay ?? 0 > 0, locks[place].attemptNumber > 1 || waiting.isWatching {
                command.spelling = nodes.spelling(ofPlaceFor: command.mode, on: targets, at: batch.now)
            }
            if let arbiter = waiting.arbiter(for: place), nodes.isUsable(arbiter, at: batch.now) {
                silent = targets.subtracting(NodeSet(arbiter))
            }
        }
        var (asked, failed) = nodes.broadcast(command, to: targets.subtracting(silent), purpose: purpose, &batch)
        if !silent.isEmpty {
            command.notice = .nothing
            let rest = nodes.broadcast(command, to: silent, purpose: purpose, &batch)
            asked = asked.union(rest.asked)
            failed += rest.failed
        }
        locks[place].recordAsked(asked, failed: failed)
        if command.line?.stay ?? 0 > 0 { recordPlaces(of: place, on: asked) }
        for (node, failure) in failed { count(.failed(failure), of: node, for: purpose, &nodes, &waiting, &batch) }
    }

    mutating func countAttempt(
        _ vote: Vote, _ answer: Answer?, of node: Int, _ lock: LockID, number: UInt32, _ nodes: inout Nodes,
        _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        var vote = vote
        if case .numberTooLow(let highest) = vote { vote = judgeNumber(highest, of: node, lock, attempt: number) }
        batch.report(.vote(lock, node: node, vote))
        guard let place = locks.place(of: lock) else { return }
        var remaining: Nanoseconds?
        if case .refused(let obstacle, let time) = answer {
            // Nobody waits for a marker to expire.
            if obstacle != .done { remaining = time }
            if case .name(let position) = obstacle { waiting.apply(.keptOut(byName: position), for: place, &batch) }
            if locks[place].attemptNumber == number, case let mode = locks[place].request.mode {
                locks[place].changeAttempt { $0.record(obstacle, remaining: time, of: node, mode) }
            }
        }
        if !lostLeases.isEmpty {
            vote = checkLostLeases(
                vote, of: node, place, number: number, remaining: remaining, &nodes, &waiting, &batch)
        }
        if waiting.isWatching, waiting.isFront(place), !locks[place].isHeld, let attempt = locks[place].attempt,
            attempt.number == number
        {
            waiting.apply(.voted(vote, node: node, remaining: remaining, askedAt: attempt.askedAt), for: place, &batch)
            takeTurns(&nodes, &waiting, &batch)
        }
        if let step = locks.count(in: place, { $0.count(vote, of: node, attempt: number, at: &batch.moment) }) {
            carryOut(step, place, &nodes, &waiting, &batch)
        }
    }

    mutating func carryOut(
        _ step: LockMachine.AcquireStep, _ place: Int, _ nodes: inout Nodes, _ waiting: inout Waiting,
        _ batch: inout Batch
    ) {
        let lock = locks.lock(in: place)
        let waited = batch.now - locks[place].requestedAt
        switch step {
        case .granted(let grant):
            // So few leases fit into any window together. Neighbours in the table extend together, because they are
            // neighbours in memory too: leases in random order took half as much processor time again.
            if case let few = policy.parameters.window.lowerBound, locks.heldCount >= few {
                locks[place].changeHeld { $0.spreadFirstExtension(group: place / few, batch.moment.rules) }
            }
            if batch.reports, let token = locks[place].readAttempt(\.token) {
                batch.report(.granted(lock, grant, token, waited: waited))
            }
            batch.answer(.granted(lock, grant))
            waiting.measureRoundTrip(timeOfAttempt(place, at: batch.now))
            waiting.apply(grant.mode.hasRows ? .grantedBesideOthers : .granted, for: place, &batch)
            takeTurns(&nodes, &waiting, &batch)
            if locks[place].request.stepsDown, policy.parameters.hasLines {
                waiting.apply(.listen, for: place, &batch)
                takeTurns(&nodes, &waiting, &batch)
                if rank(of: place) != nil { checkChallenge(to: place, by: nil, on: nodes.all, &nodes, &batch) }
            }
        case .ask(let targets):
            // Only an attempt on a contended resource asks one node before the others.
            let verb = locks[place].request.take(number: locks[place].fencingNumber, isContended: true)
            ask(targets, to: verb, place, &nodes, &waiting, &batch)
        case .raise(let raise):
            offer(raise, place, &nodes, &waiting, &batch)
        case .retry(var refusal):
            if refusal.reason == .heldByAnother { waiting.measureRoundTrip(timeOfAttempt(place, at: batch.now)) }
            keepPlace(after: &refusal, place, &batch)
            plan(after: &refusal, isFinal: false, place, &nodes, &waiting, &batch)
            let again = locks[place].deadline(policy)
            batch.report(.refused(lock, refusal, retryAt: again, waited: waited))
            releaseAttempt(place, &nodes, &batch)
        case .refused(var refusal):
            plan(after: &refusal, isFinal: true, place, &nodes, &waiting, &batch)
            refuse(place, refusal, &nodes, &batch)
        case .objected(let refusal):
            refuse(place, refusal, &nodes, &batch)
        }
    }

    private func timeOfAttempt(_ place: Int, at now: Instant) -> Nanoseconds {
        min(now - (locks[place].readAttempt(\.start) ?? now), policy.parameters.nodeTimeout)
    }

    /// Explains a refusal, and plans by it what the requests for this resource do next.
    private mutating func plan(
        after refusal: inout Refusal, isFinal: Bool, _ place: Int, _ nodes: inout Nodes, _ waiting: inout Waiting,
        _ batch: inout Batch
    ) {
        explain(&refusal, place)
        waiting.addAhead(&refusal, place)
        guard let attempt = locks[place].attempt else { return }
        waiting.apply(.refused(refusal, isFinal: isFinal, owned: attempt.tally.locked), for: place, &batch)
        takeTurns(&nodes, &waiting, &batch)
    }

    /// Ends a request that its caller cancelled, or that a shutdown ends.
    mutating func abandon(
        _ lock: LockID, _ reason: Refusal.Reason, _ nodes: inout Nodes, _ waiting: borrowing Waiting,
        _ batch: inout Batch
    ) {
        guard let place = locks.place(of: lock) else { return }
        guard var refusal = locks[place].abandon(reason, policy) else { return }
        waiting.addAhead(&refusal, place)
        refuse(place, refusal, &nodes, &batch)
    }

    /// Answers the caller at once. Nobody waits for the releases.
    mutating func refuse(_ place: Int, _ refusal: Refusal, _ nodes: inout Nodes, _ batch: inout Batch) {
        precondition(!locks[place].isUndecided, "a request that is refused has ended")
        let lock = locks.lock(in: place)
        let waited = batch.now - locks[place].requestedAt
        batch.report(.refused(lock, refusal, retryAt: nil, waited: waited))
        batch.answer(.refused(lock, refusal))
        if case .alreadyDone = refusal.reason, spreadMarker(place, &nodes, &batch) { return }
        releaseAttempt(place, &nodes, &batch)
    }
}

extension Mode {
    /// Whether an attempt may ask one node first. Holders beside each other do not split the votes. A request for several names
    /// must reserve its free names on all nodes.
    fileprivate func hasArbiter(_ parameters: Parameters) -> Bool {
        !hasRows && (self != .several || !parameters.hasLines)
    }
}

extension AcquireRequest {
    /// A plain take until there is contention, because it costs a node least.
    fileprivate func take(number: Int64?, isContended: Bool) -> Verb {
        let take: Verb.Take = number.map { .numbered($0) } ?? (isContended ? .contended : .plain)
        return .take(milliseconds: ttl.millisecondsRoundedUp, take)
    }
}

// MARK: - Fencing numbers

extension Requests {
    /// Returns the vote of a node that has this number: a failed one if the number is not plausible. Otherwise the next
    /// proposal is above it.
    private mutating func judgeNumber(_ highest: Int64, of node: Int, _ lock: LockID, attempt: UInt32) -> Vote {
        var vote = Vote.numberTooLow(highest)
        guard let place = locks.place(of: lock) else { return vote }
        if Limits.isNearClocksEnd(highest) { vote = locks[place].judged(vote, of: node, attempt: attempt, policy) }
        if vote.isOurs { numbers.remember(highest, of: locks[place].request.key) }
        return vote
    }

    private mutating func offer(
        _ raise: Raise, _ place: Int, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        let lock = locks.lock(in: place)
        batch.report(.raised(lock, number: raise.number, nodes: raise.nodes))
        numbers.remember(raise.number, of: locks[place].request.key)
        let purpose = Purpose.raise(lock, attempt: locks[place].attemptNumber, round: raise.round)
        let command = locks[place].command(.raise(to: raise.number))
        for (node, failure) in nodes.broadcast(command, to: raise.nodes, purpose: purpose, &batch).failed {
            count(.failed(failure), of: node, for: purpose, &nodes, &waiting, &batch)
        }
    }

    mutating func countRaise(
        _ vote: Vote, of node: Int, _ lock: LockID, attempt: UInt32, round: UInt32, _ nodes: inout Nodes,
        _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        var vote = vote
        if case .numberTooLow(let highest) = vote { vote = judgeNumber(highest, of: node, lock, attempt: attempt) }
        batch.report(.vote(lock, node: node, vote))
        guard let place = locks.place(of: lock) else { return }
        checkKeyOfRaise(vote, of: node, place, attempt: attempt, &nodes, &waiting, &batch)
        let step = locks[place].countRaise(vote, of: node, attempt: attempt, round: round, at: &batch.moment)
        if let step { carryOut(step, place, &nodes, &waiting, &batch) }
    }
}
