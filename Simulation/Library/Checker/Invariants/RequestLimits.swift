import RedlockCore

/// Checks that the maximum hold time ends a lease neither late nor early, that a request does not exceed its maximum
/// number of attempts, and that a renewal never shortens a lease.
struct RequestLimits: Monitor {
    /// The number of attempts that each client has made since its last request.
    private var attempts: [Int: Int] = [:]

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.asked(let caller, _)): attempts[run.callers[caller].client] = 0
        // Count attempts only if the client has one worker. Otherwise the messages do not show which worker made an
        // attempt.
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
            // Skip clients that had a fault: a forward jump of the wall clock counts as elapsed time, and can end the
            // lease early.
            guard let lease = run.lease(of: caller), run.clients[lease.client].faults.last < 0 else { return }
            // Allow the lease to end slightly early, because the attempt may have started before the client was
            // connected.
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
