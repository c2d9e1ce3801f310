import RedlockCore

/// Checks that a write reaches the protected resource before the next holder is granted the lock, provided that the
/// writer checked its lease just before the write.
struct TimelyWrites: Monitor {
    /// The ID of the latest lease on each resource.
    private var latest: [Int: Int] = [:]
    /// The excuse for each lease that had a delayed write, by lease ID.
    private var delays: [Int: Excuse] = [:]

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.granted(let caller, let resource, _, _, _, _)): latest[resource] = run.callers[caller].lease
        case .after(.writeSent(let id, let plannedAt, let isHeldUp)):
            delays[id] = run.excuse(forWriteOf: run.leases[id], plannedAt: plannedAt, isHeldUp: isHeldUp) ?? delays[id]
        case .after(.writeArrived(let id, _, isAccepted: false)):
            findings.measurements.fencedWrites += 1
            findings.marks.insert(.writeFenced)
            findings.addToTrace(
                .fencedWrite, of: run.leases[id], text: "the resource refused a write with an old fencing token")
        case .after(.writeArrived(let id, let checkedAt, isAccepted: true)):
            let writer = run.leases[id]
            let last = run.leases[latest[writer.resource, default: id]]
            // If both holders have fencing tokens, only the order of their writes matters, and ``FencingTokens`` checks
            // that.
            guard writer.fencingToken == nil || last.fencingToken == nil else { return }
            findings.countCheck(.staleWrite)
            guard last.grantedAt > writer.grantedAt else { return }
            findings.countStaleWrite(of: writer)
            findings.violate(
                .staleWrite, excuse: run.excuse(forOverlapOf: writer, with: last) ?? delays[id],
                message: "a write from \(writer.holder) arrived after a later grant, to \(last.holder) at "
                    + "\(Format.seconds(last.grantedAt)); \(writer.holder) had checked its lease at \(Format.seconds(checkedAt))"
            )
        default: break
        }
    }
}

extension Findings {
    mutating func countStaleWrite(of lease: ObservedLease) {
        measurements.staleWrites += 1
        addToTrace(.staleWrite, of: lease, text: "the resource accepted a stale write")
    }
}
