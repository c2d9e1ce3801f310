import RedlockCore

/// Checks that an expired lease never becomes valid again.
struct NoResurrection: Monitor {
    /// For each lease, the time at which the holder first checked it and found it invalid.
    private var foundInvalidAt: [Int: Int64] = [:]

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.foundInvalid(let id)): foundInvalidAt[id] = foundInvalidAt[id] ?? run.now
        case .before(.extended(let caller, let validUntil)):
            guard let lease = run.lease(of: caller), validUntil > run.time(of: lease.client) else { return }
            // In a run on real servers, report a violation only if the holder itself saw the lease expire, because a
            // renewal may succeed in time but be reported late.
            let isCertain = run.evidence == .everything || foundInvalidAt[lease.id, default: 0] > lease.end
            findings.expect(
                lease.ending != .expired || !isCertain, .resurrection,
                else: "the lease of \(lease.holder) expired at \(Format.seconds(lease.end)), and was renewed afterwards"
            )
        default: break
        }
    }
}
