import RedlockCore

/// Checks that a holder stops relying on its lease once it can detect that no quorum has its key: after nodes have
/// reported the key as missing, or one second after their clocks were set forward.
///
/// A missing key counts as detectable only if the holder, the node and the link between them were healthy during that
/// time. A minor network fault only gives the holder more time to notice a large clock jump. Quarantined nodes are
/// ignored, because the holder may reclaim the key there. After a clock jump, only a renewal shows that a key is gone,
/// so the holder must also be able to send one.
struct LossNotice: Monitor {
    private static let timeForSlightFaults = 2 * Format.second

    let readsTraffic = true
    private var checks = EventQueue()
    /// The time at which a node reported a lease's key as missing, by lease ID and node.
    private var reportedMissing: [Int: [Int: Int64]] = [:]

    var deadline: Int64 { checks.nextTime }

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        guard run.options.watchesClocks else { return }
        switch event {
        case .after(.nodeClock(_, _, let step)) where step > 0:
            for lease in run.leases.open {
                checks.add(.check, subject: lease.id, at: run.now + clockBound(run.options))
                checks.add(.check, subject: lease.id, at: run.now + clockBound(run.options) + Self.timeForSlightFaults)
            }
        case .after(.executed(let command)) where command.ttl != nil && command.attempt >= 0:
            guard let id = run[attempt: command.attempt].lease else { return }
            if command.isGranted { reportedMissing[id]?[command.node] = nil }
            // The holder does not see the answer to another process that extends its ticket.
            guard command.effect == .missing, command.client == run.leases[id].client else { return }
            reportedMissing[id, default: [:]][command.node] = run.now
            checks.add(.check, subject: id, at: run.now + run.options.releaseGrace)
        case .deadline:
            if let item = checks.popFirst() { check(run.leases[Int(item.subject)], in: run, findings: &findings) }
        default: break
        }
    }

    /// Returns the time within which a holder must notice a clock jump. A holder reads the nodes' clocks once a second.
    private func clockBound(_ options: SimulationOptions) -> Int64 { 1_100 * Format.millisecond + options.releaseGrace }

    private func check(_ lease: ObservedLease, in run: RunState, findings: inout Findings) {
        let client = run.clients[lease.client]
        guard lease.isOpen, client.isRunning, !client.isShuttingDown else { return findings.countCheck(.lossNotice) }
        let gone = client.nodes.filter { isKnownToLackKey($0, of: lease, in: run) }
        findings.expect(
            client.margin(without: gone) > 0, .lossNotice,
            else:
                "\(lease.holder) still relies on \(lease.lock), although it could have detected that \(gone.count) of "
                + "\(client.nodes.count) nodes lack its key")
    }

    private func isKnownToLackKey(_ node: Int, of lease: ObservedLease, in run: RunState) -> Bool {
        guard run.promises[lease.attempt, on: node].madeAt < Clock.never else { return true }
        let link = run[client: lease.client, node: node]
        guard !run.hasKey(of: lease.attempt, on: node, at: run.now), link.unanswered == 0
        else { return false }
        func isHealthy(since time: Int64, despiteSlightFaults: Bool = false) -> Bool {
            guard link.readyAt <= time, link.quarantinedUntil < run.clients[lease.client].time(at: time) else {
                return false
            }
            guard despiteSlightFaults else { return run.isQuiet(lease.client, node: node, since: time) }
            return run.faults.allSatisfy {
                $0.isSlight || !$0.affects(lease.client, on: node, during: time + 1...run.now)
            }
        }
        if let answeredAt = reportedMissing[lease.id]?[node], isHealthy(since: answeredAt) { return true }
        guard !mayHoldRenewalsBack(lease.client, in: run) else { return false }
        // Ignore a node whose clock was ever set back: two jumps that cancel out may both fall between two of the
        // holder's readings.
        let steps = run.nodes[node].clockSteps
        guard let step = steps.last, steps.allSatisfy({ $0.amount > 0 }), step.at > lease.renewedAt else {
            return false
        }
        let since = run.now - clockBound(run.options)
        guard run.promises[lease.attempt, on: node].loss == nil, run.nodes[node].beganAt <= lease.start else {
            return false
        }
        if step.at <= since, isHealthy(since: since) { return true }
        let earlier = since - Self.timeForSlightFaults
        return step.amount > Format.second && step.at <= earlier && isHealthy(since: earlier, despiteSlightFaults: true)
    }

    /// Whether the client has a quorum of connections only with nodes that owe it replies. Its renewals may then wait
    /// in the backlog until those nodes catch up.
    private func mayHoldRenewalsBack(_ index: Int, in run: RunState) -> Bool {
        let client = run.clients[index]
        func isQuorum(_ nodes: NodeSet) -> Bool { client.margin(without: nodes) <= 0 }
        let connected = client.nodes.filter { run[client: index, node: $0].readyAt <= run.now }
        return isQuorum(connected) && !isQuorum(connected.filter { run[client: index, node: $0].unanswered == 0 })
    }
}
