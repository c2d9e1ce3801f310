import RedlockCore

/// Checks that an automatically renewed lease survives restarts and failovers if its client reconnects in time. In a
/// run whose nodes have the capacity for all requests, also checks that no request is refused and no lease is lost.
struct Retention: Monitor {
    func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        guard case .before(let record) = event else { return }
        switch record {
        case .granted where run.options.hasCapacity: findings.countCheck(.load)
        case .refused(let caller, _, _, _) where run.options.hasCapacity,
            .lost(let caller, byMaximumHold: false, _) where run.options.hasCapacity:
            findings.violate(
                .load,
                message:
                    "\(client: run.callers[caller].client) failed to get or keep a lock, although the nodes could have "
                    + "served all requests in time")
        case .extended(let caller, _):
            guard let lease = run.lease(of: caller), run.nodes.contains(where: { $0.beganAt > lease.renewedAt }) else {
                return
            }
            if isProtected(lease, in: run) { findings.countCheck(.retention) }
        case .lost(let caller, byMaximumHold: false, _):
            guard let lease = run.lease(of: caller), isProtected(lease, in: run), hadTime(lease, in: run) else {
                return
            }
            findings.violate(
                .retention,
                message: "\(lease.holder) lost its lock, although nodes only restarted and it was connected to all")
        default: break
        }
    }

    /// Whether the lease is required to survive the faults so far. The lease is exempt if a node came back with an
    /// earlier holder's key, because a holder never overwrites another client's key, and so cannot use that node.
    private func isProtected(_ lease: ObservedLease, in run: RunState) -> Bool {
        let client = run.clients[lease.client]
        let since = lease.start - run.options.ttl
        return run.options.toleratesAmnesia && lease.request.renews && lease.request.maximumHold == nil
            && !client.isShuttingDown
            && client.nodes.allSatisfy {
                run.nodes[$0].staleKeyAt < since && !run.mayExpireEarly($0, for: lease.client)
            }
            && run.faults.allSatisfy {
                $0.at > run.now || $0.end < since || [.killNode, .promote].contains($0.kind)
            }
    }

    private func hadTime(_ lease: ObservedLease, in run: RunState) -> Bool {
        let options = run.options
        // `needed` is the time for which the client must have been connected. A failed renewal is retried within a
        // tenth of the TTL, and a reclaim takes a second round trip.
        let needed = lease.end - run.now > options.ttl / 2 ? 0 : options.ttl / 10 + 4 * options.nodeTimeout
        let wasConnected = run.clients[lease.client].nodes.allSatisfy {
            run[client: lease.client, node: $0].readyAt <= run.now - needed && run.nodes[$0].isUp
        }
        // The lease must also have lasted long enough for a renewal. In some runs, the TTL is too short for that even
        // without faults.
        return wasConnected && run.now - lease.renewedAt > 4 * options.nodeTimeout + 8 * options.roundTrip
    }
}
