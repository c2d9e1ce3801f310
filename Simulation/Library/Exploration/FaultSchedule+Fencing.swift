import RedlockCore

// Runs with repeated faults in the clocks, connections and counters that fencing tokens depend on. The mutants'
// workloads and the profile `fencing` use these runs.

/// The faults in a run of the profile `fencing`.
enum FencingSimulation: Int, CaseIterable {
    case clientClocks
    case equalProposals
    case lateWrites
    case connections
    case nodeClocks
    case forgottenCounters
    case expiringCounters
    case badCounters
    /// Connections and forgotten counters, in addition to the seed's own counter faults.
    case mixed

    init(seed: UInt64) {
        var random = Randomness(seed: seed, purpose: .fencing, index: 1)
        self = random.choose(Self.allCases)
    }
}

extension FaultSchedule {
    mutating func fence(as simulation: FencingSimulation) {
        // As in a workload, these runs add such faults themselves.
        if simulation != .mixed { removeCounterFaults() }
        // No node loses a counter, so that nothing excuses a falling token. The other profiles also evict counters.
        for index in faults.indices where faults[index].kind == .evict && faults[index].evictionPolicy.evictsCounters {
            faults[index].text = Fault.EvictionPolicy.volatileLRU.rawValue
        }
        switch simulation {
        case .clientClocks: fence()
        case .equalProposals: fence(equalProposals: true)
        case .lateWrites: fence(writingLate: true)
        case .connections: fence(losingConnections: true)
        case .nodeClocks: fence(settingNodeClocks: true)
        case .forgottenCounters: fence(forgettingCounters: true)
        case .expiringCounters: expireCounters()
        case .badCounters: plantBadCounters()
        case .mixed: fence(losingConnections: true, forgettingCounters: true)
        }
    }

    mutating func removeCounterFaults() {
        faults.removeAll { $0.kind == .setCounters || $0.kind == .forgetCounters }
    }

    /// Sets all clients' clocks a day back. The first client's clock then leaps ahead again and again, so that its lock
    /// on one name makes the counter of another name expire, while the other clients stay behind.
    mutating func expireCounters() {
        fence()
        options.resources = 3
        faults.removeAll { $0.kind == .skewClient }
        let day = SimulationOptions.milliseconds(86_400_000)
        faults.append(Fault(.skewClient, at: 0, clients: Array(0..<options.clients)).with(amount: -day))
        let leap = (LowWaterMark.lag + LowWaterMark.step) * 1_000
        for time in stride(from: options.ttl, to: healAt, by: Int(options.ttl)).prefix(100) {
            faults.append(Fault(.skewClient, at: time / 1_000 * 1_000, clients: [0]).with(amount: leap))
        }
        faults.sort { $0.at < $1.at }
    }

    /// Writes the highest counter that a node reports into one node after the other, and repairs it.
    mutating func plantBadCounters() {
        fence()
        options.nodes = max(options.nodes, 3)
        var random = Randomness(seed: seed, purpose: .test, index: 1)
        var time = random.below(options.ttl)
        while time < healAt {
            var fault = Fault(
                .setCounters, at: time / 1_000 * 1_000, nodes: [Int(random.below(Int64(options.nodes)))])
            fault.duration = options.ttl / 1_000 * 1_000
            faults.append(fault.with(amount: Limits.highestFencingToken - 1))
            // No attempt may get answers from two such nodes, one of them before its repair: for this attempt they
            // would be a majority.
            time = fault.end + options.ttl + random.below(options.ttl)
        }
        faults.sort { $0.at < $1.at }
        endAt = max(endAt, lastFaultEnd + options.livenessBound)
    }

    /// Configures nodes that keep their data, clients whose clocks are set again and again, and frequent changes of the
    /// holder.
    mutating func fence(
        equalProposals: Bool = false, writingLate: Bool = false, losingConnections: Bool = false,
        settingNodeClocks: Bool = false, forgettingCounters: Bool = false
    ) {
        var random = Randomness(seed: seed, purpose: .test)
        options.persistence = .aofAlways
        options.clients = max(options.clients, 3)
        options.fencedClients = options.clients
        options.resources = 1
        options.hold = min(options.hold, options.ttl / 2)
        options.think = SimulationOptions.milliseconds(20)
        if writingLate { options.lateWrites = 300 }
        for client in 0..<options.clients {
            var time = random.below(options.ttl)
            while time < healAt {
                // Far behind earlier grants, so that proposals come from memory and may be equal.
                let amount =
                    equalProposals && time > options.ttl * 2
                    ? -SimulationOptions.milliseconds(3_600_000)
                    : random.within(-2 * options.ttl...2 * options.ttl) / 1_000 * 1_000
                faults.append(Fault(.skewClient, at: time / 1_000 * 1_000, clients: [client]).with(amount: amount))
                time += options.ttl + random.below(options.ttl * 2)
            }
        }
        if losingConnections {
            var time = random.below(options.ttl)
            while time < healAt {
                var fault = Fault(.partition, at: time / 1_000 * 1_000, nodes: Array(0..<options.nodes))
                fault.clients = [Int(random.below(Int64(options.clients)))]
                fault.duration = (options.nodeTimeout + random.below(options.ttl)) / 1_000 * 1_000
                fault.direction = .toNode
                faults.append(fault)
                time += options.ttl / 2 + random.below(options.ttl)
            }
        }
        for node in 0..<options.nodes where settingNodeClocks || forgettingCounters {
            var time = random.below(options.ttl)
            while time < healAt {
                if settingNodeClocks {
                    // About a month, in jumps that are short enough for a schedule.
                    for step in 0..<Int64(5) {
                        let fault = Fault(.skewNode, at: (time / 1_000 + step) * 1_000, nodes: [node])
                        faults.append(fault.with(amount: SimulationOptions.milliseconds(6 * 86_400_000)))
                    }
                } else {
                    let fault = Fault(.forgetCounters, at: time / 1_000 * 1_000, nodes: [node])
                    faults.append(fault.with(amount: SimulationOptions.milliseconds(1)))
                }
                time += options.ttl + random.below(options.ttl * 2)
            }
        }
        faults.sort { $0.at < $1.at }
        endAt = max(endAt, lastFaultEnd + options.livenessBound)
    }
}
