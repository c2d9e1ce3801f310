import RedlockCore

/// A node is suspected only for a reason, and processes that start after the faults share one quarantine.
struct BoundedQuarantine: Monitor {
    /// When a client first connected to each node after the last fault.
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
            // A client that was still on a deposed primary knows of later locks, and starts the quarantine again.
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
    /// Whether the client can have seen the node's clock gain more than 3 s, at any time in the run.
    func mayHaveJumped(_ node: Int, for client: Int) -> Bool {
        max(ratesDifferedAt, clients[client].stoppedUntil) >= 0 || nodes[node].clockGain(since: 0) > 3 * Format.second
    }

    /// Whether the node's clock can have gained on the client's, or a key has vanished from it, at any time in the run.
    func mayExpireEarly(_ node: Int, for client: Int) -> Bool {
        max(ratesDifferedAt, clients[client].stoppedUntil, nodes[node].unseenLossAt) >= 0
            || nodes[node].clockGain(since: 0) > 0 || !options.toleratesAmnesia && nodes[node].dataLoss != nil
    }
}
