import RedlockCore

// Restarts and failovers: when a node that has lost data may grant, and that the quarantine neither ends leases nor
// lasts too long.
//
// The checker does not repeat the clients' rules. It knows when a node lost data, and it knows what the node then told them.

extension Checker {
    /// The time after a loss of data in which a lease may still rest on that data.
    private var dangerAfterLoss: Int64 { options.ttl + SimulationOptions.confirmationLifetime }

    func isRecovering(_ node: Int) -> Bool {
        options.toleratesAmnesia && now < nodes[node].forgotAt + dangerAfterLoss
    }

    mutating func recordMet(_ client: Int, node: Int, handshake: Handshake, connection: UInt32) {
        let link = linkIndex(client, node: node)
        let isFirstHandshake = links[link].metAt < clients[client].beganAt
        links[link].metAt = now
        if connection != 0 {
            links[link].connection = connection
            links[link].readyAt = now
            links[link].underWay = 0
            links[link].executed = 0
            links[link].replied = 0
        }
        guard options.toleratesAmnesia, case .success(let facts) = handshake.primary else { return }
        let record = facts.ownRecord
        let age = record.map { (facts.clock ?? .zero) - $0.noticedAt } ?? .zero
        let isSettled = age.count > options.longestQuarantine
        if !isSettled || links[link].recordID.map({ $0 != record?.id }) == true {
            links[link].mayWaitUntil = now + options.longestQuarantine
        }
        let hasRecordVanished = links[link].recordID != nil && facts.record == nil
        if hasRecordVanished, facts.incarnation == links[link].incarnation, !isFirstHandshake {
            links[link].vanishedAt = now
            links[link].vanishedOnClock = clientTime(client)
        }
        links[link].recordID = record?.id
        links[link].incarnation = facts.incarnation
        guard facts.name ?? nodes[node].run == nodes[node].run || connection != 0 else { return }
        if nodes[node].metAt <= nodes[node].faults.last, isQuiet(client, node: node, since: now - grace) {
            nodes[node].metAt = now
        }
        // The record may be from before the loss.
        if isRecovering(node), facts.ownRecord != nil, facts.incarnation == nil { breach(.record) }
    }

    /// Whether a client could get the node's vote. After a loss of data, that is so when the danger is over, or when a client has
    /// shown it by asking the node for a lock. After a short quarantine that shows nothing, because the grant may need all nodes.
    func mayVote(_ node: Int, at moment: Int64) -> Bool {
        guard !nodes[node].isReplica else { return false }
        guard options.toleratesAmnesia else { return true }
        if moment >= nodes[node].forgotAt + dangerAfterLoss { return true }
        // A client learns of a flush only from the answer.
        let isNewProcess = nodes[node].beganAt >= nodes[node].forgotAt
        return isNewProcess && nodes[node].askedAt > nodes[node].forgotAt && !options.hasShortQuarantine
    }

    /// A client that has seen a node's record vanish asks it for no new lock.
    mutating func checkQuarantine(of node: Int, in attempt: Int) {
        let client = attempts[attempt].client
        let vanishedAt = links[linkIndex(client, node: node)].vanishedAt
        guard evidence == .everything, vanishedAt > clients[client].beganAt, vanishedAt < attempts[attempt].start,
            clockRatesAgree
        else { return }
        countCheck(.quarantine)
        let waited = clientTime(client) - links[linkIndex(client, node: node)].vanishedOnClock
        guard waited.count < options.shortestQuarantine / 10 * 9 else { return }
        violate(
            .quarantine,
            message: "\(client: client) asked \(node: node) for a lock, although it had seen its record vanish")
    }

    /// Whether the client may have the node in quarantine, also because of something that a history does not show.
    func mayBeInQuarantine(_ node: Int, for client: Int) -> Bool {
        now
            < max(
                nodes[node].untrustedUntil, clients[client].distrustsNodesUntil,
                links[linkIndex(client, node: node)].mayWaitUntil
            )
    }

    /// Once the faults of a node have ended and a client has met it, it keeps new locks waiting for one quarantine at most.
    mutating func checkRecovery(of node: Int, for client: Int, until end: Int64) {
        let metAt = nodes[node].metAt
        guard findings.breaches.isEmpty, activeFaults == 0, metAt > lastFaultAt else { return }
        countCheck(.recovery)
        // A client that was still on a deposed primary knows of later locks, and starts the quarantine anew.
        let latest = metAt + options.longestQuarantine + SimulationOptions.confirmationLifetime
        guard end > latest, clients[client].beganAt > metAt else { return }
        violate(
            .recovery,
            message:
                "a new process of \(client: client) waits for \(node: node) until \(seconds(end)), beyond one quarantine"
        )
    }

    /// A lease with automatic renewal is not lost to restarts and failovers, if its client is connected to the nodes in
    /// time. A node that comes back with the key of an earlier holder is excepted, because no holder overwrites
    /// another's key.
    mutating func checkRetention(_ caller: Int) {
        let client = callers[caller].client
        let index = callers[caller].hold
        // A holder that is connected has no excuse for a late reclaim.
        guard evidence == .everything, options.toleratesAmnesia,
            findings.breaches.allSatisfy({ $0.assumption == .reclaim }), index >= 0,
            callers[caller].request.renews, callers[caller].request.maximumHold == nil, !clients[client].isShuttingDown,
            holders.all[index].attempt >= 0
        else { return }
        let hold = holders.all[index]
        let start = attempts[Int(hold.attempt)].start
        // A renewal is repeated after a tenth of the TTL at most, and a reclaim takes a second round trip.
        let connectedBy = hold.end - now > options.ttl / 2 ? now : now - options.ttl / 10 - 4 * options.nodeTimeout
        let isEntitled = clients[client].view.allSatisfy { node in
            let link = links[linkIndex(client, node: node)]
            return link.connection != 0 && link.readyAt <= connectedBy && nodes[node].isUp
                && nodes[node].staleKeyAt < start - options.ttl
        }
        let onlyRestarts = faults.allSatisfy { fault in
            fault.at > now || fault.end < start - options.ttl || fault.kind == .nodeKill || fault.kind == .nodeFailover
        }
        // In some runs, a lease is too short to be renewed even without faults.
        let hadTime = now - callers[caller].renewedAt > 4 * options.nodeTimeout + 8 * options.roundTrip
        guard isEntitled, onlyRestarts, hadTime, isPlain(hold.resource) || options.persistence == .none else { return }
        violate(
            .retention,
            message: "\(name(ofHold: index)) lost its lock, although nodes only restarted and it was connected to all")
    }
}
