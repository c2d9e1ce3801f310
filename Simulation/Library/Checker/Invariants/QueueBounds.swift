import RedlockCore

// What the invariants of the wait queues share: when they apply, and how exact the order is.

extension FaultSchedule {
    /// Whether nothing in this run disturbs the queues.
    var isCalm: Bool {
        let slowestClient = options.clientRates.reduce(0, min)
        let fastest = (options.nodeRates + options.clientRates).reduce(0, max)
        return faults.isEmpty && options.rollout == nil && options.views.isEmpty && options.stores.isEmpty
            && options.processLifetime == 0 && options.foreignClients == 0 && options.lyingQueues == 0
            && !options.deniesSubscriptions
            && options.clientSettings.isEmpty && fastest - slowestClient <= 2 * options.allowedRate
            && options.roundTrip < options.nodeTimeout
    }
}

extension RunState {
    /// How long a hand-over may take, with the pauses after split votes.
    var handOverBound: Int64 { 64 * options.roundTrip + 100 * Format.millisecond }

    /// How long a request may take to get its entries: a first attempt, the clocks, and a script that has to be sent again.
    var arrivalBound: Int64 { 16 * options.roundTrip + 10 * Format.millisecond }

    /// Whether the validity of the request may be over before a quorum has answered. Then it leaves the queues.
    func isHopeless(_ caller: ObservedCaller) -> Bool {
        caller.request.maximumHold.map { $0.count <= 2 * options.roundTrip } ?? false
    }

    /// Whether the queues must have the first caller ahead of the second. The order is read over the network, and clocks drift.
    func isClearlyAhead(_ first: ObservedCaller, of second: ObservedCaller) -> Bool {
        let margin = options.roundTrip + (now - first.askedAt + 4 * Format.second) / 50
        return first.askedAt + margin + errorAtStart(first) + errorAtStart(second) < second.askedAt
    }

    /// Until a process has read the clocks of all nodes, its order rests on some of them, and these may differ. A process that does not
    /// watch the clocks reads them only when it begins to wait.
    private func errorAtStart(_ caller: ObservedCaller) -> Int64 {
        let age = caller.askedOnClock - clients[caller.client].beganOnClock
        return age.count < 4 * options.roundTrip || !options.watchesClocks ? 2 * Cluster.clockOffset : 0
    }

    /// The other callers whose requests cannot be granted beside this caller's.
    func competitors(of caller: ObservedCaller) -> [ObservedCaller] {
        callers.filter { $0.phase != .idle && $0.ticket != caller.ticket && $0.request.conflicts(with: caller.request) }
    }
}
