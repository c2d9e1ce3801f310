import RedlockCore

// The assumptions that a history breaks.

extension Checker {
    mutating func breach(_ assumption: Assumption) {
        if let index = findings.breaches.firstIndex(where: { $0.assumption == assumption }) {
            findings.breaches[index].latest = now
        } else {
            findings.breaches.append(Breach(assumption: assumption, latest: now))
        }
    }

    // MARK: Configuration and clock rates

    mutating func checkOptions() {
        if let first = clients.first?.view, clients.contains(where: { $0.view != first }) {
            breach(.oneNodeList)
        }
    }

    /// Updates the agreement of the clocks after a change of a rate. A disagreement until now counts as well.
    mutating func updateRates() {
        if !clockRatesAgree { breach(.clockRates) }
        // A node's clock ends keys, and a client's clock ends the quarantine.
        let clocks = nodes.map(\.clock) + (options.toleratesAmnesia ? clients.map(\.clock) : [])
        let fastest = clocks.reduce(Int64.min) { max($0, $1.rate) }
        clockRatesAgree = clients.allSatisfy { fastest - $0.clock.rate <= $0.rules.driftPartsPerMillion * 1_000 }
        if !clockRatesAgree { breach(.clockRates) }
    }

    /// Records new clocks of a client. A stopped machine stops both clocks; later the wall clock is corrected.
    mutating func recordClocks(_ client: Int, clock: Clock, wall: Clock) {
        let before = clients[client]
        clients[client].gain +=
            wall.reading(at: now) - before.wall.reading(at: now)
            - (clock.reading(at: now) - before.clock.reading(at: now))
        if wall.isStopped != before.wall.isStopped { breach(.bootClocks) }
        if wall.isStopped, !before.wall.isStopped { clients[client].stoppedAt = now }
        if !wall.isStopped, before.wall.isStopped {
            let length = now - before.stoppedAt
            clients[client].unseenStop = (before.stoppedAt, length)
            clients[client].wallIsBehind += length
            if options.watchesClocks {
                clients[client].distrustsNodesUntil = now + options.reconnectBound + 2 * before.rules.recovery.count
            }
        } else if clients[client].wallIsBehind > 0, wall.reading(at: now) > before.wall.reading(at: now) {
            breach(.bootClocks)
            clients[client].wallIsBehind = 0
        }
        clients[client].clock = clock
        clients[client].wall = wall
    }

    // MARK: Clocks and keys of nodes

    mutating func recordClock(_ node: Int, clock: Clock, step: Int64) {
        measureAll()
        let hasKeys =
            evidence == .probes || nodes[node].keys.indices.contains { nodes[node].live($0, at: now) != nil }
        // Without a key on the node, no key ends early.
        if step > 0, hasKeys { breach(.clockSteps) }
        // The end of a quarantine is recorded by this clock too.
        if step > 0, isRecovering(node), nodes[node].recordedAt > nodes[node].forgotAt {
            breach(.record)
        }
        if step < 0 {
            setBack -= step
            // From now on, a reading may not show the jump. So it is not checked, however small this step is.
            nodes[node].jumpedAt = -Clock.never
        }
        if step != 0 { allowQuarantine(of: node) }
        nodes[node].clock = clock
        updateRates()
        defer { nodes[node].behind = max(nodes[node].behind - step, 0) }
        guard step > 0 else { return }
        nodes[node].jumpedAt = now
        nodes[node].jumpedBy = nodes[node].behind > 0 ? 0 : step
        scheduleClockChecks()
    }

    /// Records that a lock was lost too early. Clients cannot see this, unless the node has a new process and they quarantine
    /// the node.
    mutating func checkLostKey(_ node: Int, cause: HistoryRecord.Cause) {
        switch cause {
        case .expired: break
        case .restart where options.toleratesAmnesia: allowQuarantine(of: node)
        case .restart, .unseen:
            allowQuarantine(of: node)
            breach(.memory)
        }
    }

    // MARK: Fencing tokens

    mutating func recordCounterLost(_ counter: Int64?, of resource: Int, on node: Int) {
        fencing.recordLoss(upTo: counter ?? .max, of: resource, on: node, at: now)
        checkLostCounters()
    }

    /// Records a breach if lost counters can do harm: if a client may propose a lower token by its clock. An attempt
    /// under way may have read the clock up to a TTL ago.
    mutating func checkLostCounters() {
        guard options.fencedClients > 0, let lost = fencing.highestLostToken else { return }
        var lowest = Int64.max
        for client in clients.indices.prefix(options.fencedClients) {
            lowest = min(lowest, clients[client].wall.reading(at: now) / 1_000)
        }
        for caller in callers where caller.phase == .waiting {
            guard let reading = caller.request.wall else { continue }
            let elapsed = clients[caller.client].clock.reading(at: now) - reading.at.nanoseconds
            lowest = min(lowest, reading.microseconds + elapsed / 1_000)
        }
        if lowest <= lost + options.ttl / 1_000 { breach(.fencingCounters) }
    }
}
