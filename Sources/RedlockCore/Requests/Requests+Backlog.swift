// When the nodes have no capacity: what waits in this process, in which order, and for how long.
//
// This only decides when an attempt or an extension begins. Validity still counts from before the first command is sent.

extension Requests {
    /// Whether a new attempt or extension must wait. It never passes the backlog.
    @inline(__always)
    func mustWaitForCapacity(_ nodes: borrowing Nodes) -> Bool {
        !backlog.isEmpty || !nodes.hasCapacity(policy, waitsForStalled: false)
    }

    /// Begins the next extension or attempt of the backlog; false if there is none, or no capacity.
    mutating func admitNext(_ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch) -> Bool {
        guard nodes.hasCapacity(policy, waitsForStalled: true) else { return false }
        if let (due, index) = backlog.firstExtension,
            backlog.firstAttempt == nil || extendsFirst(index, due: due, at: batch.now)
        {
            backlog.hasExtendedLast = true
            admitExtension(index, due: due, &nodes, &waiting, &batch)
        } else if let index = backlog.firstAttempt {
            backlog.hasExtendedLast = false
            backlog.pace.advance(to: batch.now, nodeTimeout: policy.parameters.nodeTimeout)
            backlog.pace.countAttempt()
            backlog.remove(index)
            beginAttempt(index, &nodes, &waiting, &batch)
        } else {
            return false
        }
        return true
    }

    private func extendsFirst(_ index: Int, due: Instant, at now: Instant) -> Bool {
        let start = locks[index].readHold(\.guarding.keys.start) ?? now
        return policy.rules.extendsFirst(passed: now - start, left: due - now, hasExtendedLast: backlog.hasExtendedLast)
    }

    /// Takes a request out of the backlog if it has nothing to send any more.
    mutating func pruneBacklog(_ index: Int) {
        if backlog.hasAttempt(index) || backlog.hasExtension(index), !needsCapacity(index) { backlog.remove(index) }
    }

    /// Whether a request is in the backlog with a reason.
    func needsCapacity(_ index: Int) -> Bool {
        if backlog.hasAttempt(index) { return locks[index].isUndecided }
        return backlog.hasExtension(index) && locks[index].isHeld
            && locks[index].readHold(\.isExtending) == true
    }

    private mutating func reportOverload(_ batch: inout Batch) {
        if backlog.takeFirstOverload() { batch.report(.overloaded) }
    }
}

// MARK: - Attempts

extension Requests {
    /// Lets an attempt wait until the deadline of its request. A request without time to wait gets a short time too, because
    /// a burst of requests is no overload. Nor are the first connections of a process.
    ///
    /// A new request is refused at once if the attempts ahead of it will take longer than that.
    mutating func postponeAttempt(
        _ index: Int, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        let now = batch.now
        let connected = max(nodes.firstDialsDeadline ?? now, now)
        let until = max(locks[index].request.deadline, connected + shortestWaitForCapacity)
        backlog.pace.advance(to: now, nodeTimeout: policy.parameters.nodeTimeout)
        // An older request is not the last in the backlog.
        if locks[index].requestedAt == now, backlog.pace.takesLonger(backlog.attemptCount, than: until - now) {
            locks[index].endWait(at: now)
            return failWithoutCapacity(index, &nodes, &waiting, &batch)
        }
        locks[index].waitForCapacity(until: until)
        backlog.addAttempt(index, requestedAt: locks[index].requestedAt)
        hurryHead(of: index, waiting, at: now)
    }

    /// Shortens the time of an attempt in the backlog, if a request that is queued behind it is overdue. That request gets its
    /// answer only when the attempt is decided.
    mutating func hurryHead(of index: Int, _ waiting: borrowing Waiting, at now: Instant) {
        guard let head = waiting.headWithOverdue(of: index), backlog.hasAttempt(head) else { return }
        let until = min(locks[head].deadline(policy), now + shortestWaitForCapacity)
        locks[head].waitForCapacity(until: until)
    }

    private var shortestWaitForCapacity: Nanoseconds { policy.parameters.nodeTimeout * Limits.timeoutsInBacklog }

    /// Ends an attempt that gets no capacity in time. It asks no node.
    mutating func failWithoutCapacity(_ index: Int, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch) {
        precondition(locks[index].isUndecided, "only an undecided request fails for lack of capacity")
        reportOverload(&batch)
        backlog.remove(index)
        let ownerID = OwnerID(using: &batch.context.generator)
        locks[index].beginAttempt(at: &batch.context, fresh: ownerID)
        let purpose = Purpose.attempt(locks.lock(in: index), number: locks[index].attemptNumber)
        let failed = nodes.failuresWithoutCapacity
        locks[index].recordAsked(NodeSet(), failed: failed)
        for (node, failure) in failed { count(.failed(failure), of: node, for: purpose, &nodes, &waiting, &batch) }
    }
}

// MARK: - Extensions

extension Requests {
    mutating func postponeExtension(_ index: Int) {
        guard let lostAt = locks[index].readHold({ $0.lossInstant(policy) }) else { return }
        backlog.addExtension(index, due: lostAt)
    }

    private mutating func admitExtension(
        _ index: Int, due: Instant, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        let ttl = locks[index].request.ttl
        let lostAt = locks[index].readHold { $0.lossInstant(policy) } ?? due
        // Under overload, the first lease is always about to be lost. If all capacity went to such leases, none would be kept.
        if due <= lostAt, policy.rules.isTooLate(left: lostAt - batch.now, ttl: ttl, policy.parameters.nodeTimeout) {
            return backlog.addExtension(index, due: lostAt + ttl)
        }
        backlog.remove(index)
        guard let round = locks[index].changeHeld({ $0.admitExtension(at: batch.now) }) else { return }
        sendExtension(round: round.number, ttl: round.ttl, index, &nodes, &waiting, &batch)
    }

    /// Names the overload as the cause, if a lease is lost while its extension is in the backlog.
    mutating func explainByBacklog(_ loss: inout Loss, _ index: Int, _ nodes: borrowing Nodes, _ batch: inout Batch) {
        guard backlog.hasExtension(index), loss.reason != .maximumHold else { return }
        reportOverload(&batch)
        loss.votes = nodes.failuresWithoutCapacity.map { .failed($0.failure) }
    }
}
