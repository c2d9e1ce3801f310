// How a lease outlives its first TTL.
//
// A long TTL would block everybody after a crash, so a holder renews a short one. The rule: *a renewal raises the
// expiry where the key has our owner ID, and counts only if a quorum did so while the lease was valid.* Its validity is computed like
// that of an attempt. Only one renewal is under way at a time. If none succeeds, the lease is lost ahead of the end of its validity.

/// One round that asks all nodes to raise the expiry.
struct Renewal: Sendable {
    let number: UInt32
    var start: Instant
    let ttl: Nanoseconds
    var tally: Tally
    /// The calls of `extend` that wait for it.
    let callers: [ExtensionID]
    var isSent = false
}

extension Rules {
    /// The time between two regular renewals: a third of the TTL, and 5 s at most.
    package static func renewalInterval(ttl: Nanoseconds) -> Nanoseconds { min(ttl / 3, Limits.renewalInterval) }

    /// The time of which the pauses between retries and repairs are fractions: the TTL, but no more than three renewal intervals.
    static func retryScale(ttl: Nanoseconds) -> Nanoseconds { min(ttl, Limits.renewalInterval * 3) }
}

extension Hold {
    /// When the next renewal begins; never while one is under way.
    var renewalDeadline: Instant { renewal == nil ? min(nextRenewal, nextReclaim) : .distantFuture }

    /// Whether it is renewed regularly, and has not reached the maximum hold.
    var wantsRenewal: Bool { autoRenew && validUntil < end }

    func regularRenewal(after start: Instant) -> Instant {
        wantsRenewal ? start + Rules.renewalInterval(ttl: ttl) : .distantFuture
    }

    mutating func beginDueRenewal(at context: borrowing Context) {
        let isReclaim = exchange(&nextReclaim, with: .distantFuture) < .distantFuture
        beginRenewal(ttl: isReclaim ? unplannedTTL(at: context.now) : ttl, callers: [], at: context)
    }

    /// Begins a renewal, or plans it for the end of the one under way.
    mutating func renew(ttl: Nanoseconds, callers: [ExtensionID], at context: borrowing Context) {
        guard renewal != nil else { return beginRenewal(ttl: ttl, callers: callers, at: context) }
        queued = (max(queued?.ttl ?? ttl, ttl), (queued?.callers ?? []) + callers)
    }

    mutating func beginRenewal(ttl: Nanoseconds, callers: [ExtensionID], at context: borrowing Context) {
        precondition(renewal == nil, "one renewal is under way at a time")
        rounds += 1
        renewal = Renewal(
            number: rounds, start: context.now, ttl: ttl, tally: Tally(nodes: context.parameters.nodes),
            callers: callers)
    }

    /// Ends the renewal under way and the planned one. Returns their callers.
    mutating func cancelRenewals() -> [ExtensionID] { (renewal.take()?.callers ?? []) + (queued.take()?.callers ?? []) }

    fileprivate mutating func win(_ round: Renewal, at context: inout Context) {
        let reached = Rules.validUntil(start: round.start, ttl: round.ttl, drift: context.policy.drift(of: round.ttl))
        // A TTL that is shorter than what is left shortens nothing, here as on the nodes.
        validUntil = min(max(validUntil, reached), end)
        (isFailing, doubt) = (false, nil)
        confirm(by: round, at: &context)
        // An extension by a shorter TTL must not put off the regular renewal, because the keys end as much earlier.
        nextRenewal = regularRenewal(after: min(round.start, keys.until - ttl))
    }

    fileprivate mutating func fail(_ round: Renewal, at context: inout Context) {
        keepVotes(of: round)
        isFailing = true
        // Soon and at random, so that many tries fit before the end of validity.
        let pause = Rules.retryScale(ttl: ttl) / 20
        nextRenewal =
            autoRenew ? context.now + pause + Nanoseconds(upTo: pause, random: context.random()) : .distantFuture
    }
}

extension LockMachine {
    /// Whether a renewal has begun, and waits for ``sendRenewal(_:_:)``.
    var hasUnsentRenewal: Bool { isHeld && hold.renewal?.isSent == false }

    /// Renews the lease for a caller, so that it is valid for `ttl` from now.
    mutating func extend(for caller: ExtensionID, ttl: Nanoseconds, _ batch: inout Batch) {
        switch state {
        case .held where Rules.mayExtend(validUntil: hold.validUntil, now: batch.now):
            hold.renew(ttl: ttl, callers: [caller], at: batch.context)
        case .held, .lost(.expired): refuse([caller], .expired, &batch)
        case .lost: refuse([caller], .lost, &batch)
        case .releasing, .ended: refuse([caller], .released, &batch)
        case .queued, .waiting, .acquiring: preconditionFailure("only a lease is extended")
        }
    }

    mutating func sendRenewal(_ nodes: inout Nodes, _ batch: inout Batch) {
        guard var round = hold.renewal else { return }
        // Nothing was sent yet, so a regular renewal may count from now. The TTL of any other was meant from its start.
        if hold.autoRenew, round.ttl == hold.ttl, round.callers.isEmpty { round.start = batch.now }
        round.isSent = true
        hold.renewal = round
        // If the lease has lapsed meanwhile, its timer is due and reports the loss.
        guard Rules.mayExtend(validUntil: hold.validUntil, now: batch.now) else { return }
        let command = command(.extend(milliseconds: round.ttl.millisecondsRoundedUp))
        let failed = nodes.broadcast(command, to: nodes.all, purpose: .extend(id, round: round.number), &batch).failed
        for (node, failure) in failed {
            batch.report(.vote(id, node: node, .failed(failure)))
            hold.renewal?.tally.record(.failed(failure), of: node)
        }
        if !failed.isEmpty { decideRenewal(&batch) }
    }

    mutating func countRenewal(_ vote: Vote, of node: Int, round: UInt32, _ nodes: inout Nodes, _ batch: inout Batch) {
        let sign = keySign(vote, of: node, nodes, at: batch.context)
        if isHeld {
            hold.record(vote, of: node, round: round, at: &batch.context)
            if round == hold.renewal?.number { decideRenewal(&batch) }
        }
        if let sign { follow(sign, of: node, round: round, &nodes, &batch) }
    }

    /// Decides as soon as the missing votes cannot change the outcome.
    private mutating func decideRenewal(_ batch: inout Batch) {
        guard let round = hold.renewal else { return }
        let (tally, quorum) = (round.tally, batch.policy.quorum)
        if quorum.isMet(by: tally.granted) {
            guard Rules.mayExtend(validUntil: hold.validUntil, now: batch.now) else {
                return fail(round, .expired, &batch)
            }
            hold.renewal = nil
            hold.win(round, at: &batch.context)
            batch.report(.extended(id, validUntil: hold.validUntil, votes: tally.votes))
            batch.answer(.extended(id, validUntil: hold.validUntil, callers: round.callers))
            beginQueuedRenewal(at: batch.context)
        } else if quorum.isMetInOneList(by: tally.refused) {
            // A quorum lacks our key, so another client may have the lock.
            lose(by: round, .taken, &batch)
        } else if quorum.isOutOfReach(without: tally.declined) {
            // The renewal has failed, but the missing votes may still show that the lock is gone.
            guard !quorum.isMetInOneList(by: tally.refused.union(tally.pending)) else { return }
            guard hold.doubt?.isOver != true else { return lose(by: round, .clockGained, &batch) }
            // The gain of the clock has been subtracted from the validity, so what is left of it is certain.
            hold.doubt = nil
            fail(round, .notExtended, &batch)
        }
    }

    private mutating func fail(_ round: Renewal, _ reason: ExtensionRefusal.Reason, _ batch: inout Batch) {
        hold.renewal = nil
        hold.fail(round, at: &batch.context)
        let refusal = extensionRefusal(reason, at: batch.context)
        batch.report(.notExtended(id, refusal))
        batch.answer(.notExtended(id, refusal, callers: round.callers))
        beginQueuedRenewal(at: batch.context)
    }

    private mutating func beginQueuedRenewal(at context: borrowing Context) {
        if let (ttl, callers) = hold.queued.take() { hold.beginRenewal(ttl: ttl, callers: callers, at: context) }
    }
}

// MARK: - Loss

extension LockMachine {
    /// Tells the holder to stop. The keys stay until the release, because its work may go on until the end of validity.
    @discardableResult
    mutating func lose(_ reason: Loss.Reason, votes: [Vote]? = nil, _ batch: inout Batch) -> Loss {
        become(.lost(reason))
        var loss = Loss(
            reason: reason, validUntil: hold.validUntil, votes: votes ?? hold.lastVotes, clockGain: hold.doubt?.gain)
        explain(&loss, at: batch.context)
        let held = batch.now - hold.wonAt
        if reason != .shutDown { batch.report(.lost(id, loss, held: held)) }
        batch.answer(.lost(id, loss))
        // After the loss, because a caller runs as soon as it has its answer, and must not find a valid lease.
        refuseExtensions(reason == .expired ? .expired : .lost, &batch)
        return loss
    }

    private mutating func lose(by round: Renewal, _ reason: Loss.Reason, _ batch: inout Batch) {
        hold.renewal = nil
        hold.keepVotes(of: round)
        let loss = lose(reason, &batch)
        batch.answer(
            .notExtended(
                id, ExtensionRefusal(reason: .lost, votes: loss.votes, pause: loss.pause), callers: round.callers))
    }

    /// Answers the callers of extensions that will not be decided any more.
    mutating func refuseExtensions(_ reason: ExtensionRefusal.Reason, _ batch: inout Batch) {
        let callers = hold.cancelRenewals()
        if !callers.isEmpty { refuse(callers, reason, &batch) }
    }

    private func refuse(_ callers: [ExtensionID], _ reason: ExtensionRefusal.Reason, _ batch: inout Batch) {
        batch.answer(.notExtended(id, extensionRefusal(reason, at: batch.context), callers: callers))
    }

    private func extensionRefusal(_ reason: ExtensionRefusal.Reason, at context: borrowing Context) -> ExtensionRefusal
    {
        var refusal = ExtensionRefusal(reason: reason, votes: hold.lastVotes)
        explain(&refusal, at: context)
        return refusal
    }
}
