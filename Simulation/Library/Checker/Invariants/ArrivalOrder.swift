import RedlockCore

/// Checks that, in a run without faults, waiters are served in order of arrival, even across processes.
struct ArrivalOrder: Monitor {
    /// The time at which a request was last answered, by client and resource. The next request in that client's local
    /// queue reaches the nodes only after this time.
    private var answeredAt: [SIMD2<Int>: Int64] = [:]
    /// The last time at which a holder released a lease that had already ended, by resource. After an expiry, the lock
    /// is not reserved for the first waiter in the queue.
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
        // Skip the check after an expiry, and for minimum holds, which end by expiry. Also skip semaphores: their
        // permits are granted in order, but several at a time.
        guard !followsExpiry, ![.kept, .permits, .handed].contains(run.options.use(of: winner.resource)) else { return }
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
            + run.transactionDelay
        let isEnding =
            (caller.request.deadline - run.time(of: caller.client)).count < run.arrivalBound + run.transactionDelay
            || run.isHopeless(caller)
        // Exclude requests for several resources. Such a request waits in only one queue, so requests for its other
        // resources may overtake it.
        return caller.phase == .waiting && isFirstInProcess && hasArrived && !isEnding
            && caller.request.mode != .several
            && caller.request.maximumAttempts == nil
    }
}
