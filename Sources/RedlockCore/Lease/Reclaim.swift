// How a holder keeps its lock on a node that has lost data.
//
// After a restart or a failover, the node is in quarantine and grants nothing new. The rule: *a holder renews as soon as it notices. If
// the key is missing, it sets the key again, and that counts as the vote.* It may do so only on a node that had confirmed a key which
// would not have expired yet, whose quarantine began after that, and before a request like its own can be granted there.
//
// That is safe among clients with the same quarantine: if the node had kept its data, the key would have kept them out until now, and
// the quarantine has done that instead. Without such a key, the node may have forgotten a grant to another client, and would vote for
// both. Without a later loss of data, somebody has deleted the key on purpose.

extension LockMachine {
    /// Takes back the node's grant of the attempt, or begins a renewal if the lease has a key there. A renewal that is under way may
    /// have passed the node by, so another follows it.
    mutating func handleDataLoss(on node: Int, _ nodes: inout Nodes, _ batch: inout Batch) -> Outcome? {
        if isAcquiring, attempt.owners.contains(node) {
            let quarantine = nodes.lastQuarantine(of: node, for: request.workload, batch.policy)
            return count([(node, .quarantined(quarantine, at: batch.now))], &nodes, &batch)
        }
        if isValid(at: batch.now), hold.keys(on: node) != nil {
            hold.renew(ttl: hold.unplannedTTL(at: batch.now), callers: [], at: batch.context)
        }
        return nil
    }

    /// Whether the node has lost data since it last confirmed the lease's key.
    func needsReclaim(on node: Int, _ nodes: borrowing Nodes) -> Bool {
        guard isHeld, let keys = hold.keys(on: node) else { return false }
        return nodes.hasLostData(node, since: keys.start)
    }

    /// Counts a vote on a renewal, from a node that ``needsReclaim(on:_:)``.
    ///
    /// - Parameter verb: What the node has answered; nil if it did not answer.
    mutating func countAfterDataLoss(
        _ vote: Vote, on verb: Verb?, of node: Int, round: UInt32, _ nodes: inout Nodes, _ batch: inout Batch
    ) {
        let mayReclaim = mayReclaim(on: node, nodes, at: batch.context)
        // A reservation for a waiter looks like another holder, and gives way to a reclaim.
        if mayReclaim, vote.lacksKey, case .extend(let milliseconds) = verb {
            return reclaim(on: node, milliseconds: milliseconds, round: round, &nodes, &batch)
        }
        var vote = vote
        let quarantine = nodes.lastQuarantine(of: node, for: request.workload, batch.policy)
        if !mayReclaim, vote == .granted, case .repair = verb {
            // The answer has come after the quarantine, so another holder may have come and gone.
            vote = .missing
        } else if mayReclaim, vote != .granted, batch.now < quarantine.since + batch.policy.times.reaction {
            // The key in the way may be that of the previous holder, whose client is about to release it here too.
            if vote.lacksKey { vote = .failed(.quarantined(quarantine, at: batch.now)) }
            hold.nextReclaim = batch.now + batch.policy.times.reaction / Limits.reclaimTries
        }
        batch.report(.vote(id, node: node, vote))
        countRenewal(vote, of: node, round: round, &nodes, &batch)
        let withKey = nodes.all.filter { hold.keys(on: $0) != nil }
        if isHeld, !batch.policy.quorum.isMet(by: withKey) { lose(.notReclaimed, &batch) }
    }

    private func mayReclaim(on node: Int, _ nodes: borrowing Nodes, at context: borrowing Context) -> Bool {
        // If this machine's clock has stood still, only keys that are there can show that the lease has not lapsed.
        let isKeyDue = isValid(at: context.now) && hold.keys(on: node)?.left(at: context) != nil && hold.doubt == nil
        return isKeyDue && nodes.keepsOut(request.workload, on: node, at: context)
    }

    /// Sets the key again. The answer is the node's vote on the renewal.
    private mutating func reclaim(
        on node: Int, milliseconds: Int64, round: UInt32, _ nodes: inout Nodes, _ batch: inout Batch
    ) {
        let command = command(.repair(milliseconds: milliseconds))
        let sent = nodes.broadcast(command, to: NodeSet(node), purpose: .extend(id, round: round), &batch)
        for (_, failure) in sent.failed {
            countAfterDataLoss(.failed(failure), on: nil, of: node, round: round, &nodes, &batch)
        }
    }
}

extension Hold {
    /// The TTL of a renewal that neither the holder nor the plan has asked for. It never lowers the expiry of a key.
    func unplannedTTL(at now: Instant) -> Nanoseconds { max(keys.until - now, autoRenew ? ttl : .zero) }
}
