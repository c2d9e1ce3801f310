import RedlockCore

/// Checks that a follower never goes back to a term that was granted before one that it has shown.
///
/// Terms are compared by their fencing tokens, so ``FencingTokens`` answers for a pair whose tokens are out of order.
struct RisingTerms: Monitor {
    /// For each client, the newest announced lease that it has shown, by resource.
    private var newest: [Int: [Int: ObservedLease]] = [:]

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.clientBegan(let client, _, _)): newest[client] = nil
        case .after(.toldOfLeader(let client, let resource, .leader(let leader), let attempt)) where attempt >= 0:
            guard let token = leader.announcement?.fencingToken, let id = run[attempt: attempt].lease else { return }
            let lease = run.leases[id]
            let before = newest[client]?[resource] ?? lease
            findings.expect(
                lease.id >= before.id || token >= before.fencingToken ?? 0, .termOrder,
                else:
                    "\(client: client) showed the term of \(lease.holder), granted at \(Format.seconds(lease.grantedAt)), "
                    + "after that of \(before.holder), granted at \(Format.seconds(before.grantedAt))")
            newest[client, default: [:]][resource] = lease
        default: break
        }
    }
}
