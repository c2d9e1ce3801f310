// What ends or shortens a ``Wait``: its timer, a notification, or a change of the nodes.

extension Sessions {
    /// Handles the timeout of a session's ``Wait`` state. Call this method at the time that ``Wait/end(for:)`` returns.
    mutating func handleEndOfWait(of index: Int, effects: inout Effects) {
        switch table[index].wait {
        case .queued: handleDeadline(of: index, effects: &effects)
        case .capacity: failWithoutCapacity(index, effects: &effects)
        case .backoff, .asleep: tryNow(index, effects: &effects)
        case .overdue, .votes: break
        }
    }

    /// Ends a session's backoff early, because the lock may now be free on `node`.
    mutating func notify(_ index: Int, by node: Int, isTurn: Bool = false, effects: inout Effects) {
        guard table[index].receiveNotification(from: node, isTurn: isTurn), case .backoff = table[index].wait else {
            return
        }
        tryNow(index, effects: &effects)
    }

    /// Shortens the backoff of each waiter that can no longer receive notifications, so that the waiter starts to poll.
    /// The waiter normally leaves the nodes' wait queues with its next attempt.
    mutating func beginPolling(effects: inout Effects) {
        for head in localQueues.listeningHeads where mustPoll(head, effects: effects) {
            guard case .backoff = table[head].wait else { continue }
            table[head].wait.shorten(to: effects.now + effects.policy.retryDelay(random: effects.context.random()))
        }
    }

    /// Adjusts the deadline of each pending request by its ``OutageAllowance``. Call this method when the availability
    /// of a node has changed.
    mutating func updateOutageAllowances(_ effects: borrowing Effects) {
        for index in table.used where table[index].machine.isUndecided && ahead(of: index) != .holder {
            let before = table[index].request.deadline
            table[index].updateOutageAllowance(effects)
            let deadline = table[index].request.deadline
            switch table[index].wait {
            case .overdue: table[index].wait = .queued
            // Shorten the backoff only if the deadline has just moved earlier. A backoff may outlast the deadline on
            // purpose, when competing clients have split the votes.
            case .backoff where deadline < before: table[index].wait.shorten(to: deadline)
            default: break
            }
        }
    }

    /// Stops extending this local queue's deadlines for an outage. A ``HolderLookup`` has shown that the lock is held,
    /// so the sessions would have to wait even without the outage.
    mutating func waitForHolder(_ index: Int, refusal: Refusal, effects: inout Effects) {
        for waiter in [index] + localQueues.waiters(with: index) { table[waiter].endOutage(at: effects.context) }
        let deadline = table[index].request.deadline
        if deadline <= effects.now {
            table[index].refuse(refusal, effects: &effects)
        } else {
            table[index].wait.shorten(to: deadline)
        }
        recordRefusal(refusal, of: index, effects: &effects)
    }
}
