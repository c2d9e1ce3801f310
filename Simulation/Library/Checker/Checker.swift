import RedlockCore

/// Checks the history of a run for violated guarantees. The checker has no access to the run itself, or to the state of
/// the library.
///
/// Each record of the history updates a ``RunState``. Each invariant is a ``Monitor`` with private state, in the folder
/// Invariants. A violation is a bug unless a rule in Assumptions.swift finds an ``Excuse`` for it.
package struct Checker: Sendable {
    /// The level of detail in the history of a run.
    package enum Evidence: Sendable {
        /// A simulated run: the history has every command that each node executed, with its time.
        case everything
        /// A run on real servers: the history has only the clients' reports, the owner IDs seen on the network, and
        /// periodic readings of the nodes' keys.
        case probes

        /// The maximum delay between an event and its entry in the history, in nanoseconds.
        var delay: Int64 { self == .probes ? 100 * Format.millisecond : 0 }
    }

    package private(set) var findings: Findings
    private var run: RunState
    private var monitors: [any Monitor]
    private let trafficReaders: [Int]
    /// The deadline of each monitor. `deadline` caches a lower bound on all of them.
    private var deadlines: [Int64]
    private var deadline: Int64 = 0

    package init(_ schedule: FaultSchedule, evidence: Evidence = .everything, tracing: Bool = false) {
        run = RunState(schedule, evidence: evidence)
        // Skip the progress checks under a user-defined workload, whose network or load may be too slow for any lock.
        // The deadlines of requests are still checked.
        let judgesProgress = schedule.options.load == nil
        findings = Findings(judgesProgress: judgesProgress, lock: schedule.options.lock, tracing: tracing)
        var all: [any Monitor] = [
            MutualExclusion(), QuorumMargin(), FencingTokens(), TimelyWrites(), NoResurrection(), UniqueOwnerIDs(),
            ReportedFailures(), Meter(schedule),
        ]
        if evidence == .everything {
            all += [
                Validity(), QuarantineRule(), Ownership(), RepairRule(), Answers(), RequestLimits(),
                ReportedTimes(), Deadlines(),
                LossNotice(), ClientClockGain(), RunOnce(), MinimumHolds(), TrueRefusals(),
            ]
        }
        if evidence == .everything, schedule.options.hasFollowers {
            all += [TrueLeaders(isCalm: schedule.isCalm), RisingTerms()]
        }
        if evidence == .everything, judgesProgress {
            all += [
                Liveness(schedule.options), NoOrphans(), NoPolling(), Retention(), BoundedQuarantine(),
                NoStarvation(),
            ]
            if schedule.isCalm { all.append(ArrivalOrder()) }
            if schedule.isCalm, schedule.options.stores.isEmpty { all += [NoIdleLock(), OneWinner()] }
        }
        // For a lock implementation other than this library, check only the behaviour of the holders.
        if schedule.options.lock != .library { all = [MutualExclusion(), TimelyWrites(), Meter(schedule)] }
        if tracing { all.append(LeaseTracer()) }
        monitors = all
        deadlines = all.map(\.deadline)
        trafficReaders = all.indices.filter { all[$0].readsTraffic }
    }

    /// Processes the next record of the history. Records must be passed in chronological order.
    package mutating func take(_ record: HistoryRecord) {
        advance(to: record.at)
        notify(.before(record.what), isTraffic: record.what.isTraffic)
        run.apply(record.what)
        announceLeaseChanges()
        notify(.after(record.what), isTraffic: record.what.isTraffic)
    }

    package mutating func finish(at end: Int64) {
        advance(to: end)
        notify(.end)
    }

    /// Removes and returns the trace records that were added since the last call.
    package mutating func takeTrace() -> [TraceRecord] { findings.takeTrace() }

    private mutating func advance(to time: Int64) {
        while case let next = min(deadline, run.leases.nextExpiry), next <= time {
            run.advance(to: next)
            announceLeaseChanges()
            for index in monitors.indices where deadlines[index] <= run.now {
                notify(.deadline, monitor: index)
            }
            deadline = deadlines.reduce(Clock.never, min)
        }
        run.advance(to: time)
    }

    private mutating func announceLeaseChanges() {
        while let change = run.nextLeaseChange() { notify(.lease(change)) }
    }

    private mutating func notify(_ event: MonitorEvent, isTraffic: Bool = false) {
        if isTraffic {
            for index in trafficReaders { notify(event, monitor: index) }
        } else {
            for index in monitors.indices { notify(event, monitor: index) }
        }
    }

    private mutating func notify(_ event: MonitorEvent, monitor index: Int) {
        findings.now = run.now
        deadlines[index] = monitors[index].step(event, in: run, findings: &findings)
        deadline = min(deadline, deadlines[index])
    }
}

extension Monitor {
    /// Passes the event to the monitor, and returns the monitor's new deadline. One call does both, because reading
    /// `deadline` through an `any Monitor` would copy the monitor.
    fileprivate mutating func step(_ event: MonitorEvent, in run: RunState, findings: inout Findings) -> Int64 {
        observe(event, in: run, findings: &findings)
        return deadline
    }
}
