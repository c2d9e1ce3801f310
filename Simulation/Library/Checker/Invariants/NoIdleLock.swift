import RedlockCore

/// Checks that, in a run without faults, a lock does not stay free while a waiter could acquire it.
struct NoIdleLock: Monitor {
    /// For each resource, the time since which the longest-waiting caller could have acquired it.
    private var idleSince: [Int: Int64] = [:]
    /// For each resource, the time of the last grant or release.
    private var holdersChangedAt: [Int: Int64] = [:]

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.asked(let caller, _)): update(after: run.callers[caller], in: run, findings: &findings)
        case .after(.granted(let caller, _, _, _, _, _)), .after(.released(let caller)):
            holdersChangedAt[run.callers[caller].resource] = run.now
            update(after: run.callers[caller], in: run, findings: &findings)
        case .after(.refused(let caller, _, let wasOutvoted, _)):
            update(after: run.callers[caller], in: run, findings: &findings)
            if wasOutvoted { checkReservation(against: run.callers[caller], in: run, findings: &findings) }
        default: break
        }
    }

    private mutating func update(after caller: ObservedCaller, in run: RunState, findings: inout Findings) {
        let since = idleSince.removeValue(forKey: caller.resource)
        if let since {
            findings.expect(
                run.now - since <= run.handOverBound, .idle,
                else: "\(caller.request.lock) was free for the caller that had waited longest, but nobody got it for "
                    + Format.length(run.now - since))
        }
        guard isIdle(caller.resource, in: run) else { return }
        idleSince[caller.resource] = caller.phase == .held ? run.now : since ?? run.now
    }

    private func isIdle(_ resource: Int, in run: RunState) -> Bool {
        // Skip resources with a minimum hold, which stay locked although they have no holder.
        guard ![.kept, .handed].contains(run.options.use(of: resource)),
            let first = run.callers.filter({ $0.waits(for: resource) }).min(by: { $0.ticket < $1.ticket }),
            !run.isHopeless(first)
        else { return false }
        let competitors = run.competitors(of: first)
        // The longest-waiting caller may be queued behind a caller with a different mode or different resources, who
        // still has to wait.
        let mayBeBlocked = competitors.contains {
            $0.phase == .waiting && (first.request.mode == .several || !run.isClearlyAhead(first, of: $0))
                && ($0.request.mode != first.request.mode || $0.request.names != first.request.names)
        }
        return !mayBeBlocked && competitors.count(where: \.hasKeys) < run.options.capacity(of: resource)
    }

    /// Checks that `loser` was not refused only because a waiting request for several resources had reserved a free
    /// resource.
    private func checkReservation(against loser: ObservedCaller, in run: RunState, findings: inout Findings) {
        guard run.options.use(of: loser.resource) == .several, loser.request.maximumAttempts == nil else { return }
        // If no request has arrived since `settledBy`, each waiter has had time to move to the queue of a resource that
        // is held.
        let settledBy =
            loser.askedAt - 2 * run.options.fallbackDelay - run.handOverBound
        let others = run.callers.filter { $0.ticket > 0 && $0.ticket != loser.ticket && $0.resource == loser.resource }
        let competitors = run.competitors(of: loser)
        guard competitors.count == 1, let waiter = competitors.first, waiter.phase == .waiting,
            holdersChangedAt[loser.resource, default: 0] < waiter.askedAt,
            others.allSatisfy({ $0.askedAt < settledBy && ($0.phase != .idle || $0.lease != nil) }),
            run.competitors(of: waiter).contains(where: { $0.phase == .held && !$0.isLost })
        else { return }
        findings.violate(
            .idle,
            message:
                "\(client: loser.client) was refused a free name that \(client: waiter.client) had kept reserved for "
                + Format.length(run.now - waiter.askedAt))
    }
}
