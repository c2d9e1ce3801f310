import RedlockCore

/// Checks how a client reacts when its wall clock advances more than its monotonic boot clock. The client's virtual
/// machine may have been stopped, so the difference (the *gain*) counts as elapsed time. The client must not rely on a
/// lease that has expired once the gain is added, and must subtract the gain from the validity of an attempt in flight.
struct ClientClockGain: Monitor {
    /// For each client, the time that its wall clock has gained on its boot clock since its engine last ran.
    private var gains: [Int: Int64] = [:]
    /// For each client, the time and size of the last wall-clock gain that its engine has seen.
    private var seen: [Int: (at: Int64, gain: Int64)] = [:]
    /// The IDs of the leases that have expired by the wall clock. The engine must stop relying on them before its
    /// current turn ends.
    private var overdue: [Int] = []

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        guard run.options.watchesClocks else { return }
        switch event {
        case .after(.clientBegan(let client, _, _)): gains[client] = nil
        case .before(.clientClock(let client, let clock, let wall)):
            let old = run.clients[client]
            let oldOffset = old.wall.reading(at: run.now) - old.clock.reading(at: run.now)
            gains[client, default: 0] += wall.reading(at: run.now) - clock.reading(at: run.now) - oldOffset
        case .after(.turnBegan(let client, let last)):
            // Subtract 2 µs to allow for the resolution of the wall clock.
            let gain = (gains.removeValue(forKey: client) ?? 0) - 2_000
            let time = run.time(of: client)
            guard let last, !run.clients[client].isShuttingDown, gain > run.clients[client].drift(of: time - last).count
            else { return }
            seen[client] = (run.now, gain)
            overdue = run.leases.open.filter { $0.client == client && ($0.validUntil - time).count < gain }.map(\.id)
        case .after(.turnEnded(let client)):
            for id in exchange(&overdue, with: []) {
                findings.expect(
                    !run.leases[id].isOpen, .clockGain,
                    else: "\(client: client) still relies on a lease that has expired by its wall clock")
            }
        case .after(.granted(_, _, let number, let validUntil, _, _)) where number >= 0:
            let attempt = run[attempt: number]
            guard let (seenAt, gain) = seen[attempt.client], seenAt > attempt.start else { return }
            findings.expect(
                validUntil <= attempt.began + Nanoseconds(attempt.ttl - gain), .clockGain,
                else:
                    "the lease of \(run.name(number)) ignores that its wall clock gained \(Format.length(gain)) during the attempt"
            )
        default: break
        }
    }
}
