import RedlockCore

/// Checks the rules for a node that may have lost locks. During the node's quarantine, its grants must not count. An
/// attempt must not exceed its time limit, or count the vote of a primary that was replaced a whole
/// quarantine ago.
///
/// Every grant is checked, whether or not another client holds the lock, and no fault can excuse a violation.
struct QuarantineRule: Monitor {
    func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        guard case .after(.granted(let caller, _, let attempt, _, _, _)) = event, attempt >= 0,
            run.options.toleratesAmnesia, let lease = run.lease(of: caller)
        else { return }
        let client = run.clients[lease.client]
        let length = lease.grantedOnClock - run[attempt: attempt].began
        if length.count >= run.options.attemptLimit(of: lease.client) {
            findings.violate(
                .quarantine,
                message:
                    "\(lease.holder) was granted a lock after an attempt of \(Format.length(length.count)), which exceeds the limit"
            )
        }

        let replaced = client.nodes.filter { node in
            run.promises[attempt, on: node].isByDeposed
                && run.visibleDeposal(of: node, for: lease.client).map {
                    $0 + client.quarantine <= lease.grantedOnClock
                } == true
        }
        let granting = client.nodes.filter { run.promises[attempt, on: $0].standing != nil }
        if !replaced.isEmpty, !client.isQuorum(granting.subtracting(replaced)) {
            findings.violate(
                .quarantine,
                message: "\(lease.holder) counted the grant of an old primary after the quarantine of its successor")
        }

        let trusted = client.nodes.filter { run.promises[attempt, on: $0].standing == .trusted }
        guard trusted != granting else { return }
        findings.expect(
            client.isQuorum(trusted), .quarantine,
            else: "\(lease.holder) was granted \(lease.lock) by \(trusted.count) trusted and "
                + "\(granting.count - trusted.count) quarantined nodes of \(client.nodes.count)")
    }
}
