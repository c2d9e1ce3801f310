import RedlockCore

/// If several clients try a free lock at once, without faults, one of them gets it.
struct OneWinner: Monitor {
    /// When a holder last left each resource, or a request that may have had a quorum for a moment.
    private var leftAt: [Int: Int64] = [:]
    /// A client that was refused each resource while it was free, unless somebody has got it since.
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
            guard run.options.use(of: caller.resource) != .kept, caller.request.maximumAttempts == nil,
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
