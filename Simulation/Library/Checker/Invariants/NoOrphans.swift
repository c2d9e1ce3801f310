import RedlockCore

/// An attempt that is over leaves no key on a node that its client can reach.
///
/// Only plain locks are checked. A process has one attempt at a time for such a lock, so the history shows when each one ends.
struct NoOrphans: Monitor {
    private struct Attempt {
        var endedAt: Int64?
        /// The nodes that set its key over a connection which the client had closed, so that no release could follow.
        var setLateOn = NodeSet()
    }

    let readsTraffic = true
    private var attempts: [Attempt] = []
    /// The latest attempt, by client and resource.
    private var latest: [SIMD2<Int>: Int32] = [:]
    /// When each node last answered with an error.
    private var erredAt: [Int: Int64] = [:]
    private var checks = EventQueue()

    var deadline: Int64 { checks.nextTime }

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.attempt(let client, let names, _, _)):
            endFailedAttempt(of: client, on: names[0], in: run)
            latest[[client, names[0]]] = Int32(attempts.count)
            attempts.append(Attempt())
        case .after(.refused(let index, _, _, _)):
            let caller = run.callers[index]
            // The attempt may be that of another caller of the process.
            guard !run.callers.contains(where: { $0.client == caller.client && $0.waits(for: caller.resource) }) else {
                return
            }
            endFailedAttempt(of: caller.client, on: caller.resource, in: run)
        case .after(.sent(.verb(.release), let attempt, _, let node)):
            if attempt >= 0, run.promises[attempt, on: node].isReleased { end(attempt, in: run) }
        case .after(.releasing(let caller)), .after(.released(let caller)):
            if let lease = run.lease(of: caller) { end(lease.attempt, in: run) }
        case .after(.executed(let command)):
            if command.effect == .errorReply { erredAt[command.node] = run.now }
            guard case .set = command.effect, case let index = Int(command.attempt), index >= 0 else { return }
            if attempts[index].endedAt != nil { findings.marks.insert(.lateSetAfterRelease) }
            if command.connection != run[client: command.client, node: command.node].connection {
                attempts[index].setLateOn.insert(command.node)
            }
        case .deadline: if let item = checks.popFirst() { check(item.subject, in: run, findings: &findings) }
        default: break
        }
    }

    private mutating func endFailedAttempt(of client: Int, on resource: Int, in run: RunState) {
        if let attempt = latest[[client, resource]], run[attempt: attempt].lease == nil { end(attempt, in: run) }
    }

    private mutating func end(_ attempt: Int32, in run: RunState) {
        guard attempts[Int(attempt)].endedAt == nil, run.options.use(of: run[attempt: attempt].resource) == .plain
        else { return }
        attempts[Int(attempt)].endedAt = run.now
        checks.add(.check, subject: Int(attempt), at: run.now + run.options.releaseGrace)
    }

    private mutating func check(_ number: Int32, in run: RunState, findings: inout Findings) {
        let attempt = run[attempt: number]
        let client = run.clients[attempt.client]
        // After a TTL, the keys expire without a release.
        guard let endedAt = attempts[Int(number)].endedAt, run.now < endedAt + attempt.ttl, !client.isDown,
            client.beganAt <= attempt.start
        else { return }
        let settled = client.nodes.filter {
            let link = run[client: attempt.client, node: $0]
            return client.isRunning && run.nodes[$0].isRunning && link.unanswered == 0
                && link.readyAt < run.now - run.options.releaseGrace
        }
        let orphans = settled.subtracting(attempts[Int(number)].setLateOn).filter {
            // The release may have failed, been undone by a restart, or gone to a deposed primary.
            run.hasKey(of: number, on: $0, at: run.now)
                && max(erredAt[$0, default: -1], run.nodes[$0].staleKeyAt) < attempt.start
                && run.lastFault([.nodeDeposed], on: $0, during: attempt.start...run.now) == nil
        }
        findings.expect(
            orphans.isEmpty, .orphanKey,
            else: "the attempt of \(run.name(number)) was over at \(Format.seconds(endedAt)), and its key is still on "
                + orphans.map { "\(node: $0)" }.joined(separator: ", "))
        guard settled != client.nodes else { return }
        checks.add(.check, subject: Int(number), at: run.now + max(run.options.releaseGrace, attempt.ttl / 6))
    }
}
