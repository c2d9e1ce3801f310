import RedlockCore

/// Without faults, waiters are served in order of arrival, across processes.
struct ArrivalOrder: Monitor {
    /// By client and resource, when a request was last answered. The next request of that process reaches the nodes only then.
    private var answeredAt: [SIMD2<Int>: Int64] = [:]
    /// When a lease of each resource was last given up after its end. An expired key is not reserved for the head of the queue.
    private var expiredAt: [Int: Int64] = [:]

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.releasing(let caller)) where run.lease(of: caller)?.ending != .released:
            expiredAt[run.callers[caller].resource] = run.now
        case .after(.granted(let index, _, _, _, _, _)), .after(.refused(let index, _, _, _)):
            let caller = run.callers[index]
            if caller.phase == .held { check(caller, in: run, findings: &findings) }
            answeredAt[[caller.client, caller.resource]] = run.now
        default: break
        }
    }

    private func check(_ winner: ObservedCaller, in run: RunState, findings: inout Findings) {
        let competitors = run.competitors(of: winner)
        let followsExpiry =
            run.now - expiredAt[winner.resource, default: -Clock.never] <= run.handOverBound
            || competitors.contains { $0.phase == .held }
        // A minimum hold ends by expiry. Permits go out in order, but several at a time.
        guard !followsExpiry, ![.kept, .permits].contains(run.options.use(of: winner.resource)) else { return }
        for other in competitors where other.client != winner.client && isInQueues(other, in: run) {
            findings.expect(
                !run.isClearlyAhead(other, of: winner), .overtaking,
                else:
                    "\(client: winner.client) was granted \(winner.request.lock), although \(client: other.client) had asked "
                    + "\(Format.length(winner.askedAt - other.askedAt)) earlier")
        }
    }

    private func isInQueues(_ caller: ObservedCaller, in run: RunState) -> Bool {
        let isFirstInProcess = !run.callers.contains {
            $0.client == caller.client && $0.resource == caller.resource && $0.phase != .idle
                && $0.ticket < caller.ticket
        }
        let hasArrived =
            run.now - max(caller.askedAt, answeredAt[[caller.client, caller.resource], default: 0]) > run.arrivalBound
        let isEnding =
            (caller.request.deadline - run.time(of: caller.client)).count < run.arrivalBound || run.isHopeless(caller)
        // A request for several names waits in one queue only, so requests for its other names pass it.
        return caller.phase == .waiting && isFirstInProcess && hasArrived && !isEnding
            && caller.request.mode != .several
            && caller.request.maximumAttempts == nil
    }
}
