import RedlockCore

// Holders must be notified of clock jumps.
//
// A client with a lease reads the clock of each node once a second. If a node's clock is set forward and not back, the
// client must notice it within a second and a round trip, provided that it could read the clock in all of this time:
// the client, the node and the link between them were well. A fault of another node, client or link does not count. After
// a fault that counts, the bound begins again, as long as the lease is held. A node that was
// restarted since the attempt began is not checked here, because the quarantine covers it. Nor is a step that undoes another,
// because both may fall between two readings.

extension Checker {
    private var watchBound: Int64 { SimulationOptions.milliseconds(1_100) + grace }

    /// Schedules checks after a node's clock was set forward. Holders that lose their quorum by this must be notified
    /// after the next reading of the clocks.
    mutating func scheduleClockChecks() {
        guard options.watchesClocks, evidence == .everything else { return }
        for hold in holders.open() { checks.add(.clockCheck, subject: hold, number: 0, at: now + watchBound) }
    }

    mutating func checkClockWatch(_ index: Int) {
        let hold = holders.all[index]
        guard hold.isOpen, hold.end > now, hold.attempt >= 0, !clients[hold.client].isShuttingDown,
            isPlain(hold.resource)
        else { return }
        let attempt = attempts[Int(hold.attempt)]
        let view = clients[hold.client].view
        var gone = NodeSet()
        var isUnread = false
        for node in view where !nodes[node].has(hold.attempt, resource: hold.resource, at: now) {
            if !attempt.setOn.contains(node) || isKnownGone(from: node, attempt: attempt) {
                gone.insert(node)
            } else if nodes[node].jumpedAt > hold.grantedAt, nodes[node].jumpedBy > 0,
                nodes[node].beganAt <= attempt.start
            {
                if isReadable(node, by: hold.client) { gone.insert(node) } else { isUnread = true }
            }
        }
        guard clients[hold.client].margin(without: gone) <= 0 else {
            if isUnread {
                checks.add(.clockCheck, subject: index, number: 0, at: now + watchBound)
            } else {
                countCheck(.clockWatch)
            }
            return
        }
        countCheck(.clockWatch)
        violate(
            .clockWatch,
            message: "\(name(ofHold: index)) still relies on lock \(Format.letter(hold.resource)) a second after "
                + "clocks were set forward, and \(gone.count) of \(view.count) nodes do not have its key")
    }

    /// Checks that a client had a reason to quarantine a node for its clock or for a lost key. If a majority is
    /// quarantined, nobody gets a lock for the recovery time.
    mutating func checkSuspicion(of node: Int, by client: Int) {
        // Clocks that ran apart stay apart. The client sees it at its next prompt reading, however late that is.
        guard clients[client].stoppedAt == Clock.never,
            !findings.breaches.contains(where: { $0.assumption == .clockRates })
        else { return }
        countCheck(.falseAlarm)
        guard nodes[node].untrustedUntil == -Clock.never else { return }
        violate(
            .falseAlarm,
            message: "\(client: client) quarantined \(node: node), and nothing had happened to its clock or its keys")
    }

    /// Whether the client could read the node's clock for all of the bound.
    private func isReadable(_ node: Int, by client: Int) -> Bool {
        let link = links[linkIndex(client, node: node)]
        let since = now - watchBound
        return clients[client].isRunning && nodes[node].isUp && nodes[node].pauses == 0 && link.connection != 0
            && link.readyAt <= since && isQuiet(client, node: node, since: since) && nodes[node].jumpedAt <= since
            && nodes[node].erredAt <= since
    }

    /// Records a node's answer to an extension that it does not have the key. If a holder learns from this that its key
    /// is gone too early, and no quorum has the key, it must not go on. This applies even if the clock of the node is
    /// right again by then.
    mutating func recordMissing(_ attempt: Int32, node: Int) {
        guard options.watchesClocks, evidence == .everything, attempt >= 0, attempts[Int(attempt)].setOn.contains(node)
        else { return }
        if attempts[Int(attempt)].goneFrom.isEmpty { attempts[Int(attempt)].goneSince = now }
        attempts[Int(attempt)].goneFrom.insert(node)
        let hold = attempts[Int(attempt)].hold
        guard hold >= 0, holders.all[hold].isOpen else { return }
        checks.add(.clockCheck, subject: hold, number: 1, at: now + grace)
    }

    /// Whether the client has the node's answer that the key is gone. A node that was restarted since the attempt is in
    /// quarantine, or kept its keys.
    private func isKnownGone(from node: Int, attempt: ObservedAttempt) -> Bool {
        attempt.goneFrom.contains(node) && nodes[node].beganAt <= attempt.start
            && links[linkIndex(attempt.client, node: node)].underWay == 0
            && isQuiet(attempt.client, node: node, since: attempt.goneSince)
    }

    /// Checks whether a holder acted on such an answer. This is required if nothing went wrong on the answer's way. The
    /// next answer is checked separately.
    mutating func checkAnswered(_ index: Int) {
        let hold = holders.all[index]
        guard hold.isOpen, hold.end > now, clients[hold.client].isRunning, !clients[hold.client].isShuttingDown else {
            return
        }
        let record = attempts[Int(hold.attempt)]
        let view = clients[hold.client].view
        // An answer may still be under way.
        guard !record.goneFrom.contains(where: { links[linkIndex(hold.client, node: $0)].underWay > 0 }) else {
            return checks.add(.clockCheck, subject: index, number: 1, at: now + grace)
        }
        let gone = NodeSet(view.filter { !record.setOn.contains($0) || isKnownGone(from: $0, attempt: record) })
        countCheck(.clockWatch)
        guard clients[hold.client].margin(without: gone) <= 0 else { return }
        violate(
            .clockWatch,
            message:
                "\(name(ofHold: index)) still relies on lock \(Format.letter(hold.resource)) after a node answered "
                + "that its key is gone, and \(gone.count) of \(view.count) nodes do not have it")
    }
}

// MARK: - Grants

// A client may learn from two readings that a node's clock was set far forward. It then must not count votes that the
// node gave before the jump, even if the attempt is still under way.

extension Checker {
    /// Records that a node reads its clock for a client, and the place of the reply among the replies of the
    /// connection.
    mutating func recordClockReading(
        _ operation: Command.Operation, client: Int, node: Int, connection: UInt32
    ) {
        let link = linkIndex(client, node: node)
        guard options.watchesClocks, links[link].connection == connection else { return }
        links[link].executed += 1
        guard case .ask(.clock) = operation, links[link].readings.pending == nil else { return }
        links[link].readings.pending = (now, links[link].executed)
    }

    mutating func recordReplies(_ count: Int, client: Int, node: Int) {
        let link = linkIndex(client, node: node)
        links[link].underWay -= count
        links[link].replied += count
        guard let reading = links[link].readings.pending, links[link].replied >= reading.reply else { return }
        links[link].readings.pending = nil
        let before = links[link].readings.deliveredAt
        links[link].readings.deliveredAt = reading.readAt
        let jump = nodes[node].jumpedAt
        // The client can see the jump only if it read the clock before it, and if the jump is larger than the clock
        // rates allow since then.
        guard before > -Clock.never, before < jump, jump < reading.readAt,
            nodes[node].jumpedBy > SimulationOptions.milliseconds(1_000) + (reading.readAt - before) / 4
        else { return }
        links[link].readings.knownJump = jump
    }

    /// Checks at each grant that a quorum has the key on clocks that the client has no reason to distrust.
    mutating func checkCountedVotes(_ index: Int) {
        let hold = holders.all[index]
        guard options.watchesClocks, evidence == .everything, hold.attempt >= 0 else { return }
        let attempt = attempts[Int(hold.attempt)]
        let view = clients[hold.client].view
        var hasUntrustedVote = false
        let counted = view.filter { node in
            guard attempt.setOn.contains(node) else { return false }
            guard links[linkIndex(hold.client, node: node)].readings.knownJump > attempt.start,
                (nodes[node].keys[hold.resource]?.setAt ?? 0) < nodes[node].jumpedAt
            else { return true }
            hasUntrustedVote = true
            return false
        }
        guard hasUntrustedVote else { return }
        countCheck(.clockWatch)
        let voters = NodeSet(counted)
        guard clients[hold.client].lists.contains(where: { $0.intersection(voters).count < $0.count / 2 + 1 }) else {
            return
        }
        violate(
            .clockWatch,
            message:
                "\(name(hold.attempt)) was granted with \(counted.count) of \(view.count) nodes whose clocks its client could "
                + "trust")
    }
}
