import RedlockCore

/// Checks the *veto* rule: if a request's quorum depends on a recovering node, the request must wait for every node
/// that is responsive or still on its first dial, and a single refusal fails the attempt. Each node must be given at
/// least 500 ms to reply, whatever the node timeout. No fault can excuse a violation.
struct Veto: Monitor {
    /// An acquire command that was sent to one node.
    private struct Question {
        let connection: UInt32
        let timesOutAt: Instant
        var hasFailed = false
    }

    let readsTraffic = true
    /// The acquire commands that were sent, by attempt and node.
    private var questions: [SIMD2<Int>: Question] = [:]
    /// The deadline of each first dial that is still in progress, by client and node.
    private var firstDials: [SIMD2<Int>: Instant] = [:]

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.clientBegan(let client, _, _)):
            for node in run.nodes.indices {
                firstDials[[client, node]] = run.time(of: client) + Nanoseconds(run.options.dialTimeout(ofNode: node))
            }
        case .after(.met(let client, let node, _, _)), .after(.connectionEnded(let client, let node)):
            firstDials[[client, node]] = nil
        case .after(.sent(.verb(.acquire), let attempt, let client, let node))
        where questions[[Int(attempt), node]] == nil:
            questions[[Int(attempt), node]] = Question(
                connection: run[client: client, node: node].connection,
                timesOutAt: run.time(of: client)
                    + timeout(of: client, in: run))
        case .after(.executed(let command)) where command.isAcquire && command.effect == .errorReply:
            questions[[Int(command.attempt), command.node]]?.hasFailed = true
        case .after(.granted(let caller, _, let attempt, _, _, _)) where attempt >= 0:
            guard let lease = run.lease(of: caller), case let client = run.clients[lease.client],
                !client.isQuorum(client.nodes.filter { run.promises[attempt, on: $0].standing == .trusted })
            else { return }
            for node in client.nodes where run.promises[attempt, on: node].standing == nil {
                findings.expect(
                    !hasVeto(node, over: lease, in: run), .veto,
                    else:
                        "the grant of \(lease.lock) to \(lease.holder) needed a recovering node, although \(node: node) had refused or could still answer"
                )
            }
        default: break
        }
    }

    private func timeout(of client: Int, in run: RunState) -> Nanoseconds {
        max(Nanoseconds(run.options.nodeTimeout(of: client)), .milliseconds(500))
    }

    private func hasVeto(_ node: Int, over lease: ObservedLease, in run: RunState) -> Bool {
        if let end = firstDials[[lease.client, node]] { return lease.grantedOnClock < end }
        let link = run[client: lease.client, node: node]
        guard let question = questions[[Int(lease.attempt), node]] else {
            // No acquire was sent to this node. That is allowed if the round trip exceeds the timeout, because the
            // client then skips the node as too slow even without a fault.
            return Nanoseconds(run.options.roundTrip) < timeout(of: lease.client, in: run) && link.readyAt < lease.start
                && run.answers(node, to: lease.client, at: lease.start)
        }
        let isConnected = link.connection != 0 && link.connection == question.connection
        return isConnected && !question.hasFailed
            && (link.unanswered == 0 || lease.grantedOnClock < question.timesOutAt)
    }
}
