// Keys of ours that are gone before their time. They show that a clock went forward and back between two readings.
//
// A node's clock that goes forward ends keys. When it is back, no reading shows that it was away, but the keys do: a
// client that asks for a key that should be there notices. A holder whose key was evicted or flushed notices too, which
// is as bad.

/// What an answer says about a key of ours.
enum KeySign: Hashable, Sendable {
    case present
    /// The key must still have lasted this long on a clock within the drift.
    case gone(early: Nanoseconds)
}

extension Requests {
    /// What a node's answer to an extension or a release says about our key; nil if that is nothing new.
    ///
    /// A node that was restarted since it granted does not count here, because the quarantine covers that case.
    func keySign(_ vote: Vote, of node: Int, _ index: Int, _ nodes: borrowing Nodes, at context: borrowing Context)
        -> KeySign?
    {
        guard policy.noticesLostKeys else { return nil }
        switch vote {
        case .granted:
            return .present
        case .missing, .heldByAnother:
            guard let keys = locks[index].hold?.value.keys(on: node), let early = keys.left(at: context),
                !nodes.hasLostData(node, since: keys.wonAt)
            else { return nil }
            return .gone(early: early)
        case .pending, .notAsked, .fencingTokenTooLow, .failed:
            return nil
        }
    }

    /// What a node's answer to a release says about our key. That the node had the key and deleted it is normal, and
    /// matters only if another node did not have it.
    func keySign(ofRelease vote: Vote, _ node: Int, _ index: Int, _ nodes: borrowing Nodes, at context: borrowing Context)
        -> KeySign?
    {
        if case .granted = vote, locks[index].readHold(\.activity.keyAnswers.gone.isEmpty) != false { return nil }
        return keySign(vote, of: node, index, nodes, at: context)
    }

    /// Checks what a vote on an attempt says about the key of a lost lease of this process that is not released. A node
    /// that grants does not have that key any more. Returns the vote as it counts.
    mutating func checkLostLeases(
        _ vote: Vote, of node: Int, _ index: Int, number: UInt32, remaining: Nanoseconds?, _ nodes: inout Nodes,
        _ waiting: inout Waiting, _ batch: inout Batch
    ) -> Vote {
        guard policy.noticesLostKeys else { return vote }
        let askedAt = locks[index].attempt?.askedAt ?? batch.now
        let ownerID = locks[index].readAttempt(\.ownerID)
        // A request that adopts the lease has its owner ID, and is no successor.
        for lost in lostLeases.overlapping(locks[index].request) where locks[lost].readAttempt(\.ownerID) != ownerID {
            // If a quorum lost the keys of a lease, that says more than one node does.
            guard case .lost(let hold, let reason) = locks[lost].state, reason != .taken,
                let keys = hold.value.keys(on: node), let early = keys.left(at: batch.context),
                !nodes.hasLostData(node, since: keys.wonAt)
            else { continue }
            // From the decision, because the commands of a first attempt may have waited for their connections.
            let latestEnd = keys.wonAt + keys.ttl + policy.parameters.nodeTimeout
            let sign: KeySign
            switch vote {
            case .granted, .fencingTokenTooLow: sign = .gone(early: early)
            case .heldByAnother:
                // With several names, the key that is taken may be that of another name.
                guard let remaining, locks[index].request.mode != .several, locks[lost].request.mode != .several else {
                    continue
                }
                // A key that lives longer may be another's. Or it is ours, after a late command or an extension that failed.
                guard askedAt + remaining <= latestEnd else { continue }
                sign = .present
            case .pending, .notAsked, .missing, .failed: continue
            }
            followUp(
                sign, of: node, locks.lock(in: lost), round: Hold.KeyAnswers.successor(attempt: number), &nodes,
                &waiting, &batch)
        }
        guard vote.isOurs, let quarantine = nodes.quarantine(of: node, at: batch.now) else { return vote }
        return .failed(.quarantined(quarantine, at: batch.now))
    }

    /// Checks a vote on a raise. A node that granted the attempt a moment ago, and does not have the key any more, lost
    /// it before its time.
    mutating func checkKeyOfRaise(
        _ vote: Vote, of node: Int, _ index: Int, attempt number: UInt32, _ nodes: inout Nodes,
        _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        guard vote == .missing || vote == .heldByAnother, policy.noticesLostKeys,
            case .acquiring(let box) = locks[index].state, box.value.number == number
        else { return }
        let ttl = locks[index].request.ttl
        let attempt = box.value
        let early = attempt.start + (ttl - policy.drift(of: ttl)) - batch.now
        // If no other node has the key, somebody deleted it.
        guard early > .zero, attempt.owners.contains(node), attempt.owners.count > 1,
            !nodes.hasLostData(node, since: attempt.askedAt)
        else { return }
        distrustForLostKey(on: node, early: early, &nodes, &waiting, &batch)
    }

    /// Follows up a sign. The lease whose key is gone may be lost at once. Other leases are checked only if another
    /// node still has the key.
    mutating func followUp(
        _ sign: KeySign, of node: Int, _ lock: LockID, round: UInt32, _ nodes: inout Nodes, _ waiting: inout Waiting,
        _ batch: inout Batch
    ) {
        guard let index = locks.index(of: lock) else { return }
        if case .gone = sign, let loss = locks[index].loseIfUnguarded(policy) {
            reportLoss(loss, index, &batch)
        }
        let gone = locks[index].changeHold { $0.countKeySign(sign, on: node, round: round) } ?? NodeSet()
        for node in gone {
            distrustForLostKey(
                on: node, early: locks[index].hold?.value.activity.keyAnswers.early ?? .zero, &nodes, &waiting, &batch)
        }
    }

    /// Quarantines a node that lost a key before its time, and takes its grants back.
    mutating func distrustForLostKey(
        on node: Int, early: Nanoseconds, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        let quarantine = nodes.distrust(node, keyGoneEarlyBy: early, &batch)
        distrust(node, quarantine, .keyGone, &nodes, &waiting, &batch)
    }
}

// MARK: - What nodes say about the keys of one lease

extension Hold {
    /// Which nodes have our key, and which lost it before its time, according to their answers in one round.
    struct KeyAnswers: Equatable, Sendable {
        /// The release counts as a round of its own, and so does each attempt of a successor.
        static let release = UInt32.max
        static func successor(attempt: UInt32) -> UInt32 { 1 << 31 | attempt }

        var round: UInt32 = 0
        var present = NodeSet()
        var gone = NodeSet()
        /// How long the key of the last node in ``gone`` must still have lasted.
        var early = Nanoseconds.zero
    }

    /// The key that a node is known to have, until the node says otherwise: that of the last round that was won with it. Nil if
    /// no key is known.
    func keys(on node: Int) -> Keys? {
        guarding.nodes.contains(node) ? guarding.keys : activity.unheard.first { $0.nodes.contains(node) }
    }

    /// Notes that a node has, or does not have, our key. Returns the nodes that lost it while another node has it.
    ///
    /// If no node has it any more, somebody deleted it, for example an operator who takes a lock away. Then nothing is
    /// wrong with the nodes.
    ///
    /// - Parameter deleted: Nodes that had the key and deleted it, if it is released.
    mutating func countKeySign(
        _ sign: KeySign, on node: Int, round: UInt32, deleted: NodeSet? = nil
    ) -> NodeSet {
        if activity.keyAnswers.round != round { activity.keyAnswers = KeyAnswers(round: round) }
        switch sign {
        case .present: activity.keyAnswers.present.insert(node)
        case .gone(let early):
            activity.keyAnswers.gone.insert(node)
            activity.keyAnswers.early = early
        }
        if let deleted { activity.keyAnswers.present = deleted }
        guard !activity.keyAnswers.present.isEmpty else { return NodeSet() }
        defer { activity.keyAnswers.gone = NodeSet() }
        return activity.keyAnswers.gone
    }
}
