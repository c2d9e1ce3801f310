// Which nodes get a release, what it leaves there, and which node announces it.

extension Requests {
    /// Releases every key that a refused attempt set or may still set. A failed adoption releases nothing: the lease may
    /// still be another's, or be adopted again.
    mutating func releaseAttempt(_ place: Int, _ nodes: inout Nodes, _ batch: inout Batch) {
        guard let attempt = locks[place].attempt, attempt.adoption == nil else { return }
        var targets = policy.rules.nodesToRelease(
            asked: attempt.asked, granted: attempt.tally.locked, repaired: NodeSet())
        var command = locks[place].command(.release())
        if let line = line(forReleaseOfAttempt: place) {
            (command.line, targets) = (line.place, targets.union(line.leaves))
        }
        nodes.broadcast(command, to: targets, purpose: .none, &batch)
    }

    /// Releases a lease.
    ///
    /// - Parameter remembered: For how long the nodes remember that the work is done; nil if it is not done.
    mutating func release(
        _ lock: LockID, remembered: Nanoseconds? = nil, _ nodes: inout Nodes, _ waiting: inout Waiting,
        _ batch: inout Batch
    ) {
        guard let place = locks.place(of: lock) else { return }
        let isValid = locks[place].isValid(at: batch.now)
        let wasLost = locks[place].lossReason != nil
        var leaving: Leaving?
        let minimumHold = locks[place].request.minimumHold
        if remembered != nil || minimumHold != nil, let hold = locks[place].hold {
            leaving = Leaving(
                hold.value, minimumHold: minimumHold, isValid: isValid, remembered: remembered, at: batch.moment)
        }
        guard locks[place].beginRelease(leaving) else { return }
        endExtensions(.released, place, &batch)
        let rules = policy.rules
        let targets = locks[place].readHold {
            let keys = rules.nodesToRelease(
                asked: $0.attempt.asked, granted: $0.attempt.tally.locked, repaired: $0.guarding.repaired)
            // A node that the winning attempt could not ask may still have the request's place.
            return keys.union($0.attempt.line?.nodes ?? NodeSet())
        }
        guard let targets else { return }
        let awaited: NodeSet
        if let leaving {
            leaveLines(place, &nodes, &batch)
            // The more nodes remember, the better.
            awaited = leave(
                leaving, on: leaving.isMarker ? targets.union(nodes.distinct) : targets, place, &nodes, &batch)
        } else {
            awaited = deleteKeys(on: targets, place, isValid: isValid, &nodes, &waiting, &batch)
        }
        if wasLost, !locks[place].request.mode.hasRows {
            lostLeases.remove(place, locks[place].request)
            waiting.apply(.lostLeaseReleased(awaited), for: place, &batch)
            takeTurns(&nodes, &waiting, &batch)
        }
        for node in nodes.all.subtracting(awaited) {
            countRelease(.failed(.unreachable("not asked")), of: node, lock, &nodes, &waiting, &batch)
        }
    }

    /// Sends the release of a lease. Returns the nodes that will answer.
    ///
    /// One node announces it for all. A waiter that hears it asks that node first, the arbiter, so that waiters do not split the
    /// votes. If the lease is not valid, each node announces for itself, because another client may have the other nodes.
    private mutating func deleteKeys(
        on targets: NodeSet, _ place: Int, isValid: Bool, _ nodes: inout Nodes, _ waiting: inout Waiting,
        _ batch: inout Batch
    ) -> NodeSet {
        let purpose = Purpose.release(locks.lock(in: place))
        var command = locks[place].command(.release())
        command.line = linePlace(forReleaseOf: place, at: batch.now)
        // Each node announces whether it became free. Nobody in this process takes over.
        if command.mode.hasRows {
            if case .permit = command.mode { releasedPermit = (command.key, command.mode) }
            return nodes.broadcast(command, to: targets, purpose: purpose, &batch).asked
        }
        command.isForeign = locks[place].readAttempt { $0.adoption != nil } == true
        let guards = locks[place].readHold(\.guarding.nodes) ?? NodeSet()
        let announcer = isValid ? nodes.announcer(among: guards, at: batch.moment) : nil
        let handsOver = waiting.release(place, command.token, announcer: announcer, &batch)
        guard let announcer else {
            command.notice = handsOver ? .nothing : .node
            return nodes.broadcast(command, to: targets, purpose: purpose, &batch).asked
        }
        var announcers = NodeSet(announcer)
        // Clients that know only the other list of nodes do not hear the announcer.
        if let list = policy.quorum.listWithout(announcer),
            let second = nodes.announcer(among: list.intersection(guards), at: batch.moment)
        {
            announcers.insert(second)
        }
        command.notice = handsOver ? .count : .everywhere
        let announced = nodes.broadcast(command, to: announcers, purpose: purpose, &batch).asked
        command.notice = .nothing
        return announced.union(
            nodes.broadcast(command, to: targets.subtracting(announcers), purpose: purpose, &batch).asked)
    }

    mutating func countRelease(
        _ vote: Vote, of node: Int, _ lock: LockID, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        guard let place = locks.place(of: lock) else { return }
        let sign = keySign(ofRelease: vote, node, place, nodes, at: batch.moment)
        let outcome = locks.count(in: place) { [policy] in $0.countRelease(vote, of: node, sign, policy) }
        for node in outcome.gone { barForLostKey(on: node, early: outcome.early, &nodes, &waiting, &batch) }
        endRelease(outcome, lock, &batch)
    }

    /// Answers the holder if the release is over.
    func endRelease(_ outcome: LockMachine.ReleaseOutcome, _ lock: LockID, _ batch: inout Batch) {
        guard let wonAt = outcome.wonAt else { return }
        if let marked = outcome.marked {
            batch.answer(.remembered(lock, by: marked, isQuorum: outcome.isMarkedByQuorum))
        }
        let held = batch.now - wonAt
        batch.report(.released(lock, held: held))
        batch.answer(.released(lock))
    }

    /// Forgets a lease without a release, so that another process can adopt it.
    mutating func detach(_ lock: LockID, _ nodes: inout Nodes, _ batch: inout Batch) {
        guard let place = locks.place(of: lock), locks[place].isHeld else {
            return batch.answer(.detached(lock, false))
        }
        endExtensions(.released, place, &batch)
        leaveLines(place, &nodes, &batch)
        locks[place].detach()
        batch.answer(.detached(lock, true))
    }
}

// MARK: - Minimum holds and markers

extension Requests {
    mutating func beginWork(_ lock: LockID) {
        if let place = locks.place(of: lock) { locks[place].changeHold { $0.hasWorked = true } }
    }

    /// Sends what a release leaves. Returns the nodes that will answer.
    ///
    /// No other request of this process can take over, and no release is announced: the resource is not free.
    private func leave(
        _ leaving: Leaving, on targets: NodeSet, _ place: Int, _ nodes: inout Nodes, _ batch: inout Batch
    ) -> NodeSet {
        let command = locks[place].command(.release(leaving: leaving.remains(at: batch.now)), notice: .nothing)
        return nodes.broadcast(command, to: targets, purpose: .release(locks.lock(in: place)), &batch).asked
    }

    /// Repeats it on the nodes that can answer now. The others are still owed the first try.
    mutating func leaveAgain(
        _ leaving: Leaving, on targets: NodeSet, _ place: Int, _ nodes: inout Nodes, _ batch: inout Batch
    ) {
        let targets = targets.filter { nodes.isResponsive($0) }
        if case let left = leaving.keepsLockUntil - batch.now, left > .zero {
            let command = locks[place].command(.extend(milliseconds: left.millisecondsRoundedUp))
            nodes.broadcast(command, to: targets, purpose: .none, &batch)
        }
        for node in leave(leaving, on: targets, place, &nodes, &batch) {
            _ = locks[place].countRelease(.pending, of: node, nil, policy)
        }
    }

    /// Gives the marker to the nodes that an attempt asked, in place of its release: some may have lost it, or be new.
    /// Returns false if too few nodes have confirmed it.
    func spreadMarker(_ place: Int, _ nodes: inout Nodes, _ batch: inout Batch) -> Bool {
        guard let attempt = locks[place].attempt, case let objections = attempt.remarks.objections,
            objections.areConfirmed(policy.quorum)
        else { return false }
        let verb = Verb.release(leaving: .marker(milliseconds: objections.doneFor.millisecondsRoundedUp))
        nodes.broadcast(locks[place].command(verb, notice: .nothing), to: attempt.asked, purpose: .none, &batch)
        leaveLines(place, &nodes, &batch)
        return true
    }
}
