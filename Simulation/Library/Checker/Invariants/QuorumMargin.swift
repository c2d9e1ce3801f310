import RedlockCore

/// Checks that, while a lease is valid, no quorum of nodes could grant the lock to another client. The check fails even
/// if no other client requests the lock.
///
/// A missing key stays missing until a repair, a fault or a clock change affects its node. So it is enough to check
/// just before each such event, and at the end of the lease.
struct QuorumMargin: Monitor {
    let readsTraffic = true
    /// For each open lease, the nodes that lacked its key when they were last read. Used only in runs on real servers.
    private var seenWithoutKey: [Int: NodeSet] = [:]
    /// The clients that have made at least one attempt.
    private var contenders: [Int] = []

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        guard run.evidence == .everything else { return observeLive(event, in: run, findings: &findings) }
        switch event {
        case .after(.attempt(let client, _, _, _)) where !contenders.contains(client): contenders.append(client)
        case .lease(.opened(let id, _)), .lease(.closed(let id)): measure(run.leases[id], in: run, findings: &findings)
        case .before(.executed(let command)) where command.isRepair:
            for lease in run.leases.open where lease.attempt == command.attempt {
                measure(lease, in: run, findings: &findings)
            }
        case .before(.faultBegan), .before(.faultEnded), .before(.nodeClock), .before(.clientClock), .end:
            for lease in run.leases.open { measure(lease, in: run, findings: &findings) }
        default: break
        }
    }

    /// Checks a reading of one node's keys in a run on real servers. Only leases that were open during the whole
    /// reading are checked.
    private mutating func observeLive(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        guard case .after(.probed(let node, let since)) = event else { return }
        for lease in run.leases.open where lease.attempt >= 0 && lease.grantedAt <= since {
            let isFree =
                !run.hasKey(of: lease.attempt, on: node, at: run.now)
                && run.standing(of: node, for: lease.client, at: run.now) == .trusted
            var free = seenWithoutKey[lease.id, default: NodeSet()]
            if isFree { free.insert(node) } else { free.remove(node) }
            seenWithoutKey[lease.id] = free
            check(lease, free: free, for: lease.client, at: run.now, in: run, findings: &findings)
        }
    }

    private func measure(_ lease: ObservedLease, in run: RunState, findings: inout Findings) {
        let moment = min(run.now, lease.end - 1)
        guard moment >= lease.grantedAt, lease.attempt >= 0 else { return }
        // Clients differ only in their quarantines, so the other clients need separate checks only if a node has lost
        // data.
        let others = run.nodes.contains { $0.dataLoss != nil } ? contenders.filter { $0 != lease.client } : []
        for competitor in others.isEmpty ? [lease.client] : others {
            let free = run.freeNodes(despite: lease, for: competitor, at: moment)
            check(lease, free: free, for: competitor, at: moment, in: run, findings: &findings)
        }
    }

    private func check(
        _ lease: ObservedLease, free: NodeSet, for competitor: Int, at moment: Int64, in run: RunState,
        findings: inout Findings
    ) {
        findings.countCheck(.quorumMargin)
        let margin = run.clients[lease.client].margin(without: free)
        findings.leastMargin = min(findings.leastMargin ?? margin, margin)
        if margin == 1 { findings.marks.insert(.keyOutlivedByLease) }
        guard margin <= 0 else { return }
        findings.violate(
            .quorumMargin, excuse: run.excuse(forMarginOf: lease, without: free, for: competitor, at: moment),
            message: "\(lease.holder) had been relying on \(lease.lock) while \(free.count) of "
                + "\(Format.count(run.clients[lease.client].nodes.count, "node")) lacked its key, so a second holder was possible"
        )
    }
}
