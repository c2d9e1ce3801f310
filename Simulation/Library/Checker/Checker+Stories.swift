import RedlockCore

// Why a guarantee was violated, in words: the faults of the nodes and clients that took part.

extension Checker {
    /// A clause for each node that granted both leases, with the fault that made it do so.
    func doubleVoters(of other: Int, and index: Int) -> String {
        let first = holders.all[other]
        let second = holders.all[index]
        guard first.attempt >= 0, second.attempt >= 0 else { return "" }
        let earlier = attempts[Int(first.attempt)]
        return earlier.setOn.intersection(attempts[Int(second.attempt)].setOn)
            .map { "; \(node: $0) \(harm(of: $0, since: earlier.start) ?? "granted both")" }.joined()
    }

    /// The latest fault since a moment that can take the node's keys and counters; nil if there is none.
    private func harm(of node: Int, since moment: Int64) -> String? {
        nodes[node].harm.flatMap { $0.at > moment ? $0.words : nil }
    }

    /// How a node came to forget the token of a grant, to stand before the consequence; empty if no node did.
    func lossStory(of grant: FencingRecords.Grant, on resource: Int) -> String {
        guard grant.isLost else { return "" }
        let node = fencing.nodeThatLastLostCounter(of: resource)
        let harm = harm(of: node, since: grant.began).map { "\($0) and " } ?? ""
        return "\(node: node) \(harm)forgot the token \(grant.token): "
    }

    /// How a write came to reach the resource after a later holder had been granted the lock.
    func lateWriteStory(of grant: Int, checkedAt: Int64, after latest: Int) -> String {
        let writer = name(ofHold: grant)
        return "a write of \(writer) arrived after a later grant, to \(name(ofHold: latest)) at "
            + "\(seconds(holders.all[latest].grantedAt)); \(writer) had checked its lease at \(seconds(checkedAt))"
            + (writes.delays[grant].map { ", and then \($0)" } ?? doubleVoters(of: grant, and: latest))
    }

    /// Why a write left its process late, or will arrive late.
    func delayStory(of client: Int, isHeldUp: Bool) -> String {
        if isHeldUp { return "was delayed by the network" }
        return clients[client].delay ?? "was late"
    }
}

extension Fault.Kind {
    /// A fault's effect on a node that can take its keys, in words that follow the node's name; nil if there is none.
    var harm: String? {
        switch self {
        case .nodeKill, .nodePowerLoss, .nodeWipe: "lost data in a restart"
        case .nodeFlush: "was flushed"
        case .nodeEvict, .nodeMemory: "evicted the key"
        case .nodeFailover, .nodeReplica, .nodeDeposed, .nodeSlowFailover: "failed over to a lagging replica"
        case .nodeRestore: "was restored from a snapshot"
        case .nodeClockJump, .nodeClockStrobe: "had its clock set forward"
        case .nodeClockRate: "had a clock that ran fast"
        default: nil
        }
    }

    /// A fault's effect on a client that can delay it, in words that follow the client's name; nil if there is none.
    var delay: String? {
        switch self {
        case .clientPause: "was paused"
        case .clientSuspend: "was suspended"
        case .clientStop: "was stopped with its virtual machine"
        default: nil
        }
    }
}
