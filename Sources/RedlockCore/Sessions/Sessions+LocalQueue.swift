// What happens to a request while it waits behind other requests of this process.
//
// At its deadline, a queued request makes no attempt of its own. Its answer depends on the head of the queue:
//
// | The head                                                    | The request                       |
// | ----------------------------------------------------------- | --------------------------------- |
// | holds the lock, and cannot share it with this request       | is refused                        |
// | was refused in the same mode, asking after the request came | is refused                        |
// | was refused, and still waits in a mode that blocks it       | is refused                        |
// | has had no such answer, or has only met an outage           | is overdue, and hurries the head  |
//
// After that attempt, an overdue request is refused if the ``SharedRefusal`` applies to it. Otherwise it waits for the
// next head, or makes a last attempt as one of the ``Companions``.

extension Sessions {
    /// Adds a new session to the local queue of its resource. The session either gets its turn immediately, or waits in
    /// the state `queued`.
    mutating func enqueue(_ index: Int, effects: inout Effects) {
        let key = ResourceKey(bytes: table[index].request.key, isList: table[index].request.mode == .several)
        // Extend the deadline for an outage, unless this process holds the lock. In that case the request is waiting
        // for the holder, not for the nodes.
        if !isHolder(localQueues.head(of: key)) { table[index].updateOutageAllowance(effects) }
        guard let count = localQueues.join(index, key: key, wanting: table[index].want) else { return }
        effects.reportStep(.queued(table[index].id, behind: count))
        guard table[index].request.deadline > effects.now else { return handleDeadline(of: index, effects: &effects) }
        // Prepare the request's entry for the nodes' wait queues now, while it still waits locally. Its first attempt
        // can then rank ahead of requests that other processes made later.
        table[index].queue = QueueState()
        effects.nodes.sampleClocks(&effects.batch)
    }

    private func isHolder(_ index: Int?) -> Bool { index.map { table[$0].machine.hasLease } ?? false }

    /// Returns `holder` if the head of the session's local queue holds the lock, and otherwise `contender`. Returns nil
    /// if the session is not queued behind a head.
    func ahead(of index: Int) -> Refusal.Ahead? {
        guard localQueues.isQueued(index) else { return nil }
        return isHolder(localQueues.head(for: index)) ? .holder : .contender
    }

    /// Returns the refusal to report if the session's request times out in the local queue. If the head of the queue
    /// holds the lock, returns a refusal that names the head as the holder. Otherwise returns the latest refusal from
    /// the nodes, or nil if there is none.
    private func sharedRefusal(for index: Int) -> SharedRefusal? {
        guard let head = localQueues.head(for: index), isHolder(head) else {
            return localQueues.latestRefusal(for: index)
        }
        return SharedRefusal(behind: table[head])
    }

    /// Returns the lock mode that the head of this session's local queue is waiting for, as an array of one element.
    /// The array is empty if the head is no longer waiting, or is past its deadline.
    private func waitingHead(for index: Int, at now: Instant) -> [Want] {
        guard let head = localQueues.head(for: index), table[head].machine.isUndecided,
            now < table[head].request.deadline
        else { return [] }
        return [table[head].want]
    }

    /// Handles a request that reaches its deadline in the local queue. Refuses the request if a ``SharedRefusal`` shows
    /// that the lock is held. Otherwise the request waits for the next attempt's result. A remembered outage answers no
    /// request, because the nodes may have recovered since.
    mutating func handleDeadline(of index: Int, effects: inout Effects) {
        let shared = sharedRefusal(for: index)
        if let shared, !shared.isOutage, shared.answers(table[index], behind: waitingHead(for: index, at: effects.now))
        {
            return refuseQueued(index, with: shared, effects: &effects)
        }
        table[index].wait = .overdue
        localQueues[hasOverdueWith: index] = true
        hurryHead(of: index, at: effects.context)
    }

    /// Shortens the wait of the local queue's head if a request behind the head has passed its deadline. That request
    /// needs the result of the head's next attempt.
    mutating func hurryHead(of index: Int, at context: borrowing Context) {
        guard localQueues[hasOverdueWith: index], let head = localQueues.head(for: index) else { return }
        switch table[head].wait {
        case .capacity: table[head].wait.shorten(to: context.now + Backlog.shortestWait(context.policy))
        case .asleep: table[head].wait.shorten(to: context.now)
        // If competing clients split the nodes' votes, `latestRefusal` is nil, and the full backoff applies.
        case .backoff where localQueues.latestRefusal(for: index) != nil: table[head].wait.shorten(to: context.now)
        default: break
        }
    }

    /// Handles the requests in the local queue whose deadlines have passed, after an attempt of session `index`.
    ///
    /// A request is refused if the ``SharedRefusal`` shows that it cannot have the lock. The remaining requests wait
    /// for the next attempt's result, or make a last attempt of their own if the lock has room for them.
    mutating func answerOverdue(after index: Int, effects: inout Effects) {
        guard exchange(&localQueues[hasOverdueWith: index], with: false),
            let shared = sharedRefusal(for: index)
        else { return }
        // If session `index` remains the head, the next attempt may be too far off to wait for.
        let isLastChance = !localQueues.isQueued(index) && table[index].machine.state != .ended
        var waiters = waitingHead(for: index, at: effects.now)
        for other in localQueues.waiters(with: index) where other != index && !localQueues.isCompanion(other) {
            if effects.now < table[other].request.deadline {
                if !waiters.contains(table[other].want) { waiters.append(table[other].want) }
            } else if shared.answers(table[other], behind: waiters) {
                refuseQueued(other, with: shared, effects: &effects)
            } else if !isLastChance {
                localQueues[hasOverdueWith: index] = true
            } else if !localQueues.admitLastAttempt(of: other) {
                refuseQueued(other, with: shared, effects: &effects)
            }
        }
    }

    private mutating func refuseQueued(_ index: Int, with shared: SharedRefusal, effects: inout Effects) {
        table[index].refuse(shared.refusal, effects: &effects)
        localQueues.leave(index)
    }
}
