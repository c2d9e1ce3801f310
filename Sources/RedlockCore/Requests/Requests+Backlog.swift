// When the nodes have no room: what waits in this process, in which order, and for how long.
//
// This only decides when an attempt or an extension begins. Validity still counts from before the first command is sent.

extension Requests {
    /// Whether a new attempt or extension must wait. It never passes the backlog.
    @inline(__always)
    func mustWaitForRoom(_ nodes: borrowing Nodes) -> Bool {
        !backlog.isEmpty || !nodes.hasRoom(policy, waitsForStalled: false)
    }

    /// Begins the next extension or attempt of the backlog; false if there is none, or no room.
    mutating func admitNext(_ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch) -> Bool {
        guard nodes.hasRoom(policy, waitsForStalled: true) else { return false }
        if let (due, place) = backlog.firstExtension,
            backlog.firstAttempt == nil || extendsFirst(place, due: due, at: batch.now)
        {
            backlog.hasExtendedLast = true
            admitExtension(place, due: due, &nodes, &waiting, &batch)
        } else if let place = backlog.firstAttempt {
            backlog.hasExtendedLast = false
            backlog.pace.advance(to: batch.now, nodeTimeout: policy.parameters.nodeTimeout)
            backlog.pace.countAttempt()
            backlog.remove(place)
            beginAttempt(place, &nodes, &waiting, &batch)
        } else {
            return false
        }
        return true
    }

    private func extendsFirst(_ place: Int, due: Instant, at now: Instant) -> Bool {
        let start = locks[place].readHold(\.guarding.keys.start) ?? now
        return policy.rules.extendsFirst(passed: now - start, left: due - now, hasExtendedLast: backlog.hasExtendedLast)
    }

    /// Takes a request out of the backlog if it has nothing to send any more.
    mutating func pruneBacklog(_ place: Int) {
        if backlog.hasAttempt(place) || backlog.hasExtension(place), !needsRoom(place) { backlog.remove(place) }
    }

    /// Whether a request is in the backlog with a reason.
    func needsRoom(_ place: Int) -> Bool {
        if backlog.hasAttempt(place) { return locks[place].isUndecided }
        return backlog.hasExtension(place) && locks[place].isHeld
            && locks[place].readHold(\.isExtending) == true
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
        _ place: Int, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        let now = batch.now
        let connected = max(nodes.firstDialsDeadline ?? now, now)
        let until = max(locks[place].request.deadline, connected + shortestWaitForRoom)
        backlog.pace.advance(to: now, nodeTimeout: policy.parameters.nodeTimeout)
        // An older request is not the last in the backlog.
        if locks[place].requestedAt == now, backlog.pace.takesLonger(backlog.attemptCount, than: until - now) {
            locks[place].endWait(at: now)
            return failWithoutRoom(place, &nodes, &waiting, &batch)
        }
        locks[place].waitForRoom(until: until)
        backlog.addAttempt(place, requestedAt: locks[place].requestedAt)
        hurryHead(of: place, waiting, at: now)
    }

    /// Shortens the time of an attempt in the backlog, if a request that is queued behind it is overdue. That request gets its
    /// answer only when the attempt is decided.
    mutating func hurryHead(of place: Int, _ waiting: borrowing Waiting, at now: Instant) {
        guard let head = waiting.headWithOverdue(of: place), backlog.hasAttempt(head) else { return }
        let until = min(locks[head].deadline(policy), now + shortestWaitForRoom)
        locks[head].waitForRoom(until: until)
    }

    private var shortestWaitForRoom: Nanoseconds { policy.parameters.nodeTimeout * Limits.timeoutsInBacklog }

    /// Ends an attempt that gets no room in time. It asks no node.
    mutating func failWithoutRoom(_ place: Int, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch) {
        precondition(locks[place].isUndecided, "only an undecided request fails for lack of room")
        reportOverload(&batch)
        backlog.remove(place)
        let ownerID = OwnerID(using: &batch.context.generator)
        locks[place].beginAttempt(at: &batch.context, fresh: ownerID)
        let purpose = Purpose.attempt(locks.lock(in: place), number: locks[place].attemptNumber)
        let failed = nodes.failuresWithoutRoom
        locks[place].recordAsked(NodeSet(), failed: failed)
        for (node, failure) in failed { count(.failed(failure), of: node, for: purpose, &nodes, &waiting, &batch) }
    }
}

// MARK: - Extensions

extension Requests {
    mutating func postponeExtension(_ place: Int) {
        guard let lostAt = locks[place].readHold({ $0.lossInstant(policy) }) else { return }
        backlog.addExtension(place, due: lostAt)
    }

    private mutating func admitExtension(
        _ place: Int, due: Instant, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        let ttl = locks[place].request.ttl
        let lostAt = locks[place].readHold { $0.lossInstant(policy) } ?? due
        // Under overload, the first lease is always about to be lost. If all room went to such leases, none would be kept.
        if due <= lostAt, policy.rules.isTooLate(left: lostAt - batch.now, ttl: ttl, policy.parameters.nodeTimeout) {
            return backlog.addExtension(place, due: lostAt + ttl)
        }
        backlog.remove(place)
        guard let round = locks[place].changeHeld({ $0.admitExtension(at: batch.now) }) else { return }
        sendExtension(round: round.number, ttl: round.ttl, place, &nodes, &waiting, &batch)
    }

    /// Names the overload as the cause, if a lease is lost while its extension is in the backlog.
    mutating func explainByBacklog(_ loss: inout Loss, _ place: Int, _ nodes: borrowing Nodes, _ batch: inout Batch) {
        guard backlog.hasExtension(place), loss.reason != .maximumHold else { return }
        reportOverload(&batch)
        loss.votes = nodes.failuresWithoutRoom.map { .failed($0.failure) }
    }
}
