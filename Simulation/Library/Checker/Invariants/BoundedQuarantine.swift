import RedlockCore

/// Checks that a client warns about a node's clock or keys only with a reason, and that a process that starts after the
/// faults joins the current quarantine instead of starting a new one.
struct BoundedQuarantine: Monitor {
    /// For each node, the time at which the first client connected after the last fault.
    private var metAt: [Int: Int64] = [:]

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.faultBegan), .after(.faultEnded): metAt = [:]
        case .after(.met(let client, let node, _, let connection)) where connection != 0 && metAt[node] == nil:
            if run.isQuiet(client, node: node, since: run.now - run.options.releaseGrace) { metAt[node] = run.now }
        case .after(.suspected(let client, let node)):
            findings.expect(
                run.mayExpireEarly(node, for: client) || run.nodes[node].dataLoss != nil, .recovery,
                else: "\(client: client) warned about \(node: node), although the node's clock and keys were intact")
        case .after(.toldOfQuarantine(let client, let node, let end)):
            guard run.anyFault.active == 0, let start = metAt[node], run.clients[client].beganAt > start,
                !run.mayHaveJumped(node, for: client)
            else { return }
            // Allow the quarantine to end later by the lifetime of a primary check. A client can stay on the old
            // primary for that long, and then restarts the quarantine because it has seen more recent locks.
            findings.expect(
                end <= start + run.options.longestQuarantine + SimulationOptions.primaryCheckLifetime, .recovery,
                else:
                    "a new process of \(client: client) waits for \(node: node) until \(Format.seconds(end)), longer than one quarantine"
            )
        default: break
        }
    }
}

extension RunState {
    /// Whether the client may have seen the node's clock jump forward by more than 3 s, at any time in the run.
    func mayHaveJumped(_ node: Int, for client: Int) -> Bool {
        max(ratesDifferedAt, clients[client].stoppedUntil) >= 0 || nodes[node].clockGain(since: 0) > 3 * Format.second
    }

    /// Whether, at any time in the run, the node's clock may have run ahead of the client's clock, or a key has
    /// vanished from the node. A loss that clients can see counts only if the quarantine is off.
    func mayExpireEarly(_ node: Int, for client: Int) -> Bool {
        max(ratesDifferedAt, clients[client].stoppedUntil, nodes[node].unseenLossAt) >= 0
            || nodes[node].clockGain(since: 0) > 0 || !options.toleratesAmnesia && nodes[node].dataLoss != nil
    }
}
