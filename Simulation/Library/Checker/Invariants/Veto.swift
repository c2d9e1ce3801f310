import RedlockCore

/// If a request's majority depends on a recovering node, it waits for every node that is responsive or still on its first dial, and any
/// refusal defeats it. A node has at least 500 ms to answer, whatever the node timeout. No fault can excuse a violation.
struct Veto: Monitor {
    /// An acquire on its way to one node.
    private struct Question {
        let connection: UInt32
        let timesOutAt: Instant
        var hasFailed = false
    }

    let readsTraffic = true
    /// By attempt and node.
    private var questions: [SIMD2<Int>: Question] = [:]
    /// By client and node, when the first dial times out, for as long as it is under way.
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
            // On a link that is slower than the timeout, a node stalls without any fault.
            return Nanoseconds(run.options.roundTrip) < timeout(of: lease.client, in: run) && link.readyAt < lease.start
                && run.answers(node, to: lease.client, at: lease.start)
        }
        let isConnected = link.connection != 0 && link.connection == question.connection
        return isConnected && !question.hasFailed
            && (link.unanswered == 0 || lease.grantedOnClock < question.timesOutAt)
    }
}
