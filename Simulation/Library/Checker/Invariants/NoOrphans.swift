import RedlockCore

/// An attempt that is over leaves no key on a node that its client can reach. If the release has failed, or came before a late SET, the
/// client has until its next repeat of the release.
///
/// Only plain locks are checked. A process has one attempt at a time for such a lock, so the history shows when each one ends.
struct NoOrphans: Monitor {
    private struct Attempt {
        var endedAt: Int64?
        /// By node, when it last refused a command of the attempt, or set its key over a connection which the client had closed.
        var setbackAt: [Int: Int64] = [:]
    }

    let readsTraffic = true
    private var attempts: [Attempt] = []
    /// The latest attempt, by client and resource.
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

    /// The pauses between repeats double from 1 s, so the next pause is at most a second longer than all earlier ones together.
    private func mayAwaitRepeat(_ setbackAt: Int64?, endedAt: Int64, in run: RunState) -> Bool {
        guard let setbackAt else { return false }
        // The pause begins when the answer arrives, and runs on the client's clock. Faults can delay both.
        let start = max(setbackAt, endedAt, run.anyFault.last)
        let pause = start - endedAt + Format.second
        let isDisturbed = run.anyFault.active > 0 || !run.clockRatesAgree
        return isDisturbed || run.now < start + pause * 3 / 2 + 2 * run.options.releaseGrace
    }

    private mutating func check(_ number: Int32, in run: RunState, findings: inout Findings) {
        let attempt = run[attempt: number]
        let client = run.clients[attempt.client]
        // After a TTL, the keys expire without a release.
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
            // The release may have been undone by a restart, or gone to a deposed primary.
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
