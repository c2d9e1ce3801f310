import RedlockCore

// Ownership, repairs, owner IDs and orphans: the keys that a command may change, and keys that are left behind.

extension Checker {
    mutating func checkOwnership(
        _ effect: HistoryRecord.Effect, operation: Command.Operation, attempt: Int32, node: Int
    ) {
        switch effect {
        case .none, .missing, .errorReply, .left, .partlySet: return
        case .set(let other):
            if case .verb(.repair) = operation { mark(.repaired) }
            if let other {
                violate(
                    .ownership, message: "SET of \(name(attempt)) replaced the key of \(name(other)) on \(node: node)")
            }
        case .created:
            violate(
                .ownership, message: "an extension of \(name(attempt)) set a key that was not there on \(node: node)")
        case .raised(let owner):
            if owner != attempt {
                violate(
                    .ownership, message: "\(name(attempt)) raised the expiry of \(name(owner))'s key on \(node: node)")
            }
        case .counterRaised(let owner):
            if owner != attempt {
                violate(
                    .ownership,
                    message:
                        "\(name(attempt)) raised the fencing counter of a lock on \(node: node) without holding it there"
                )
            }
        case .deleted(let owner):
            if owner != attempt {
                violate(
                    .ownership,
                    message: "a release of \(name(attempt)) deleted the key of \(name(owner)) on \(node: node)")
            }
        }
        countCheck(.ownership)
    }

    /// Checks the owner ID of an acquire. After the release of an owner ID was sent to a node, the same owner ID must not be sent
    /// there again in an acquire. No other process may use the owner ID.
    mutating func checkOwnerID(_ attempt: Int32, client: Int, node: Int) {
        countCheck(.ownerIDReuse)
        let record = attempts[Int(attempt)]
        guard record.client != client || record.life != clients[client].life || record.releasedOn.contains(node) else {
            return
        }
        violate(
            .ownerIDReuse, message: "\(client: client) used the owner ID of attempt #\(attempt) for another attempt")
    }

    // MARK: Repairs

    /// Checks a repair. It is allowed only for a lease that is open and that a quorum confirmed last.
    /// Its key must not outlive the other keys of the lease. A reclaim is part of a renewal, and needs only an open lease.
    mutating func checkRepair(_ operation: Command.Operation, of index: Int, on node: Int) {
        let attempt = attempts[index]
        switch operation {
        case .verb(.extend(let milliseconds)):
            attempts[index].keysUntil = max(
                attempt.keysUntil, clientTime(attempt.client) + .milliseconds(milliseconds))
        case .verb(.repair(let milliseconds)):
            countCheck(.repair)
            let isReclaim =
                now < links[linkIndex(attempt.client, node: node)].mayWaitUntil
                || evidence == .probes && nodes[node].faults.last > attempt.start
            if !isReclaim, attempt.hold >= 0, callers[holders.all[attempt.hold].caller].hold == attempt.hold,
                callers[holders.all[attempt.hold].caller].isFailing
            {
                violate(.repair, message: "\(name(Int32(index))) sent a repair though its last extension had failed")
            }
            if attempt.hold < 0 || !holders.all[attempt.hold].isOpen {
                violate(.repair, message: "\(name(Int32(index))) sent a repair for a lease that it does not hold")
            } else if !isReclaim, clientTime(attempt.client) + .milliseconds(milliseconds) > attempt.keysUntil {
                violate(
                    .repair,
                    message: "\(name(Int32(index))) sent a repair whose key would outlive the others of its lease")
            }
        default: break
        }
    }

    // MARK: Orphans

    var grace: Int64 { options.releaseGrace }

    /// Records the end of an attempt. Its keys must soon be gone.
    mutating func endAttempt(_ attempt: Int) {
        guard attempt >= 0, attempts[attempt].endedAt < 0 else { return }
        attempts[attempt].endedAt = now
        guard evidence == .everything else { return }
        checks.add(.orphanCheck, subject: attempt, at: now + grace)
    }

    /// Checks for keys of an attempt that is over. Such a key is an orphan if its client has a working connection to
    /// the node with nothing under way: the release was not sent, or not to this node.
    mutating func checkOrphans(of index: Int) {
        let attempt = attempts[index]
        // After a TTL the keys expire without a release.
        guard attempt.endedAt >= 0, now < attempt.endedAt + attempt.ttl, attempt.life == clients[attempt.client].life,
            !clients[attempt.client].isDown
        else { return }
        countCheck(.orphanKey)
        var isLeft = false
        for node in clients[attempt.client].view {
            guard let key = nodes[node].live(attempt.resource, at: now), key.attempt == Int32(index) else {
                // A SET may still be under way.
                if !isSettled(attempt.client, node: node) { isLeft = true }
                continue
            }
            isLeft = true
            if isReleaseDelivered(key, attempt: attempt, node: node) {
                violate(
                    .orphanKey,
                    message:
                        "the attempt of \(name(Int32(index))) was over at \(seconds(attempt.endedAt)), and its key is still "
                        + "on \(node: node), which would have executed its release")
            }
        }
        if isLeft { checks.add(.orphanCheck, subject: index, at: now + max(grace, attempt.ttl / 6)) }
    }

    /// Whether nothing is under way between client and node, and the node has executed everything.
    private func isSettled(_ client: Int, node: Int) -> Bool {
        let link = links[linkIndex(client, node: node)]
        return nodes[node].isUp && nodes[node].pauses == 0 && link.connection != 0 && link.underWay == 0
    }

    private func isReleaseDelivered(_ key: ObservedNode.Key, attempt: ObservedAttempt, node: Int) -> Bool {
        let link = links[linkIndex(attempt.client, node: node)]
        guard isSettled(attempt.client, node: node), clients[attempt.client].pauses == 0,
            nodes[node].erredAt < attempt.start, link.readyAt < now - grace
        else { return false }
        // A client may still talk to a deposed primary. The quarantine of the new one outlasts the key.
        if faults.contains(where: { $0.kind == .nodeDeposed && $0.nodes.contains(node) && $0.end > attempt.start }) {
            return false
        }
        // If the key was set over the connection in use, the release followed it. If it was set before, the release was
        // due first on the new connection.
        return key.connection == link.connection || key.setAt < link.readyAt
    }

    mutating func recordStrangeExpiry(_ node: Int, resource: Int, left: Int64) {
        countCheck(.orphanKey)
        violate(
            .orphanKey,
            message: left < 0
                ? "the key of lock \(Format.letter(resource)) on \(node: node) has no expiry"
                : "the key of lock \(Format.letter(resource)) on \(node: node) ends in \(left) ms, later than the library sets it"
        )
    }

    mutating func recordKeyLeft(_ node: Int, resource: Int, left: Int64) {
        countCheck(.orphanKey)
        violate(
            .orphanKey,
            message:
                "the key of lock \(Format.letter(resource)) is still on \(node: node), though every TTL has expired"
                + (left < 0 ? "; it has no expiry" : ""))
    }
}
