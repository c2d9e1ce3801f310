import RedlockCore

/// A caller who is told that another client holds the lock had a conflicting holder or waiter at some time during the call.
///
/// A holder is whoever has a key on a node, even if its attempt fails later. A waiter is a request with a wait, and counts for a few round
/// trips longer, until its entries are gone from the queues. Around a fault that can take any time, so refusals are not judged there.
struct TrueRefusals: Monitor {
    /// The keys that have been replaced or deleted, and the waits that have ended, in the order of time.
    private var pastKeys: [(attempt: Int32, name: Int, until: Int64)] = []
    private var pastWaits: [(request: HistoryRecord.Request, until: Int64)] = []

    var readsTraffic: Bool { true }

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .before(.keys(let node, let name, let keys, _)):
            for key in run.nodes[node].keys[name] where !keys.contains(where: { $0.attempt == key.attempt }) {
                pastKeys.append((key.attempt, name, run.now))
            }
        case .before(.refused(let caller, _, wasOutvoted: true, isFailure: false)):
            check(run.callers[caller], in: run, findings: &findings)
            endWait(of: run.callers[caller], at: run.now)
        case .before(.refused(let caller, _, _, _)), .before(.granted(let caller, _, _, _, _, _)):
            endWait(of: run.callers[caller], at: run.now)
        default: break
        }
    }

    private mutating func endWait(of caller: ObservedCaller, at time: Int64) {
        if caller.hasWait { pastWaits.append((caller.request, time)) }
    }

    private func check(_ caller: ObservedCaller, in run: RunState, findings: inout Findings) {
        let options = run.options
        let since = caller.askedAt - run.arrivalBound
        // The queue entry of a waiter that was killed or cut off outlives it.
        let entryLifetime = 2 * options.fallbackDelay + Limits.entryMargin.count
        guard options.lyingQueues == 0, run.anyFault.isQuiet(since: since - entryLifetime - options.livenessBound)
        else { return }
        // A limit on attempts, which only the simulator sets, cuts the search for a free permit short.
        guard options.maximumAttempts == 0 || options.use(of: caller.resource) != .permits else { return }
        let rivals = run.competitors(of: caller).filter { $0.phase == .waiting }
        let hadWaiter =
            rivals.contains(where: \.hasWait)
            || pastWaits.reversed().prefix { $0.until >= since }.contains { $0.request.conflicts(with: caller.request) }
        let holders = conflictingKeys(for: caller.request, since: caller.askedAt, in: run)
        // Requests for permits that are still under way take up permits too.
        let wasFull = Want(caller.request.mode).permits.map { holders.count + rivals.count >= $0 } ?? !holders.isEmpty
        findings.expect(
            hadWaiter || wasFull, .falseRefusal,
            else:
                "\(client: caller.client) was refused \(caller.request.lock), although no holder or waiter was in its way"
        )
    }

    /// The attempts whose keys have kept the request out on some node.
    private func conflictingKeys(for request: HistoryRecord.Request, since: Int64, in run: RunState) -> Set<Int32> {
        let names =
            request.names == 0 ? [request.resource] : (0..<UInt32.bitWidth).filter { request.names & 1 << $0 != 0 }
        let present = run.nodes.flatMap { node in names.flatMap { node.keys[$0].map(\.attempt) } }
        let past = pastKeys.reversed().prefix { $0.until >= since }.filter { names.contains($0.name) }.map(\.attempt)
        return Set(present + past).filter { $0 < 0 || request.mode != .shared || run[attempt: $0].mode != .shared }
    }
}

extension ObservedCaller {
    fileprivate var hasWait: Bool { request.deadline > askedOnClock }
}
