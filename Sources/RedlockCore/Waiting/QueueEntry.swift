/// What a request remembers of the nodes' wait queues, from one attempt to the next.
///
/// If each node ordered its waiters by their arrival there, the nodes would disagree about who is next. The rule: *a request brings
/// its order along: the time of its arrival by the nodes' clocks, which stays the same in all its attempts.* Each attempt renews its
/// entry, so that of a dead waiter expires. A ``WaitQueue`` can only refuse, so losing it costs order and never safety.
struct QueueState: Sendable {
    /// What the commands of the last attempt say. The order is `last` until the nodes' clocks are known.
    var entry = WaitQueue.Entry()
    var reservation = Reservation()
    /// The number of waiters ahead that was reported last.
    var reportedAhead: Int?
}

extension LockMachine {
    /// Prepares the order of a request that has to wait behind others of its process. Its first attempt follows their release, and
    /// must then come before the waiters of other processes that have arrived later.
    mutating func prepareOrder(_ nodes: inout Nodes, _ batch: inout Batch) {
        guard batch.policy.parameters.hasQueues, request.deadline > batch.now else { return }
        queue = QueueState()
        nodes.sampleClocks(&batch)
    }
    /// Prepares the entry for an attempt that begins now.
    mutating func updateQueueEntry(_ nodes: inout Nodes, _ batch: inout Batch) {
        var state = queue ?? QueueState()
        if let arrival = nodes.wallClock(at: requestedAt, &batch) {
            // After the nodes' clocks were set back, all later requests would come first.
            if state.entry.order.arrival > arrival + ClockWatch.interval {
                leaveQueues(on: nodes.all, &nodes, &batch)
                state.entry.order = .last
            }
            if state.entry.order == .last {
                state.entry.order = WaitQueue.Order(arrival: arrival, random: batch.context.random())
            }
        }
        // The entry outlasts any pause between two attempts, but not the wait.
        let left = request.deadline - batch.now
        let lifetime = min(batch.policy.parameters.fallbackDelay * 2, left) + Limits.entryMargin
        let waits = left > .zero && state.entry.order != .last
        state.entry.milliseconds = waits ? Int32(clamping: lifetime.millisecondsRoundedUp) : 0
        queue = state
    }

    /// Adds the entry to the command of an attempt.
    func withQueueEntry(_ command: consuming Command, _ nodes: inout Nodes, at now: Instant) -> Command {
        command.entry = queue?.entry
        // Nodes that may lack the script get its text, so that the entry is made at once. Not so on an uncontended first attempt,
        // which would then overtake a release that has to be sent again.
        if command.entry?.milliseconds ?? 0 > 0, attempt.number > 1 || nodes.wantsSubscriptions {
            command.scriptMode = nodes.scriptMode(ofAcquireFor: command.mode, on: nodes.all, at: now)
        }
        return command
    }

    /// The entry for the release of a failed attempt. A request without a quorum of nodes leaves, because it would keep out those
    /// that have one.
    func queueEntry(after refusal: Refusal) -> WaitQueue.Entry? {
        let stays = isUndecided && refusal.reason == .heldByAnother
        return stays ? queue?.entry : queue.map { WaitQueue.Entry(order: $0.entry.order) }
    }

    /// Takes the request out of the queues, where no release of its own does. The command has a new owner ID, so it deletes no key.
    func leaveQueues(on targets: NodeSet, _ nodes: inout Nodes, _ batch: inout Batch) {
        let targets = targets.filter(nodes.isResponsive)
        guard let order = queue?.entry.order, order != .last, !targets.isEmpty else { return }
        var command = command(.release())
        (command.ownerID, command.entry) = (OwnerID(using: &batch.context.generator), WaitQueue.Entry(order: order))
        nodes.broadcast(command, to: targets, purpose: .none, &batch)
    }

    /// The same for a holder, on the nodes that have not granted its winning attempt.
    func leaveQueuesAsHolder(_ nodes: inout Nodes, _ batch: inout Batch) {
        leaveQueues(on: nodes.all.subtracting(attempt.tally.locked), &nodes, &batch)
    }
}
