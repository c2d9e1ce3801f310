import RedlockCore

/// Checks that, in a run without faults, one client acquires a free lock if several clients try at the same time.
struct OneWinner: Monitor {
    /// For each resource, the last time at which it became free: by a release, or by the end of a failed request that
    /// may briefly have had a quorum.
    private var leftAt: [Int: Int64] = [:]
    /// For each resource, a client that was refused while the resource was free. The next grant removes the entry.
    private var losers: [Int: Int] = [:]

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.granted(let index, let resource, _, _, _, _)):
            let winner = run.callers[index]
            let hadRace = run.competitors(of: winner).contains {
                abs($0.askedAt - winner.askedAt) < run.options.roundTrip
            }
            if hadRace { findings.countCheck(.winner) }
            losers[resource] = nil
        case .after(.released(let caller)), .after(.refused(let caller, _, wasOutvoted: false, _)):
            leave(run.callers[caller].resource, at: run.now)
        case .after(.refused(let index, _, wasOutvoted: true, _)):
            let caller = run.callers[index]
            let others = run.callers.filter { $0.resource == caller.resource && $0.phase != .idle }
            guard ![.kept, .handed].contains(run.options.use(of: caller.resource)),
                caller.request.maximumAttempts == nil,
                !others.contains(where: \.hasKeys)
            else { return leave(caller.resource, at: run.now) }
            if leftAt[caller.resource, default: -Clock.never] + run.arrivalBound < caller.askedAt {
                losers[caller.resource] = caller.client
            }
            guard let loser = losers[caller.resource] else { return }
            findings.expect(
                !others.isEmpty, .winner,
                else: "\(client: loser) was refused \(caller.request.lock), which was free, and nobody else got it")
        default: break
        }
    }

    private mutating func leave(_ resource: Int, at time: Int64) {
        leftAt[resource] = time
        losers[resource] = nil
    }
}
