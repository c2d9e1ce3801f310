import RedlockCore

/// Checks that a caller is refused with "held by another client" only if there was a conflicting holder or waiter at
/// some time during the call.
///
/// Here, a holder is any attempt that has a key on a node, even if the attempt fails later. A waiter is a request with
/// a non-zero wait. A waiter still counts for a few round trips after its wait, until its entries are removed from the
/// wait queues. A fault can delay that removal indefinitely, so refusals during or soon after a fault are not checked.
struct TrueRefusals: Monitor {
    /// The keys that have been replaced or deleted, and the waits that have ended, each in chronological order.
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
        // Skip refusals soon after a fault, because the queue entry of a waiter that was killed or cut off remains
        // until it expires.
        let entryLifetime = 2 * options.fallbackDelay + Limits.entryMargin.count
        guard options.lyingQueues == 0, run.anyFault.isQuiet(since: since - entryLifetime - options.livenessBound)
        else { return }
        // Skip semaphores if the number of attempts is limited, because the search for a free permit may then end
        // early. Only the simulator sets such a limit.
        guard options.maximumAttempts == 0 || options.use(of: caller.resource) != .permits else { return }
        // An adoption is also refused if its ticket has ended.
        guard options.use(of: caller.resource) != .handed else { return }
        let rivals = run.competitors(of: caller).filter { $0.phase == .waiting }
        let hadWaiter =
            rivals.contains(where: \.hasWait)
            || pastWaits.reversed().prefix { $0.until >= since }.contains { $0.request.conflicts(with: caller.request) }
        let holders = conflictingKeys(for: caller.request, since: caller.askedAt, in: run)
        // For a semaphore, pending requests count as well as holders, because their attempts also occupy permits.
        let wasFull = Want(caller.request.mode).permits.map { holders.count + rivals.count >= $0 } ?? !holders.isEmpty
        findings.expect(
            hadWaiter || wasFull, .falseRefusal,
            else:
                "\(client: caller.client) was refused \(caller.request.lock), although no holder or waiter was in its way"
        )
    }

    /// Returns the attempts that have had a key that conflicts with the request, on any node and at any time after
    /// `since`.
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
