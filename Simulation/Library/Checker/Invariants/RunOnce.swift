import RedlockCore

/// Checks that a run of a job does not start again after its success was stored, or after its last allowed attempt.
struct RunOnce: Monitor {
    private typealias Progress = HistoryRecord.RunProgress

    /// One node's copy of the record of a job run.
    private struct Copy {
        var stored = Progress.attempts(0)
        /// The lowest progress stored since the last grant. The current holder cannot have read less from this node.
        var leastSinceGrant = Progress.attempts(0)
        /// The highest progress that the node had stored and then lost.
        var lost = Progress.attempts(0)
    }

    private struct Run {
        /// The progress that was reported to holders as stored: the number of attempts, or a success.
        var progress = Progress.attempts(0)
        var copies: [Int: Copy] = [:]
        var leases: [ObservedLease] = []
        /// The excuse for a holder that started the run without seeing its record. The excuse also covers later
        /// repeats, because the run's attempt count and record versions have then been reset.
        var excuse: Excuse?
    }

    /// The state of each job run, by resource and run number.
    private var runs: [Int: [Int64: Run]] = [:]

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.runRecord(let node, let resource, let number, let progress, let isLoss)):
            var copy = self[resource, number].copies[node, default: Copy()]
            if isLoss, progress < copy.stored { copy.lost = max(copy.lost, copy.stored) }
            copy.stored = progress
            copy.leastSinceGrant = min(copy.leastSinceGrant, progress)
            self[resource, number].copies[node] = copy
        case .after(.granted(_, let resource, _, _, _, _)):
            for (number, job) in runs[resource, default: [:]] {
                self[resource, number].copies = job.copies.mapValues {
                    Copy(stored: $0.stored, leastSinceGrant: $0.stored, lost: $0.lost)
                }
            }
        case .after(.work(let caller, .storedSuccess(let number))):
            if let lease = run.lease(of: caller) { succeed(number, under: lease, in: run, findings: &findings) }
        case .after(.work(let caller, .beganRun(let number))):
            if let lease = run.lease(of: caller) { begin(number, under: lease, in: run, findings: &findings) }
        default: break
        }
    }

    private subscript(resource: Int, number: Int64) -> Run {
        get { runs[resource]?[number] ?? Run() }
        set { runs[resource, default: [:]][number] = newValue }
    }

    /// Checks that a quorum of nodes has stored the success that was reported to the holder. The check fails even if no
    /// later holder repeats the run.
    private mutating func succeed(
        _ number: Int64, under lease: ObservedLease, in run: RunState, findings: inout Findings
    ) {
        self[lease.resource, number].progress = .succeeded
        let job = self[lease.resource, number]
        // Skip the check after a data loss: a node may then have a higher version than the holder has seen, and ignore
        // the holder's write.
        guard job.excuse == nil, job.copies.values.allSatisfy({ $0.lost == .attempts(0) }) else { return }
        let client = run.clients[lease.client]
        findings.expect(
            client.isQuorum(client.nodes.filter { job.copies[$0]?.stored == .succeeded }), .once,
            else: "\(lease.holder) was told that its success is stored, but no quorum has the record")
    }

    /// Checks that no run begins on a machine whose clock is hours away from that of every node.
    private func checkClock(of lease: ObservedLease, in run: RunState, findings: inout Findings) {
        guard run.anyFault.isQuiet(since: lease.start - run.options.livenessBound) else { return }
        let wall = run.clients[lease.client].wall.reading(at: run.now)
        findings.expect(
            run.nodes.contains { abs($0.clock.reading(at: run.now) - wall) < 3_700 * Format.second }, .once,
            else: "\(lease.holder) began a run although its clock is more than an hour wrong")
    }

    private mutating func begin(_ number: Int64, under lease: ObservedLease, in run: RunState, findings: inout Findings)
    {
        var job = self[lease.resource, number]
        defer { self[lease.resource, number] = job }
        let nodes = run.clients[lease.client].nodes
        let lacking = nodes.filter { job.copies[$0, default: Copy()].leastSinceGrant < job.progress }
        let losers = nodes.filter { job.copies[$0, default: Copy()].lost >= job.progress }
        job.excuse =
            job.excuse ?? run.excuse(for: lease, missing: "the record of the run", on: lacking, lostBy: losers)
            ?? job.leases.compactMap { run.excuse(forOverlapOf: $0, with: lease) }.first
        job.leases.append(lease)
        findings.countCheck(.once)
        checkClock(of: lease, in: run, findings: &findings)
        if case .attempts(let count) = job.progress, count < SimulationOptions.jobAttempts {
            job.progress = .attempts(count + 1)
            return
        }
        let past = job.progress == .succeeded ? "had succeeded" : "had used up its attempts"
        findings.violate(
            .once, excuse: job.excuse,
            message: "\(lease.holder) began a run of job \(Format.letter(lease.resource)) that \(past)")
    }
}
