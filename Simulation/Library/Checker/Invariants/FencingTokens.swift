import RedlockCore

/// Checks that a lease has a higher fencing token than all leases that were granted before it was requested, so that
/// the protected resource accepts writes in the order of the grants. Unless two clients hold the lock at once, the
/// token must also be higher than those granted while the request was pending.
struct FencingTokens: Monitor {
    /// An upper bound on the number of times that a fencing counter is raised in one run.
    private static let longestChain: Int64 = 1 << 20

    /// The granted leases and their tokens, by resource name.
    private var grants: [Int: [(lease: Int, token: Int64)]] = [:]
    private var losses: [Int: [(node: Int, at: Int64, upTo: Int64)]] = [:]
    /// For each resource, the most recently requested lease whose write was accepted.
    private var lastWriters: [Int: ObservedLease] = [:]
    /// The excuse for each pair of leases whose tokens are out of order.
    private var excuses: [[Int]: Excuse] = [:]

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.counterLost(let node, let name, let counter)):
            losses[name, default: []].append((node, run.now, counter ?? .max))
        case .after(.granted(let caller, let resource, _, _, let token, _)):
            guard let lease = run.lease(of: caller), run.options.wantsToken(lease.client, for: resource) || token != nil
            else { return }
            guard let token else {
                return findings.violate(
                    .answers, message: "\(lease.holder) asked for a fencing token and was granted none")
            }
            findings.fencedGrants += 1
            findings.expect(
                token <= Limits.fencingProposal + Self.longestChain, .fencingRange,
                else: "\(lease.holder) was granted the token \(token), which is higher than any clock or counter")
            for name in lease.attempt < 0 ? [resource] : run[attempt: lease.attempt].names {
                check(token, of: lease, name: name, in: run, findings: &findings)
            }
        case .after(.writeArrived(let id, _, isAccepted: true)) where run.leases[id].fencingToken != nil:
            checkWrite(of: run.leases[id], findings: &findings)
        default: break
        }
    }

    private mutating func check(
        _ token: Int64, of lease: ObservedLease, name: Int, in run: RunState, findings: inout Findings
    ) {
        if let previous = grants[name]?.last {
            findings.countCheck(run.leases[previous.lease].grantedAt <= lease.start ? .fencingOrder : .fencingOvertaken)
        }
        for grant in grants[name, default: []] where grant.token >= token {
            let earlier = run.leases[grant.lease]
            let isOrdered = earlier.grantedAt <= lease.start || grant.token == token
            let losers = losses[name, default: []].filter {
                $0.at >= min(earlier.start, lease.start) && $0.upTo >= grant.token
            }
            let excuse =
                run.excuse(forTokenOf: lease, notAbove: earlier, lostBy: NodeSet(losers.map(\.node)))
                ?? (isOrdered ? nil : run.excuse(forOverlapOf: earlier, with: lease))
            excuses[[earlier.id, lease.id]] = excuse
            findings.violate(
                isOrdered ? .fencingOrder : .fencingOvertaken, excuse: excuse,
                message: "\(lease.holder) asked at \(Format.seconds(lease.start)) and was granted the token \(token); "
                    + "\(earlier.holder) had been granted \(grant.token) at \(Format.seconds(earlier.grantedAt))")
        }
        grants[name, default: []].append((lease.id, token))
    }

    private mutating func checkWrite(of writer: ObservedLease, findings: inout Findings) {
        let last = lastWriters[writer.resource, default: writer]
        if writer.start >= last.start { lastWriters[writer.resource] = writer }
        findings.countCheck(.outOfOrderWrite)
        guard last.start > writer.grantedAt else { return }
        findings.countStaleWrite(of: writer)
        findings.violate(
            .outOfOrderWrite, excuse: excuses[[writer.id, last.id]],
            message:
                "the resource accepted a write from \(writer.holder), granted at \(Format.seconds(writer.grantedAt)), after "
                + "a write from \(last.holder), which asked for the lock only at \(Format.seconds(last.start))")
    }
}
