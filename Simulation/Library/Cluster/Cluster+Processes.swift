import RedlockCore
internal import RedlockNodeModel

// Faults of a server: stops, restarts, failovers, lost keys and clock changes.

extension Cluster {
    /// Ends the process (`down`) or the whole machine (`dark`), until ``restart(_:after:network:timeline:)``.
    mutating func stop(_ node: Int, power: SimulatedNode.Power, network: inout Network, timeline: inout Timeline) {
        nodes[node].stops += 1
        guard nodes[node].power == .up else { return }
        nodes[node].power = power
        timeline.record(.nodeStopped(node))
        if power == .down { network.closeAll(of: node, timeline: &timeline) }
        nodes[node].incarnation += 1
        nodes[node].stoppedAt = timeline.now
        // A log that was not completely written does not count. The node has the persistence from before.
        nodes[node].persistenceAtStop = nodes[node].logReadyAt > timeline.now ? .none : nodes[node].persistence
        timeline.trace(.node, node: node, power == .down ? "killed" : "powered off")
        traceKeys(node, timeline: &timeline)
    }

    /// Ends the process, and puts on its disk what this fault leaves: all data, none, or that of a replica.
    mutating func stop(_ node: Int, for fault: Fault, network: inout Network, timeline: inout Timeline) {
        if nodes[node].power == .up { nodes[node].savedAt = timeline.now }
        stop(node, power: .down, network: &network, timeline: &timeline)
        switch fault.kind {
        case .failover: replace(node, lag: fault.amount, timeline: &timeline)
        case .restartWithoutData:
            timeline.record(.dataLost(node: node, .restart))
            loseKeys(node, isSeen: true, timeline: &timeline) { node, time in node.change(at: time) { $0.forgetAll() } }
        default: return
        }
        nodes[node].savedAt = timeline.now
    }

    /// Starts the process again, with what is on its disk.
    mutating func restart(_ node: Int, after kind: Fault.Kind, network: inout Network, timeline: inout Timeline) {
        nodes[node].stops -= 1
        guard nodes[node].stops == 0 else { return }
        nodes[node].stored.forgetScripts()
        nodes[node].busyUntil = timeline.now
        nodes[node].beganAt = timeline.now
        nodes[node].wasPromoted = false
        nodes[node].evictions = 0
        nodes[node].primarySince = kind == .failover ? nil : nodes[node].clock.reading(at: timeline.now)
        // Clients cannot tell whether Redis has kept everything, unless it is durable.
        if nodes[node].store == .redis, !nodes[node].isDurable { timeline.record(.dataLost(node: node, .restart)) }
        loseKeys(node, isSeen: true, timeline: &timeline) { [options] state, time in
            switch state.memory(losingPower: kind == .powerOff, snapshotPeriod: options.snapshotPeriod) {
            case .nothing: state.change(at: time) { $0.forgetAll() }
            case .asOf(let moment): state.restore(asOf: moment)
            case .whole: break
            }
            // With another leader, every lease of etcd gets its whole TTL again.
            let reading = state.clock.reading(at: time)
            if state.store == .etcd { state.change(at: time) { $0.renew(for: options.ttl, at: reading) } }
        }
        nodes[node].logEndedAt = -Clock.never
        nodes[node].logReadyAt = -Clock.never
        nodes[node].power = .up
        timeline.record(.nodeServes(node))
        if nodes[node].keys.contains(where: { $0 != nil }) { timeline.mark(.nodeRestartedWithKeys) }
        timeline.trace(.node, node: node, "up")
        traceKeys(node, timeline: &timeline)
        network.deliverWaiting(toNode: node, timeline: &timeline)
    }

    /// Replaces the node with a replica at the same address. Its connections are left open.
    mutating func replace(_ node: Int, lag: Int64, timeline: inout Timeline) {
        if nodes[node].power == .up { timeline.record(.nodeStopped(node)) }
        timeline.record(.dataLost(node: node, .restart))
        loseKeys(node, isSeen: true, timeline: &timeline) { $0.restore(asOf: $1 - lag) }
        nodes[node].incarnation += 1
        nodes[node].beganAt = timeline.now
        nodes[node].failovers += 1
        nodes[node].wasPromoted = false
        nodes[node].evictions = 0
        nodes[node].primarySince = nil
        if nodes[node].stored.isReplica { timeline.record(.nodeIsReplica(node, false)) }
        nodes[node].stored.isReplica = false
        if nodes[node].power == .up { timeline.record(.nodeServes(node)) }
        nodes[node].stored.forgetScripts()
    }

    /// Replaces the node, and keeps the old primary for the connections that it has.
    mutating func depose(_ node: Int, lag: Int64, network: inout Network, timeline: inout Timeline) {
        endDeposed(node, network: &network, timeline: &timeline)
        if nodes[node].power == .up, nodes[node].store == .redis {
            deposed[node] = nodes[node]
            timeline.record(.nodeDeposed(node))
        }
        replace(node, lag: lag, timeline: &timeline)
        nodes[node].wasPromoted = true
        if deposed[node] == nil { network.closeAll(of: node, timeline: &timeline) }
    }

    mutating func endDeposed(_ node: Int, network: inout Network, timeline: inout Timeline) {
        guard let old = deposed[node].take() else { return }
        network.closeAll(of: node, incarnation: old.incarnation, timeline: &timeline)
    }

    /// Deletes all keys. Clients of Redis detect this from the data-loss marker, before they count another vote.
    mutating func flush(_ node: Int, timeline: inout Timeline) {
        let isSeen = nodes[node].store == .redis && nodes[node].serverInfo(as: node, at: timeline.now).ownMarker != nil
        if isSeen { timeline.record(.dataLost(node: node, .restart)) }
        loseKeys(node, isSeen: isSeen, timeline: &timeline) { node, time in node.change(at: time) { $0.forgetAll() } }
    }

    /// Makes a replica the primary. It keeps its connections.
    mutating func promote(_ node: Int, timeline: inout Timeline) {
        guard nodes[node].stored.isReplica else { return }
        nodes[node].stored.isReplica = false
        nodes[node].wasPromoted = true
        nodes[node].failovers += 1
        timeline.record(.dataLost(node: node, .restart))
        timeline.record(.nodeIsReplica(node, false))
        timeline.trace(.node, node: node, "promoted")
    }

    /// Restores the virtual machine from a snapshot of its memory. The process stays the same, so clients cannot see
    /// it; but it does not know their connections, so these end.
    mutating func restoreMachine(_ node: Int, age: Int64, network: inout Network, timeline: inout Timeline) {
        guard nodes[node].power == .up else { return }
        guard nodes[node].store == .redis else {
            return restoreDisk(node, age: age, network: &network, timeline: &timeline)
        }
        loseKeys(node, timeline: &timeline) { $0.restore(asOf: max($1 - age, $0.beganAt)) }
        network.closeAll(of: node, timeline: &timeline)
        timeline.trace(.node, node: node, "restored from a snapshot")
    }

    /// Restarts a database on an old copy of its disk. The operator then overwrites the data-loss marker, as
    /// docs/stores.md says.
    private mutating func restoreDisk(_ node: Int, age: Int64, network: inout Network, timeline: inout Timeline) {
        stop(node, power: .down, network: &network, timeline: &timeline)
        timeline.record(.dataLost(node: node, .restart))
        loseKeys(node, isSeen: true, timeline: &timeline) { $0.restore(asOf: $1 - age) }
        nodes[node].change(at: timeline.now) { $0.marker = "restored" }
        restart(node, after: .killNode, network: &network, timeline: &timeline)
    }

    /// Changes the persistence. A log that is switched on contains all keys once it is written.
    mutating func setPersistence(of node: Int, to persistence: SimulationOptions.Persistence, timeline: inout Timeline)
    {
        guard nodes[node].store == .redis else { return }
        let before = nodes[node].persistence
        nodes[node].persistence = persistence
        guard nodes[node].power == .up, before != persistence else { return }
        let wasWritten = nodes[node].logReadyAt <= timeline.now
        switch (before.keepsLog, persistence.keepsLog) {
        case (false, true): nodes[node].logReadyAt = timeline.now + options.logTime
        case (true, false):
            if wasWritten { nodes[node].logEndedAt = timeline.now }
            nodes[node].logReadyAt = -Clock.never
        case (true, true), (false, false): break
        }
        if persistence.keepsLog, nodes[node].logReadyAt <= timeline.now { nodes[node].logEndedAt = -Clock.never }
        timeline.trace(.node, node: node, "persistence set to \(persistence.rawValue)")
    }

    /// Changes a node's memory from outside. `isSeen`: clients can see that the node's memory may have changed.
    mutating func loseKeys(
        _ node: Int, isSeen: Bool = false, timeline: inout Timeline, _ change: (inout SimulatedNode, Int64) -> Void
    ) {
        let before = (0..<options.resources).map { keys(of: $0, on: node) }
        let counters = before.indices.map { nodes[node].stored.highest($0) }
        change(&nodes[node], timeline.now)
        for key in runKeys { timeline.record(nodes[node].runRecord(under: key, as: node, isLoss: true)) }
        for resource in before.indices {
            if keys(of: resource, on: node) != before[resource] {
                recordKeys(of: resource, on: node, lostBy: isSeen ? .restart : .unseen, timeline: &timeline)
                traceKey(node, resource: resource, timeline: &timeline)
            }
            if nodes[node].stored.highest(resource) < counters[resource] {
                timeline.record(.counterLost(node: node, resource: resource, counters[resource]))
            }
        }
    }

    /// Corrects the fencing counters that `fault` wrote, as far as that loses no token.
    mutating func correctCounters(_ node: Int, after fault: Fault, among faults: [Fault], timeline: inout Timeline) {
        for resource in nodes[node].counters.indices {
            let counters = nodes.map { $0.stored.highest(resource) }
            guard let counter = fault.correction(on: node, of: counters, among: faults, options: options) else {
                continue
            }
            nodes[node].correctCounter(resource, to: counter, at: timeline.now)
        }
    }

    mutating func stepClock(of node: Int, by amount: Int64, timeline: inout Timeline) {
        // Leases do not depend on a clock that can be set.
        guard nodes[node].store != .etcd else { return }
        if amount < 0, nodes[node].power == .up, nodes[node].pauses == 0 {
            let before = nodes[node].keys
            nodes[node].sweepExpired(at: timeline.now)
            for resource in before.indices where before[resource] != nil && nodes[node].key(resource) == nil {
                recordKeys(of: resource, on: node, timeline: &timeline)
            }
        }
        nodes[node].clock.jump(by: amount, at: timeline.now)
        timeline.record(.nodeClock(node, nodes[node].clock, step: amount))
        traceKeys(node, timeline: &timeline)
        timeline.trace(.node, node: node, "clock stepped by \(Format.length(amount))")
    }

    mutating func setRate(of node: Int, to rate: Int64, timeline: inout Timeline) {
        nodes[node].clock.setRate(rate, at: timeline.now)
        timeline.record(.nodeClock(node, nodes[node].clock, step: 0))
        traceKeys(node, timeline: &timeline)
        timeline.trace(.node, node: node, "clock drifting by \(Format.decimal(rate, per: 1_000)) ppm")
    }
}
