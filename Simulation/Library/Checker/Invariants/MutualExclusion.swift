import RedlockCore

/// Checks that no other client holds a conflicting lease while a lease is valid, and that a semaphore has no more
/// holders than permits.
struct MutualExclusion: Monitor {
    private typealias Overlap = (leases: [Int], resource: Int, since: Int64)

    /// The current overlaps of conflicting leases. An overlap ends as soon as one of its leases ends.
    private var overlaps: [Overlap] = []

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .lease(.opened(let id, let since)) where run.leases[id].end > run.now:
            let lease = run.leases[id]
            // A lease that becomes valid again also overlaps the leases that were granted and ended while it was
            // invalid.
            let passed = run.leases.all[id...].filter { $0.grantedAt > since && !$0.isOpen }
            let others = (run.leases.open(on: lease.resource) + passed).filter {
                $0.id != id && $0.request.conflicts(with: lease.request)
            }
            if run.options.use(of: lease.resource) == .permits {
                checkPermits(lease, beside: others, in: run, findings: &findings)
            } else {
                checkLock(lease, beside: others, in: run, findings: &findings)
            }
        case .lease(.closed(let id)):
            measure(overlaps.filter { $0.leases.contains(id) }, until: run.now, findings: &findings)
            overlaps.removeAll { $0.leases.contains(id) }
        case .end: measure(overlaps, until: run.now, findings: &findings)
        default: break
        }
    }

    private func measure(_ ended: [Overlap], until end: Int64, findings: inout Findings) {
        findings.measurements.overlaps += ended.map { $0.since...end }
        findings.measurements.overlapResources += ended.map(\.resource)
    }

    private mutating func checkLock(
        _ lease: ObservedLease, beside others: [ObservedLease], in run: RunState, findings: inout Findings
    ) {
        findings.countCheck(.overlap)
        for other in others {
            overlaps.append(([other.id, lease.id], lease.resource, run.now))
            let end = other.end < Clock.never ? Format.seconds(other.end) : "its clock resumes"
            findings.violate(
                .overlap, excuse: run.excuse(forOverlapOf: other, with: lease),
                message:
                    "\(lease.holder) was granted \(lease.lock) while the lease of \(other.holder) was valid until \(end)"
            )
        }
    }

    /// Checks that a semaphore has no more holders than permits. Each extra holder needs a separate excuse.
    private mutating func checkPermits(
        _ lease: ObservedLease, beside others: [ObservedLease], in run: RunState, findings: inout Findings
    ) {
        findings.countCheck(.permits)
        let holders = others + [lease]
        let excess = holders.count - run.options.permits
        guard excess > 0 else { return }
        overlaps.append((holders.map(\.id), lease.resource, run.now))
        let excuses = holders.indices.compactMap { index in
            holders[..<index].compactMap { run.excuse(forOverlapOf: $0, with: holders[index]) }.first
        }
        findings.violate(
            .permits, excuse: excuses.count >= excess ? excuses.last : nil,
            message: "\(lease.holder) became holder \(holders.count) of \(lease.lock), which has "
                + Format.count(run.options.permits, "permit"))
    }
}
