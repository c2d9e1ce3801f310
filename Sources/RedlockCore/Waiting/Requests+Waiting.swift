// How the head of a process waits among other processes: its entry in the nodes' ``WaitQueue``, and when it asks again.

/// What a request remembers of the wait queues, from one attempt to the next.
struct QueueState: Sendable {
    /// What the commands of the last attempt say. The order is `last` until the nodes' clocks are known.
    var entry = WaitQueue.Entry()
    /// The instant that gives the order.
    var arrival: Instant
    var reservation = Reservation()
    /// The number of waiters ahead that was reported last.
    var reportedAhead: Int?
}

// MARK: - The entry

extension Requests {
    /// The state of a request for an attempt that begins now.
    func queueState(forAttemptOf index: Int, _ nodes: inout Nodes, _ batch: inout Batch) -> QueueState {
        var state = locks[index].readAttempt(\.queue).flatMap { $0 } ?? QueueState(arrival: locks[index].requestedAt)
        if !policy.rules.keepsOrder { state.arrival = batch.now }
        let arrival = nodes.wallClock(at: state.arrival, &batch)
        // After the nodes' clocks were set back, all later requests would come first.
        let isStale = arrival.map { state.entry.order.arrival > $0 + ClockWatch.interval } ?? false
        if isStale || !policy.rules.keepsOrder {
            leaveQueues(index, on: nodes.all, &nodes, &batch)
            state.entry.order = .last
        }
        if state.entry.order == .last, let arrival {
            state.entry.order = WaitQueue.Order(arrival: arrival, random: batch.context.random())
        }
        let left = locks[index].request.deadline - batch.now
        let lifetime = policy.rules.lifetimeOfEntry(fallback: policy.parameters.fallbackDelay, waitLeft: left)
        let waits = left > .zero && state.entry.order != .last
        state.entry.milliseconds = waits ? Int32(clamping: lifetime.millisecondsRoundedUp) : 0
        return state
    }

    /// The entry for the release of a refused attempt. A request without a quorum of nodes leaves, because it would keep out those
    /// that have one.
    func entry(after refusal: Refusal, _ index: Int) -> WaitQueue.Entry? {
        guard var entry = locks[index].readAttempt(\.queue?.entry).flatMap({ $0 }) else { return nil }
        let stays = locks[index].isUndecided ? refusal.reason == .heldByAnother : !policy.rules.leavesQueuesAtEnd
        if !stays { entry.milliseconds = 0 }
        return entry
    }

    /// Takes a request out of the queues, where no release of its own does. The command has a new owner ID, so it deletes no key.
    func leaveQueues(_ index: Int, on targets: NodeSet, _ nodes: inout Nodes, _ batch: inout Batch) {
        let targets = targets.filter(nodes.isResponsive)
        guard let order = locks[index].readAttempt(\.queue?.entry.order) ?? nil, order != .last, !targets.isEmpty else {
            return
        }
        var command = locks[index].command(.release())
        (command.ownerID, command.entry) = (OwnerID(using: &batch.context.generator), WaitQueue.Entry(order: order))
        nodes.broadcast(command, to: targets, purpose: .none, &batch)
    }

    /// The same for a holder, on the nodes that have not granted its winning attempt.
    func leaveQueuesAsHolder(_ index: Int, _ nodes: inout Nodes, _ batch: inout Batch) {
        leaveQueues(
            index, on: nodes.all.subtracting(locks[index].readAttempt(\.tally.locked) ?? NodeSet()), &nodes, &batch)
    }
}

// MARK: - The next attempt

extension Requests {
    /// Follows up a refusal that is not final: releases the attempt, and begins or plans the next one.
    mutating func retry(
        after refusal: Refusal, _ index: Int, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        releaseAttempt(index, after: refusal, &nodes, &batch)
        if refusal.reason == .heldByAnother, locks[index].request.deadline > batch.now + Limits.shortestWatchedWait {
            waiting.listen(for: index, &nodes, &batch)
        }
        let hasNoEntry = updateQueueState(after: refusal, index, &nodes, &batch)
        let next = hasNoEntry ? batch.now : nextAttempt(after: refusal, index, at: &batch.context)
        locks[index].wait(until: next, at: batch.now)
        let (lock, waited) = (locks.lock(in: index), batch.now - locks[index].requestedAt)
        batch.report(.refused(lock, refusal, retryAt: locks[index].deadline(policy), waited: waited))
        if next <= batch.now, refusal.reason == .heldByAnother { tryNow(index, &nodes, &waiting, &batch) }
    }

    /// Reports the position of a request that waits for a holder. Returns whether it has to ask at once, to get an entry.
    private mutating func updateQueueState(
        after refusal: Refusal, _ index: Int, _ nodes: inout Nodes, _ batch: inout Batch
    ) -> Bool {
        guard policy.parameters.hasQueues, refusal.reason == .heldByAnother, !refusal.isSplit,
            let attempt = locks[index].attempt
        else { return false }
        // The first attempt also reads the clocks. If the user may not read them, it never has an entry.
        guard var state = attempt.queue, state.entry.milliseconds > 0 else { return attempt.number == 1 }
        if exchange(&state.reportedAhead, with: refusal.waitersAhead) != refusal.waitersAhead {
            batch.report(.queued(locks.lock(in: index), behind: refusal.waitersAhead + 1))
        }
        let givesWay = state.reservation.mustGiveWay(after: attempt.remarks.obstacles, at: batch.now)
        if givesWay {
            leaveQueues(index, on: nodes.all, &nodes, &batch)
            (state.entry, state.arrival) = (WaitQueue.Entry(), batch.now)
        }
        locks[index].changeAttempt { $0.remarks.queue = state }
        return givesWay
    }

    /// After an outage, the request pauses for the retry delay, and after split votes for a random time. Otherwise it waits for a
    /// notification, for the keys to expire, or for the fallback delay.
    private mutating func nextAttempt(after refusal: Refusal, _ index: Int, at context: inout Context) -> Instant {
        guard let attempt = locks[index].attempt else { preconditionFailure("only an attempt is refused") }
        let (random, fallback) = (context.random(), policy.parameters.fallbackDelay)
        guard refusal.reason == .heldByAnother else {
            return context.now + min(policy.retryDelay(random: random), fallback)
        }
        guard !refusal.isSplit else {
            let roundTrip = context.now - attempt.start
            return context.now
                + policy.rules.splitDelay(after: attempt.splits, roundTrip: roundTrip, atMost: fallback, random: random)
        }
        guard attempt.remarks.notified.subtracting(attempt.tally.locked).isEmpty else { return context.now }
        locks[index].changeAttempt { $0.remarks.awaitsNotification = true }
        return min(
            attempt.remarks.obstacles.firstExpiry, context.now + policy.rules.fallbackDelay(fallback, random: random))
    }
}

// MARK: - Messages

extension Requests {
    /// Takes a message on a channel that the request listens to.
    mutating func hear(
        _ message: Channel.Message, from node: Int, _ index: Int, _ nodes: inout Nodes, _ waiting: inout Waiting,
        _ batch: inout Batch
    ) {
        switch message {
        case .turn(let order) where order != locks[index].readAttempt(\.queue?.entry.order) ?? nil: break
        case .turn, .free: notify(index, by: node, &nodes, &waiting, &batch)
        case .stepDown(let ownerID):
            guard locks[index].isHeld, locks[index].request.stepsDown, ownerID == locks[index].readAttempt(\.ownerID) else {
                return
            }
            batch.answer(.stepsDown(locks.lock(in: index)))
        }
    }

    /// Asks all nodes again, because this one may be free now. That is no news if it has granted the last attempt: two waiters would
    /// otherwise wake each other by the releases of their attempts.
    mutating func notify(
        _ index: Int, by node: Int, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        if locks[index].isAcquiring {
            locks[index].changeAttempt { $0.remarks.notified.insert(node) }
        } else if locks[index].isUndecided, !backlog.hasAttempt(index),
            locks[index].readAttempt({ $0.remarks.awaitsNotification && !$0.tally.locked.contains(node) }) == true
        {
            tryNow(index, &nodes, &waiting, &batch)
        }
    }
}
