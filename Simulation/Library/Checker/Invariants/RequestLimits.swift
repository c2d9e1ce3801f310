import RedlockCore

/// A lease ends with its maximum hold and not before, a request keeps to its number of attempts, and a renewal shortens no lease.
struct RequestLimits: Monitor {
    /// The attempts of each client since its last request.
    private var attempts: [Int: Int] = [:]

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.asked(let caller, _)): attempts[run.callers[caller].client] = 0
        // With several workers, the wire does not show whose attempt it is.
        case .after(.attempt(let client, _, _, _)) where run.options.workersPerClient == 1:
            attempts[client, default: 0] += 1
            check(attempts: attempts[client, default: 0], of: run.callers[client], findings: &findings)
        case .after(.granted(let caller, _, _, _, _, let count)), .after(.refused(let caller, let count, _, _)):
            check(attempts: count, of: run.callers[caller], findings: &findings)
        case .lease(.opened(let id, _)), .lease(.validityChanged(let id)):
            let lease = run.leases[id]
            guard let end = maximumHoldEnd(of: lease, in: run) else { return }
            findings.expect(
                lease.validUntil <= end, .limits,
                else:
                    "the lease of \(lease.holder) exceeds its maximum hold by \(Format.length((lease.validUntil - end).count))"
            )
        case .before(.extended(let caller, let validUntil)):
            guard let lease = run.lease(of: caller), lease.isOpen else { return }
            findings.expect(
                validUntil >= lease.validUntil, .limits, else: "a renewal shortened the lease of \(lease.holder)")
        case .after(.lost(let caller, byMaximumHold: true, let validUntil)):
            // A gain of the client's wall clock counts as elapsed time.
            guard let lease = run.lease(of: caller), run.clients[lease.client].faults.last < 0 else { return }
            // The attempt may have begun before it had a connection.
            let slack = Nanoseconds(run.options.nodeTimeout + run.options.connectTimeout)
            findings.expect(
                maximumHoldEnd(of: lease, in: run) ?? .distantFuture <= validUntil + slack, .limits,
                else: "\(lease.holder) lost its lease because the maximum hold time was enforced too early")
        default: break
        }
    }

    private func maximumHoldEnd(of lease: ObservedLease, in run: RunState) -> Instant? {
        lease.attempt < 0 ? nil : lease.request.maximumHold.map { run[attempt: lease.attempt].began + $0 }
    }

    private func check(attempts: Int, of caller: ObservedCaller, findings: inout Findings) {
        guard let most = caller.request.maximumAttempts else { return }
        findings.expect(
            attempts <= most, .limits,
            else: "\(client: caller.client) made \(attempts) attempts for a request that is limited to \(most)")
    }
}
