import RedlockCore

// Workloads that expose mutants. Each workload has only faults that the library must tolerate, but has more of the
// faults that the mutant's broken rule protects against.

extension FaultSchedule {
    /// Stops the virtual machines of holders for about as long as a lease. Their wall clocks are right at once
    /// afterwards.
    mutating func stopHolders() {
        pauseHolders(.freeze)
        options.watchesClocks = true
    }

    /// Lets holders extend, and reach only one node for one and a half TTLs.
    mutating func cutHoldersOff() {
        var random = Randomness(seed: seed, purpose: .test)
        options.nodes = max(options.nodes, 3)
        options.autoRenewing = 1_000
        options.hold = options.ttl * 3 / 1_000 * 1_000
        for client in 0..<options.clients {
            var time = random.below(options.ttl * 2)
            while time < healAt {
                var fault = Fault(.partition, at: time / 1_000 * 1_000, nodes: Array(1..<options.nodes))
                fault.clients = [client]
                fault.duration = options.ttl * 3 / 2 / 1_000 * 1_000
                faults.append(fault)
                time = fault.end + options.ttl + random.below(options.ttl * 2)
            }
        }
        faults.sort { $0.at < $1.at }
        endAt = max(endAt, lastFaultEnd + options.livenessBound)
    }

    /// Makes all nodes as fast, and all clients as slow, as the allowed drift permits.
    mutating func spreadClocks() {
        options.nodeRates = Array(repeating: options.allowedRate, count: options.nodes)
        options.clientRates = Array(repeating: -options.allowedRate, count: options.clients)
        options.autoRenewing = 0
        options.hold = options.ttl * 3
    }

    /// Makes replies take a good part of the node timeout, and lets holders work until the end of their lease.
    mutating func slowReplies() {
        options.driftPartsPerMillion = 1_000
        options.nodeRates = []
        options.clientRates = []
        options.jitter = options.nodeTimeout / 2
        options.autoRenewing = 0
        options.hold = options.ttl * 3
        faults = faults.filter { $0.kind != .driftNode && $0.kind != .driftClient }
    }

    /// Pauses holders for about as long as their lease, again and again.
    mutating func pauseHolders(_ kind: Fault.Kind = .pauseClient) {
        var random = Randomness(seed: seed, purpose: .test)
        options.autoRenewing = 1_000
        options.hold = options.ttl * 3
        for client in 0..<options.clients {
            var time = random.below(options.ttl)
            while time < healAt {
                let length = options.ttl / 2 + random.below(options.ttl)
                faults.append(Fault(kind, at: time / 1_000 * 1_000, clients: [client], for: length / 1_000 * 1_000))
                time += length + random.below(options.ttl * 2)
            }
        }
        faults.sort { $0.at < $1.at }
        endAt = max(endAt, lastFaultEnd + options.livenessBound)
    }

    /// Lets holders extend by hand, and pauses and resumes nodes all the time.
    mutating func silenceNodes() {
        var random = Randomness(seed: seed, purpose: .test)
        options.autoRenewing = 0
        options.hold = options.ttl * 3
        options.cancelled = 0
        options.workersPerClient = 1
        options.think = options.ttl / 4 + 1
        options.nodeTimeout = max(options.nodeTimeout, options.ttl / 3)
        healAt = min(healAt, options.ttl * 6)
        faults = []
        for node in 0..<options.nodes {
            var time = random.below(options.ttl)
            while time < healAt {
                let length = options.ttl / 4 + random.below(options.ttl * 2)
                faults.append(Fault(.pauseNode, at: time / 1_000 * 1_000, nodes: [node], for: length / 1_000 * 1_000))
                time += length + random.below(options.ttl * 3)
            }
        }
        faults.sort { $0.at < $1.at }
        endAt = max(endAt, lastFaultEnd + options.livenessBound)
    }

    /// Sets wall clocks of clients to and fro.
    mutating func setClientClocks() {
        var random = Randomness(seed: seed, purpose: .test)
        options.autoRenewing = 0
        options.hold = options.ttl * 3
        for client in 0..<options.clients {
            var time = random.below(options.ttl)
            while time < healAt {
                let amount = random.within(-2 * options.ttl...options.ttl) / 1_000 * 1_000
                faults.append(Fault(.skewClient, at: time / 1_000 * 1_000, clients: [client]).with(amount: amount))
                time += options.ttl + random.below(options.ttl * 4)
            }
        }
        faults.sort { $0.at < $1.at }
    }

    /// Removes all faults, with short holds, long waits, and a TTL and a fallback that are too long to wait for.
    mutating func waitInPeace() {
        faults = []
        options.foreignClients = 0
        options.autoRenewing = 0
        options.cancelled = 0
        options.ttl = SimulationOptions.milliseconds(60_000)
        options.wait = SimulationOptions.milliseconds(50_000)
        options.hold = 40 * options.roundTrip
        options.retryDelay = SimulationOptions.milliseconds(20_000)
        options.fallbackDelay = SimulationOptions.milliseconds(40_000)
        // Long enough for subscriptions to end in between.
        options.think = SimulationOptions.milliseconds(3_000)
        healAt = SimulationOptions.milliseconds(40_000)
        endAt = healAt + options.livenessBound
    }

    /// The same as ``waitInPeace()``, with clients that do not publish releases.
    mutating func waitForForeigners() {
        waitInPeace()
        options.retryDelay = SimulationOptions.milliseconds(100)
        options.fallbackDelay = SimulationOptions.milliseconds(1_000)
        options.hold = SimulationOptions.milliseconds(500)
        options.think = SimulationOptions.milliseconds(500)
        options.foreignClients = options.clients
    }

    /// Lets two clients, each near one half of an even number of nodes, forever want the same lock at the same time.
    mutating func splitVotes() {
        options.nodes = 4
        options.clients = 2
        options.workersPerClient = 1
        options.resources = 1
        options.twoSites = true
        options.jitter = 0
        options.nodeRates = []
        options.clientRates = []
        options.cancelled = 0
        options.wait = SimulationOptions.milliseconds(120_000)
        options.think = 1_000
        faults = []
        healAt = 0
        endAt = options.livenessBound * 3
    }

    /// Sets the clocks of a majority at once, so that long leases are lost. There are no other faults.
    mutating func jumpMajorities() {
        var random = Randomness(seed: seed, purpose: .test)
        options.watchesClocks = true
        options.ttl = max(options.ttl, SimulationOptions.milliseconds(4_000))
        options.hold = options.ttl * 3
        faults = []
        var time = SimulationOptions.milliseconds(1_000)
        while time < healAt {
            let nodes = Array(0..<options.quorum)
            faults.append(
                Fault(.skewNode, at: Self.microseconds(time), nodes: nodes).with(amount: options.ttl * 2))
            time += options.ttl + random.below(options.ttl * 2)
        }
        endAt = max(endAt, healAt + options.livenessBound)
    }

    /// The same as ``strobeBetweenProbes()``, but afterwards the holders reach only this node.
    mutating func strobeTheOnlyNodeInReach() {
        strobeBetweenProbes()
        for fault in faults where fault.kind == .skewNode && fault.amount > 0 {
            faults.append(
                Fault(
                    .partition, at: fault.at, nodes: Array(1..<options.quorum), clients: Array(0..<options.clients),
                    for: options.ttl))
        }
        faults.sort { $0.at < $1.at }
        endAt = max(endAt, lastFaultEnd + options.livenessBound)
    }

    /// Sets a clock forward and back before a client reads it. Without this node there is no quorum.
    mutating func strobeBetweenProbes() {
        var random = Randomness(seed: seed, purpose: .test)
        options.watchesClocks = true
        options.nodes = max(options.nodes, 3)
        options.views = []
        options.ttl = max(options.ttl, SimulationOptions.milliseconds(6_000))
        options.hold = options.ttl * 3
        options.autoRenewing = 1_000
        faults = [
            Fault(
                .partition, at: 0, nodes: Array(options.quorum..<options.nodes), clients: Array(0..<options.clients),
                for: healAt)
        ]
        var time = SimulationOptions.milliseconds(1_000)
        while time < healAt {
            let at = Self.microseconds(time)
            faults.append(Fault(.skewNode, at: at, nodes: [0]).with(amount: options.ttl * 2))
            faults.append(
                Fault(.skewNode, at: at + SimulationOptions.milliseconds(150), nodes: [0])
                    .with(amount: -options.ttl * 2))
            time += options.ttl * 2 + random.below(options.ttl * 2)
        }
        endAt = max(endAt, healAt + options.livenessBound)
    }
}
