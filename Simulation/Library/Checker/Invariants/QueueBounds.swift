import RedlockCore

// Helpers for the invariants that check the wait queues. They define in which runs those invariants apply, and how much
// deviation from the order of arrival is allowed.

extension FaultSchedule {
    /// Whether the run has no faults and no settings that could disturb the order of the wait queues.
    var isCalm: Bool {
        let slowestClient = options.clientRates.reduce(0, min)
        let fastest = (options.nodeRates + options.clientRates).reduce(0, max)
        return faults.isEmpty && options.rollout == nil && options.views.isEmpty
            && options.processLifetime == 0 && options.foreignClients == 0 && options.lyingQueues == 0
            && !options.deniesSubscriptions
            && options.clientSettings.isEmpty && fastest - slowestClient <= 2 * options.allowedRate
            && options.roundTrip < options.nodeTimeout
    }
}

extension RunState {
    /// The maximum time from a release until the next waiter's grant, including the backoff after split votes.
    var handOverBound: Int64 { 64 * options.roundTrip + 100 * Format.millisecond }

    /// The maximum time until a new request is in the nodes' wait queues. This covers a first attempt, reading the
    /// nodes' clocks, and resending a script.
    var arrivalBound: Int64 { 16 * options.roundTrip + 10 * Format.millisecond }

    /// The time by which SQL and etcd can delay a request, because its transactions wait for those of other clients.
    var transactionDelay: Int64 { options.stores.isEmpty ? 0 : 64 * SimulationOptions.transactionTime }

    /// Whether the request's maximum hold is so short that the lease may expire before a quorum has replied. Such a
    /// request leaves the wait queues.
    func isHopeless(_ caller: ObservedCaller) -> Bool {
        caller.request.maximumHold.map { $0.count <= 2 * options.roundTrip } ?? false
    }

    /// Whether `first` arrived so much earlier than `second` that it must be ahead in the wait queues. A margin is
    /// needed because clients read the nodes' clocks over the network, and clocks drift.
    func isClearlyAhead(_ first: ObservedCaller, of second: ObservedCaller) -> Bool {
        let margin = options.roundTrip + transactionDelay + (now - first.askedAt + 4 * Format.second) / 50
        return first.askedAt + margin + errorAtStart(first) + errorAtStart(second) < second.askedAt
    }

    /// Returns the maximum error in the arrival time that the caller uses for the wait queues. A new process may have
    /// read only some of the nodes' clocks, which can differ. The same is true of a process that does not monitor the
    /// clocks, because it reads them only when it starts to wait.
    private func errorAtStart(_ caller: ObservedCaller) -> Int64 {
        let age = caller.askedOnClock - clients[caller.client].beganOnClock
        return age.count < 4 * options.roundTrip || !options.watchesClocks ? 2 * Cluster.clockOffset : 0
    }

    /// Returns the other active callers whose requests conflict with this caller's request.
    func competitors(of caller: ObservedCaller) -> [ObservedCaller] {
        callers.filter { $0.phase != .idle && $0.ticket != caller.ticket && $0.request.conflicts(with: caller.request) }
    }
}
