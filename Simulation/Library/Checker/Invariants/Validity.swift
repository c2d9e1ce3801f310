import RedlockCore

/// Checks that a lease is valid only for as long as a quorum of nodes has promised to keep its key (see ``Promise``).
///
/// Promises are measured on the holder's own clock, and count even if the node breaks them. So no fault can excuse a
/// violation.
struct Validity: Monitor {
    func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.granted(let caller, _, _, _, _, _)), .after(.extended(let caller, _)),
            .before(.releasing(let caller)):
            guard let lease = run.lease(of: caller), lease.isOpen, lease.attempt >= 0 else { return }
            let client = run.clients[lease.client]
            let backers = client.nodes.filter { run.promises[lease.attempt, on: $0].lasts(until: lease.validUntil) }
            findings.expect(
                client.isQuorum(backers), .validity,
                else: "the lease of \(lease.holder) on \(lease.lock) outlasts the guaranteed lifetime of its key on "
                    + "\(client.nodes.count - backers.count) of \(Format.count(client.nodes.count, "node"))")
        default: break
        }
    }
}
