import RedlockCore

/// A run of a job does not begin again after its success was stored, or after its last attempt.
struct RunOnce: Monitor {
    private typealias Progress = HistoryRecord.RunProgress

    /// The record of one run on one node.
    private struct Copy {
        var stored = Progress.attempts(0)
        /// The least that the present holder can have read.
        var leastSinceGrant = Progress.attempts(0)
        /// The most that the node has lost.
        var lost = Progress.attempts(0)
    }

    private struct Run {
        /// What holders have been told is stored.
        var progress = Progress.attempts(0)
        var copies: [Int: Copy] = [:]
        var leases: [ObservedLease] = []
        /// Once a holder has begun without the record, the attempts and versions of this run count from the start again.
        var excuse: Excuse?
    }

    /// By resource, and by the number of the run.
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

    /// A success that a quorum never had is a violation even if no later holder happens to miss it.
    private mutating func succeed(
        _ number: Int64, under lease: ObservedLease, in run: RunState, findings: inout Findings
    ) {
        self[lease.resource, number].progress = .succeeded
        let job = self[lease.resource, number]
        // After a loss, a node may have a higher version than the holder knows of, and ignore its write.
        guard job.excuse == nil, job.copies.values.allSatisfy({ $0.lost == .attempts(0) }) else { return }
        let client = run.clients[lease.client]
        findings.expect(
            client.isQuorum(client.nodes.filter { job.copies[$0]?.stored == .succeeded }), .once,
            else: "\(lease.holder) was told that its success is stored, but no quorum has the record")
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
