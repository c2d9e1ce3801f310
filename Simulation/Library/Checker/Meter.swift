/// Collects the ``Measurements`` of requests and leases, and records the ``Mark``s that only the history shows.
struct Meter: Monitor {
    /// The arrival times of the remaining requests, if the workload has a request rate. An arrival counts as a request
    /// even if no client is able to send it.
    private var arrivals: ArraySlice<Int64> = []

    init(_ schedule: FaultSchedule) {
        guard let load = schedule.options.load, load.interval != nil else { return }
        arrivals = load.requests(in: schedule).map(\.at)[...]
    }

    var deadline: Int64 { arrivals.first ?? Clock.never }

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .deadline:
            arrivals.removeFirst()
            findings.measurements.countArrival(in: run)
        case .after(let record): findings.measurements.count(record, in: run)
        case .lease(.opened): findings.measurements.updateOutage(in: run)
        case .lease(.closed(let id)):
            let lease = run.leases[id]
            findings.measurements.leases.append(lease.grantedAt...run.now)
            if ![.released, .unconfirmed].contains(lease.ending) { findings.measurements.lostGrants.insert(id) }
            if lease.ending == .expired { findings.marks.insert(.keyExpired) }
            if lease.ending == .processEnded(HistoryRecord.crashed) { findings.marks.insert(.clientCrashedHolding) }
            findings.measurements.updateOutage(in: run)
        case .end:
            findings.measurements.leases += run.leases.open.map { $0.grantedAt...run.now }
            findings.measurements.updateOutage(in: run)
            findings.measurements.countPendingRequests(in: run)
        default: break
        }
    }
}

extension Measurements {
    fileprivate mutating func count(_ record: HistoryRecord.What, in run: RunState) {
        switch record {
        case .asked: if run.options.load?.interval == nil { requests += 1 }
        case .granted(let caller, _, _, _, _, _):
            outage.recordGrant()
            latencies.append(run.now - run.callers[caller].arrivedAt)
            if run.isOverdue(run.callers[caller]) { overdueGrants += 1 }
        case .refused(let caller, _, _, let isFailure):
            if isFailure { failedRequests += 1 } else { declinedRequests += 1 }
            // A refusal is part of an outage unless a running client holds the lock. This includes refusals caused by
            // the key of a dead holder.
            if !run.hasRunningHolder(run.callers[caller].resource) { outage.recordFailure() }
        case .lost(let caller, _, _): if let lease = run.callers[caller].lease { lostGrants.insert(lease) }
        case .clientPaused(let client, _):
            updateOutage(in: run)
            // A paused holder that resumes while its lease is valid ends the outage, just as a grant does.
            if run.clients[client].isRunning, run.leases.open.contains(where: { $0.client == client }) {
                outage.recordGrant()
            }
        case .clientBegan, .clientEnded: break
        default: return
        }
        updateOutage(in: run)
    }

    fileprivate mutating func countArrival(in run: RunState) {
        requests += 1
        let alive = run.clients.indices.filter { run.faults.inForce(.killClient, on: $0, at: run.now) == nil }
        guard alive.allSatisfy({ run.clients[$0].pauses > 0 }) else { return }
        if alive.isEmpty { failedRequests += 1 }
        updateOutage(in: run)
        outage.recordFailure()
    }

    /// A wait without a limit never passes, so such a request is overdue if the run ends in an outage.
    fileprivate mutating func countPendingRequests(in run: RunState) {
        guard run.options.load?.wait != Load.forever || !outage.isInProgress else { return }
        pendingRequests = run.callers.count { $0.phase == .waiting && !run.isOverdue($0) }
    }

    fileprivate mutating func updateOutage(in run: RunState) {
        let isWanted = run.waiterCounts.keys.contains { !run.hasRunningHolder($0) }
        outage.update(isWanted: isWanted, at: run.now)
    }
}

extension RunState {
    /// A request is overdue once its wait and the time for slow replies have passed.
    fileprivate func isOverdue(_ caller: ObservedCaller) -> Bool {
        options.load.map { now - caller.arrivedAt > $0.wait + options.patience } ?? false
    }

    fileprivate func hasRunningHolder(_ resource: Int) -> Bool {
        leases.hasOpen { $0.resource == resource && clients[$0.client].pauses == 0 }
    }
}
