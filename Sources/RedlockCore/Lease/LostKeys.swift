// What a client does about a node that loses keys before their time.
//
// A clock that goes forward and back between two readings ends keys, and no reading shows it. Eviction does the same. The rule: *a node
// that lacks a key of ours too early, while another node still has it, is distrusted for the recovery time, and its grants are taken
// back.* If no node has the key, somebody has deleted it on purpose, and nothing is wrong with the nodes.

/// What an answer says about a key of ours.
enum KeySign: Hashable, Sendable {
    case present
    /// The key must still have lasted this long on a clock within the drift.
    case gone(early: Nanoseconds)
}

/// Which nodes have our key, and which have lost it too early, by their answers in one round.
struct KeyAnswers: Sendable {
    /// The release counts as a round of its own.
    static let release = UInt32.max

    fileprivate var round: UInt32 = 0
    fileprivate var isPresent = false
    fileprivate var gone = NodeSet()
    /// How long the key of the last of these nodes must still have lasted.
    fileprivate var early = Nanoseconds.zero
}

extension LockMachine {
    /// What a vote on a renewal or a release says about our key; nil if it says nothing. The quarantine covers a node that has lost
    /// all its data.
    func keySign(_ vote: Vote, of node: Int, _ nodes: borrowing Nodes, at context: borrowing Context) -> KeySign? {
        guard context.parameters.watchesClocks, hasHold else { return nil }
        guard vote.lacksKey else { return vote == .granted ? .present : nil }
        guard let keys = hold.keys(on: node), !nodes.hasLostData(node, since: keys.wonAt) else { return nil }
        return keys.left(at: context).map { .gone(early: $0) }
    }

    /// A lease without a quorum of confirmed nodes is lost at once, because another client may get the lock at any moment.
    mutating func follow(_ sign: KeySign, of node: Int, round: UInt32, _ nodes: inout Nodes, _ batch: inout Batch) {
        if hold.keyAnswers.round != round { hold.keyAnswers = KeyAnswers(round: round) }
        switch sign {
        case .present: hold.keyAnswers.isPresent = true
        case .gone(let early):
            if isHeld, !batch.policy.quorum.isMet(by: hold.keys.nodes) { lose(.keyGone, &batch) }
            hold.keyAnswers.gone.insert(node)
            hold.keyAnswers.early = early
        }
        guard hold.keyAnswers.isPresent else { return }
        for node in exchange(&hold.keyAnswers.gone, with: NodeSet()) {
            nodes.distrust(node, keyGoneEarlyBy: hold.keyAnswers.early, &batch)
        }
    }

    /// Checks a vote on a raise. A node that granted the attempt a moment ago must still have the key.
    func checkKeyOfRaise(_ vote: Vote, of node: Int, _ nodes: inout Nodes, _ batch: inout Batch) {
        let early = attempt.start + (request.ttl - batch.policy.drift(of: request.ttl)) - batch.now
        guard vote.lacksKey, batch.policy.parameters.watchesClocks, isAcquiring, early > .zero,
            attempt.owners.contains(node), attempt.owners.count > 1, !nodes.hasLostData(node, since: attempt.askedAt)
        else { return }
        nodes.distrust(node, keyGoneEarlyBy: early, &batch)
    }

    /// Takes back what a distrusted node has granted: in the attempt, in the renewal, and for the lease.
    mutating func distrust(_ node: Int, _ quarantine: Quarantine, _ nodes: inout Nodes, _ batch: inout Batch)
        -> Outcome?
    {
        let failure = Vote.Failure.quarantined(quarantine, at: batch.now)
        // A shorter distrust follows from a small step of the clock, which cannot harm the keys that outlast it.
        let harmsAllKeys = quarantine.until - quarantine.since >= batch.policy.times.recovery
        let horizon = harmsAllKeys ? .distantFuture : quarantine.until
        if isAcquiring, attempt.tally.locked.contains(node), attempt.start + request.ttl <= horizon {
            return count([(node, failure)], &nodes, &batch)
        }
        if isHeld, let renewal = hold.renewal, renewal.tally.granted.contains(node) {
            batch.report(.vote(id, node: node, .failed(failure)))
            countRenewal(.failed(failure), of: node, round: renewal.number, &nodes, &batch)
        }
        if isHeld, hold.distrust(node, .failed(failure), endingBefore: horizon),
            !batch.policy.quorum.isMet(by: hold.keys.nodes)
        {
            if case .keyGone = quarantine.reason { lose(.keyGone, &batch) } else { lose(.clockJumped, &batch) }
        }
        return nil
    }
}
