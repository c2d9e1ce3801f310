// When a request that was refused asks again.
//
// The rule: *behind a holder, it waits for a notification, for the keys to expire, or for the fallback delay. After split votes or an
// outage, it waits for a random time.* A notification only makes the next attempt earlier, so none has to arrive.

extension Rules {
    /// The pause after an outage. It is random, so that contenders do not come back in step.
    package static func retryDelay(_ delay: Nanoseconds, jitter: Nanoseconds, random: UInt64) -> Nanoseconds {
        delay + Nanoseconds(upTo: jitter, random: random)
    }

    /// How long a waiter that hears nothing waits: from `delay` to one and a half times that.
    package static func fallbackDelay(_ delay: Nanoseconds, random: UInt64) -> Nanoseconds {
        delay + Nanoseconds(upTo: delay / 2, random: random)
    }

    /// The pause after so many attempts in a row whose votes were split: none after the first, and then a random one whose range
    /// grows exponentially from the round trip, as in Ethernet (IEEE 802.3). So one of the contenders soon asks alone.
    static func splitDelay(after splits: UInt8, roundTrip: Nanoseconds, atMost limit: Nanoseconds, random: UInt64)
        -> Nanoseconds
    {
        let range = min(min(roundTrip, limit) * (1 << Int64(2 * splits - 2) - 1), limit)
        return Nanoseconds(upTo: range, random: random)
    }
}

extension LockMachine {
    /// Plans the next attempt. Returns whether it is to begin at once.
    mutating func planRetry(after refusal: Refusal, _ nodes: inout Nodes, _ batch: inout Batch) -> Bool {
        let next =
            updateQueuePosition(after: refusal, &nodes, &batch)
            ? batch.now : nextAttempt(after: refusal, at: &batch.context)
        wait(until: next, at: batch.now)
        let (retryAt, waited) = (deadline(batch.policy), batch.now - requestedAt)
        batch.report(.refused(id, refusal, retryAt: retryAt, waited: waited))
        return next <= batch.now && refusal.reason == .heldByAnother
    }

    /// A last attempt is made at the deadline, and not skipped. Only split votes lead to attempts after it.
    mutating func wait(until instant: Instant, at now: Instant) {
        become(.waiting(until: now < request.deadline ? min(instant, request.deadline) : instant))
    }

    /// Reports the position of a request that waits for a holder. Returns whether it has to ask at once, to change its entries in the queues.
    private mutating func updateQueuePosition(after refusal: Refusal, _ nodes: inout Nodes, _ batch: inout Batch)
        -> Bool
    {
        guard batch.policy.parameters.hasQueues, refusal.reason == .heldByAnother, !refusal.isSplit else {
            return false
        }
        // An entry needs the nodes' clocks, which the first attempt reads. If they cannot be read, only the second attempt is hurried.
        guard var state = queue, state.entry.milliseconds > 0 else { return attempt.number == 1 }
        if exchange(&state.reportedAhead, with: refusal.waitersAhead) != refusal.waitersAhead {
            batch.report(.queued(id, behind: refusal.waitersAhead + 1))
        }
        let givesWay = state.reservation.update(heldName: attempt.refusals.obstacles.heldName, at: batch.now)
        state.entry.awaitedName = state.reservation.awaitedName
        queue = state
        return givesWay
    }

    private mutating func nextAttempt(after refusal: Refusal, at context: inout Context) -> Instant {
        let (now, random, fallback) = (context.now, context.random(), context.parameters.fallbackDelay)
        guard refusal.reason == .heldByAnother else {
            // Many requests may wait for the end of a quarantine, and none gains by asking before.
            let awaitsQuarantine =
                now < interruption.end && attempt.tally.failed.allSatisfy { attempt.tally[$0].isQuarantined }
            return now
                + min(awaitsQuarantine ? interruption.end - now : context.policy.retryDelay(random: random), fallback)
        }
        guard !refusal.isSplit else {
            return now
                + Rules.splitDelay(
                    after: attempt.refusals.splits, roundTrip: now - attempt.start, atMost: fallback, random: random)
        }
        guard attempt.refusals.notified.intersection(attempt.tally.refused).isEmpty else { return now }
        attempt.refusals.awaitsNotification = true
        return min(attempt.refusals.obstacles.firstExpiry, now + Rules.fallbackDelay(fallback, random: random))
    }

    /// Takes the news that a node may be free. Returns whether to ask all nodes again.
    ///
    /// It is news only if that node has refused the last attempt. Otherwise waiters would wake each other by releasing their attempts.
    mutating func notify(by node: Int) -> Bool {
        if isAcquiring { attempt.refusals.notified.insert(node) }
        return isUndecided && !isAcquiring && attempt.refusals.awaitsNotification
            && attempt.tally.refused.contains(node)
    }
}
