import RedlockCore

/// Checks that only the holder of a lease restores a missing key. Except for a reclaim after a data loss, the holder's
/// last renewal must have succeeded, and the restored key must not outlive both the other keys of the lease and its
/// minimum hold. Otherwise a repair could revive a lock that was free in between.
struct RepairRule: Monitor {
    let readsTraffic = true
    /// For each attempt, the latest key expiry that a renewal or a reclaim has requested.
    private var keysUntil: [Int32: Instant] = [:]
    /// For each caller, the last time at which a renewal failed to reach a quorum.
    private var failedAt: [Int: Int64] = [:]

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.notExtended(let caller, isByNodes: true)): failedAt[caller] = run.now
        case .after(.executed(let command)) where command.isRepair && command.isGranted:
            findings.marks.insert(.repaired)
        case .after(.sent(.verb(.extend(let milliseconds)), let attempt, let client, _)):
            recordRenewal(of: attempt, until: run.time(of: client) + .milliseconds(milliseconds), in: run)
        case .after(.sent(.verb(.repair(let milliseconds)), let attempt, let client, let node)):
            guard let lease = run[attempt: attempt].lease.map({ run.leases[$0] }), lease.isOpen else {
                return findings.violate(.repair, message: "\(client: client) repaired a lease that it does not hold")
            }
            let mayReclaim = run.time(of: client) < run[client: client, node: node].mayReclaimUntil
            guard !mayReclaim else {
                return recordRenewal(of: attempt, until: run.time(of: client) + .milliseconds(milliseconds), in: run)
            }
            findings.expect(
                failedAt[lease.caller, default: 0] <= lease.renewedAt, .repair,
                else: "\(lease.holder) sent a repair although its last renewal had failed")
            // The rest of a minimum hold is rounded up to a millisecond.
            let holdEnd = run[attempt: attempt].began + (lease.request.minimumHold ?? .zero) + .milliseconds(1)
            findings.expect(
                run.time(of: client) + .milliseconds(milliseconds) <= max(expiry(of: attempt, in: run), holdEnd),
                .repair,
                else: "\(lease.holder) sent a repair whose key would outlive the other keys of its lease")
        default: break
        }
    }

    private mutating func recordRenewal(of attempt: Int32, until end: Instant, in run: RunState) {
        keysUntil[attempt] = max(expiry(of: attempt, in: run), end)
    }

    private func expiry(of attempt: Int32, in run: RunState) -> Instant {
        keysUntil[attempt] ?? run[attempt: attempt].began + Nanoseconds(run[attempt: attempt].ttl)
    }
}
