import RedlockCore

/// Checks that a finished attempt leaves no key on a node that its client can reach. If the release failed, or arrived
/// before a delayed `SET`, the key may stay until the client next retries the release.
///
/// Only plain locks are checked. A process makes one attempt at a time for such a lock, so the history shows when each
/// attempt ends.
struct NoOrphans: Monitor {
    private struct Attempt {
        var endedAt: Int64?
        /// For each node, the last time at which it replied to a command of this attempt with an error, or set the key
        /// for a connection that the client had already closed. In both cases, the client may have to retry the
        /// release.
        var setbackAt: [Int: Int64] = [:]
    }

    let readsTraffic = true
    private var attempts: [Attempt] = []
    /// The number of the latest attempt, by client and resource.
    private var latest: [SIMD2<Int>: Int32] = [:]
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
            // Do not treat the latest attempt as finished while another caller in this process is waiting, because the
            // attempt may belong to that caller.
            guard !run.callers.contains(where: { $0.client == caller.client && $0.waits(for: caller.resource) }) else {
                return
            }
            endFailedAttempt(of: caller.client, on: caller.resource, in: run)
        case .after(.sent(.verb(.release), let attempt, _, let node)):
            if attempt >= 0, run.promises[attempt, on: node].isReleased { end(attempt, in: run) }
        case .after(.releasing(let caller)), .after(.released(let caller)):
            if let lease = run.lease(of: caller) { end(lease.attempt, in: run) }
        case .after(.executed(let command)):
            guard case let index = Int(command.attempt), index >= 0 else { return }
            if command.effect == .errorReply { attempts[index].setbackAt[command.node] = run.now }
            guard case .set = command.effect else { return }
            if attempts[index].endedAt != nil { findings.marks.insert(.lateSetAfterRelease) }
            if command.connection != run[client: command.client, node: command.node].connection {
                attempts[index].setbackAt[command.node] = run.now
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

    /// Whether the client may still be waiting to retry the release. The retry delay doubles from 1 s, so the next
    /// delay is at most 1 s longer than all earlier delays together.
    private func mayAwaitRepeat(_ setbackAt: Int64?, endedAt: Int64, in run: RunState) -> Bool {
        guard let setbackAt else { return false }
        // The retry delay starts when the client receives the reply, and is measured on the client's clock. Faults can
        // delay the reply and slow down the clock.
        let start = max(setbackAt, endedAt, run.anyFault.last)
        let pause = start - endedAt + Format.second
        let isDisturbed = run.anyFault.active > 0 || !run.clockRatesAgree
        return isDisturbed || run.now < start + pause * 3 / 2 + 2 * run.options.releaseGrace
    }

    private mutating func check(_ number: Int32, in run: RunState, findings: inout Findings) {
        let attempt = run[attempt: number]
        let client = run.clients[attempt.client]
        // Stop checking one TTL after the attempt ended, because by then the keys have expired even without a release.
        guard let endedAt = attempts[Int(number)].endedAt, run.now < endedAt + attempt.ttl, !client.isDown,
            client.beganAt <= attempt.start
        else { return }
        let settled = client.nodes.filter {
            guard !mayAwaitRepeat(attempts[Int(number)].setbackAt[$0], endedAt: endedAt, in: run) else { return false }
            let link = run[client: attempt.client, node: $0]
            return client.isRunning && run.nodes[$0].isRunning && link.unanswered == 0
                && link.readyAt < run.now - run.options.releaseGrace
        }
        let orphans = settled.filter {
            // Ignore the key if a restart may have undone the release, or if the release may have been sent to an old
            // primary.
            run.hasKey(of: number, on: $0, at: run.now)
                && run.nodes[$0].staleKeyAt < attempt.start
                && run.lastFault([.switchover], on: $0, during: attempt.start...run.now) == nil
        }
        findings.expect(
            orphans.isEmpty, .orphanKey,
            else: "the attempt of \(run.name(number)) ended at \(Format.seconds(endedAt)), but its key is still on "
                + orphans.map { "\(node: $0)" }.joined(separator: ", "))
        guard settled != client.nodes else { return }
        checks.add(.check, subject: Int(number), at: run.now + max(run.options.releaseGrace, attempt.ttl / 6))
    }
}
