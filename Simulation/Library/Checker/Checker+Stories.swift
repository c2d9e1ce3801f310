import RedlockCore

// Why a promise was broken, in words: the faults of the nodes and clients that took part.

extension Checker {
    /// The nodes that set the keys of both leases, and the faults that these nodes had; nil if the history does not
    /// show them.
    func doubleVoters(_ other: Int, _ index: Int) -> String? {
        let (first, second) = (holders.all[other], holders.all[index])
        guard first.attempt >= 0, second.attempt >= 0 else { return nil }
        let both = clients[second.client].view.filter {
            attempts[Int(first.attempt)].setOn.contains($0) && attempts[Int(second.attempt)].setOn.contains($0)
        }
        guard !both.isEmpty else { return nil }
        let start = attempts[Int(first.attempt)].start
        if both.count == 1 { return "node \(both[0])" + (harm(of: both[0], since: start).map { " \($0) and" } ?? "") }
        let stories = both.map { node in "node \(node)" + (harm(of: node, since: start).map { " (\($0))" } ?? "") }
        return stories.dropLast().joined(separator: ", ") + " and " + stories.last!
    }

    /// The latest fault since a moment that can take the node's keys and numbers; nil if there is none.
    private func harm(of node: Int, since moment: Int64) -> String? {
        nodes[node].harm.flatMap { $0.at > moment ? $0.words : nil }
    }

    /// How a node came to forget the token of a grant, to stand before the consequence; empty if no node did.
    func lossStory(of grant: FencingRecords.Grant, on resource: Int) -> String {
        guard grant.isLost else { return "" }
        let node = fencing.lastLoser(of: resource)
        let harm = harm(of: node, since: grant.began).map { "\($0) and " } ?? ""
        return "node \(node) \(harm)forgot the token \(grant.token): "
    }

    /// How a write came to reach the resource after a later holder had been granted the lock.
    func lateWriteStory(of grant: Int, checkedAt: Int64, after latest: Int) -> String {
        let (writer, next) = (name(ofHold: grant), name(ofHold: latest))
        let check = "\(writer) checked its lease at \(seconds(checkedAt))"
        let end =
            "its write reached the resource after \(next) had been granted the lock at "
            + seconds(holders.all[latest].grantedAt)
        if let delay = writes.delays[grant] { return "\(check) and \(delay), and \(end)" }
        let voters = doubleVoters(grant, latest).map { "\($0) voted for both: " } ?? ""
        return "\(voters)\(check), and \(end)"
    }

    /// Why a write left its process late, or will arrive late.
    func delayStory(of client: Int, isHeldUp: Bool) -> String {
        if isHeldUp { return "was held up by the network" }
        return clients[client].delay ?? "was late"
    }
}

extension Fault.Kind {
    /// A fault's effect on a node that can take its keys, in words that follow the node's name; nil if there is none.
    var harm: String? {
        switch self {
        case .nodeKill, .nodePowerLoss: "restarted without all of its data"
        case .nodeFlush: "was flushed"
        case .nodeEvict, .nodeMemory: "evicted the key"
        case .nodeFailover, .nodeReplica, .nodeDeposed: "was replaced by a replica that was behind"
        case .nodeRestore: "went back to an earlier memory"
        case .nodeClockJump, .nodeClockStrobe: "had its clock set forward"
        case .nodeClockRate: "had a clock that ran fast"
        default: nil
        }
    }

    /// A fault's effect on a client that can delay it, in words that follow the client's name; nil if there is none.
    var delay: String? {
        switch self {
        case .clientPause: "was paused"
        case .clientSuspend: "slept with its machine"
        case .clientStop: "was stopped with its virtual machine"
        default: nil
        }
    }
}
