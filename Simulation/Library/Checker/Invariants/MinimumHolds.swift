import RedlockCore

/// Checks that no client acquires a lock until the previous holder's minimum hold has ended, even if that holder has
/// died, and that a release leaves no minimum hold if the work never started.
struct MinimumHolds: Monitor {
    let readsTraffic = true
    /// The attempts whose holders have started their work.
    private var worked: Set<Int32> = []
    /// For each attempt, the nodes on which a renewal or the release kept the key for a minimum hold.
    private var keptOn: [Int32: NodeSet] = [:]
    /// The last minimum hold of each resource.
    private var holds: [Int: (attempt: Int32, until: Int64)] = [:]

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.work(let caller, .began)):
            guard let lease = run.lease(of: caller) else { return }
            checkMinority(before: lease, in: run, findings: &findings)
            worked.insert(lease.attempt)
        case .after(.executed(let command)) where command.effect == .left:
            keptOn[command.attempt, default: NodeSet()].insert(command.node)
            findings.expect(
                worked.contains(command.attempt), .minimumHold,
                else: "\(run.name(command.attempt)) left a minimum hold, although its work never began")
        case .after(.executed(let command)) where command.isGranted && command.ttl != nil && !command.isAcquire:
            keptOn[command.attempt, default: NodeSet()].insert(command.node)
        case .after(.extended(let caller, _)), .after(.released(let caller)):
            // Enforce the minimum hold only if there was no fault, because otherwise the release may not have reached a
            // quorum.
            guard let lease = run.lease(of: caller), let minimum = lease.request.minimumHold,
                lease.ending == nil || lease.ending == .released,
                worked.contains(lease.attempt), run.anyFault.isQuiet(since: lease.start)
            else { return }
            // Allow the minimum hold to end slightly early, because clocks drift and Redis rounds to whole
            // milliseconds.
            let slack = run.clients[lease.client].drift(of: minimum).count + 3 * Format.millisecond
            holds[lease.resource] = (lease.attempt, lease.start + minimum.count - slack)
        case .after(.granted(let caller, let resource, _, _, _, _)):
            guard let hold = holds[resource], run.now < hold.until, let lease = run.lease(of: caller) else { return }
            let nodes = run.clients[lease.client].nodes
            let keepers = keptOn[hold.attempt, default: NodeSet()]
            let losers = keepers.filter { run.promises[hold.attempt, on: $0].loss != nil }
            findings.violate(
                .minimumHold,
                excuse: run.excuse(
                    for: lease, missing: "the minimum hold", on: nodes.subtracting(keepers).union(losers),
                    lostBy: losers),
                message: "\(lease.holder) was granted \(lease.lock), which \(run.name(hold.attempt)) was to keep until "
                    + Format.seconds(hold.until))
        default: break
        }
    }

    /// Checks that work with a long hold does not begin while a node that the holder can reach has an earlier one.
    private func checkMinority(before lease: ObservedLease, in run: RunState, findings: inout Findings) {
        let length = lease.request.minimumHold ?? .zero
        guard length.count > run[attempt: lease.attempt].ttl, !run.options.scripted else { return }
        // With a long TTL, the guarantees let such a hold end one TTL early.
        let ttl = run[attempt: lease.attempt].ttl
        let margin = ttl > Settings.defaultTTL.count ? ttl + 5 * Format.second : 0
        for node in run.clients[lease.client].nodes {
            let since = lease.start - run.options.reconnectBound
            guard run.nodes[node].isRunning, run.isQuiet(lease.client, node: node, since: since),
                run[client: lease.client, node: node].readyAt < lease.start,
                let key = run.nodes[node].liveKeys(lease.resource, at: run.now).first, worked.contains(key.attempt),
                let earlier = run[attempt: key.attempt].lease.map({ run.leases[$0] }),
                run.now + margin < earlier.start + (earlier.request.minimumHold?.count ?? 0)
            else { continue }
            findings.violate(
                .minimumHold,
                message: "\(lease.holder) began its work while \(node: node) had the minimum hold of \(earlier.holder)")
        }
    }
}
