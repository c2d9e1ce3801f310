import RedlockCore

// Nodes with a rate of service, and one process that asks for many locks. The numbers are scaled down: 24 locks, and
// in-flight limits from 2 commands.

extension Scenario {
    static var loads: [Scenario] {
        let reason = "a real server has no rate of service that can be set"
        return [
            Scenario(
                "burst",
                summary: "more locks are asked for at once than the nodes answer in a node timeout; all are granted",
                grants: FaultSchedule.crowd, losses: 0, simulatedOnly: reason
            ) { $0.askAtOnce() },
            Scenario(
                "burst-with-defaults",
                summary: "slow nodes grant and renew many locks of a client with the default settings",
                grants: FaultSchedule.crowd, losses: 0, simulatedOnly: reason
            ) { $0.askWithDefaults() },
            Scenario(
                "race-with-defaults",
                summary: "five clients with the default settings try a free lock at once, and one gets it", grants: 1
            ) {
                $0.options = SimulationOptions()
                $0.options.clients = 5
                $0.options.scripted = true
                for client in 0..<5 { $0.acquire(client, at: 100, maximumAttempts: 0) }
            },
            Scenario(
                "many-leases",
                summary: "leases that were acquired together are kept by nodes that cannot extend them together",
                grants: FaultSchedule.crowd, losses: 0, simulatedOnly: reason
            ) { $0.holdMany() },
            Scenario(
                "extension-in-burst",
                summary: "an extension is due while many acquires wait for the nodes; it goes first",
                grants: FaultSchedule.crowd, losses: 0, simulatedOnly: reason
            ) { $0.extendInBurst() },
            Scenario(
                "acquires-beside-leases",
                summary:
                    "the nodes cannot extend all leases at every third of the TTL; new requests are granted, and no lease is lost",
                grants: FaultSchedule.crowd, losses: 0, seconds: 12, simulatedOnly: reason
            ) { $0.askBesideLeases() },
            Scenario(
                "urgent-extensions",
                summary: "the nodes have no time for acquires beside the extensions; the acquires wait",
                grants: FaultSchedule.crowd, losses: 0, simulatedOnly: reason
            ) { $0.askBesideUrgentLeases() },
            Scenario(
                "slow-turns",
                summary: "a client writes each command later than a node timeout after its decision; all are granted",
                grants: FaultSchedule.crowd, losses: 0, simulatedOnly: "a real client has no delay that can be set"
            ) { $0.writeLate() },
            Scenario(
                "starved-client", summary: "a client with many leases runs for a tenth of the time; no lease is lost",
                grants: FaultSchedule.crowd, losses: 0, seconds: 12, simulatedOnly: reason
            ) { $0.starve() },
        ]
    }
}

extension Mutant {
    static var loadMutants: [Mutant] {
        var fromDecision = Mutant(
            "timeout-from-decision", summary: "a node timeout counts from the decision, and not from the write",
            killedBy: [.load])
        fromDecision.ignoresLateWrites = true
        fromDecision.workload = { $0.become("slow-turns") }
        return [
            fromDecision,
            patched(
                "no-in-flight-limit", summary: "every command is sent at once, however many wait for the nodes",
                killedBy: [.load],
                workload: { $0.become("burst") }),
            patched(
                "no-spreading", summary: "leases that were acquired together extend together", killedBy: [.load],
                workload: { $0.become("many-leases") }),
            patched(
                "acquires-first", summary: "extensions wait behind acquires", killedBy: [.load],
                workload: { $0.become("extension-in-burst") }),
            patched(
                "extensions-first", summary: "acquires wait behind all extensions, also those that have time",
                killedBy: [.load],
                workload: { $0.become("acquires-beside-leases") }),
            patched(
                "extensions-never-urgent", summary: "extensions take turns with acquires until their leases are lost",
                killedBy: [.load], workload: { $0.become("urgent-extensions") }),
        ]
    }
}

extension FaultSchedule {
    fileprivate static let crowd = 24

    /// Replaces the run with that of a scenario, and keeps the seed.
    fileprivate mutating func become(_ name: String) {
        guard var schedule = Scenario.named(name)?.schedule else { preconditionFailure("no scenario is named \(name)") }
        schedule.seed = seed
        self = schedule
    }

    /// Makes one client with a worker for each resource.
    private mutating func crowd() {
        options.clients = 1
        options.workersPerClient = Self.crowd
        options.resources = Self.crowd
        options.hasCapacity = true
        options.scripted = true
    }

    /// The same with slow nodes. Times are in milliseconds.
    ///
    /// - Parameter service: How long each node takes for a command, from `start` on.
    private mutating func crowdNodes(service: Int64, from start: Double, for time: Int64 = 8_000, nodeTimeout: Int64) {
        crowd()
        options.inFlightLimit = 2
        options.nodeTimeout = SimulationOptions.milliseconds(nodeTimeout)
        options.ttl = SimulationOptions.milliseconds(6_000)
        // A lease is lost when it would be at risk by default: 0.9 s after its extension is due.
        options.lossMargin = options.ttl / 2
        // At this scale each extension would have a reading of the clock for itself.
        options.watchesClocks = false
        fault(.nodeSlow, at: start, nodes: Array(0..<options.nodes), for: time, amount: service)
    }

    private mutating func acquireOwn(_ workers: Range<Int>, at time: Double, wait: Int64 = 0) {
        for worker in workers {
            acquire(worker, at: time, wait: wait, autoRenew: true)
            script[script.count - 1].resource = worker
        }
    }

    fileprivate mutating func askAtOnce() {
        crowdNodes(service: 10, from: 50, nodeTimeout: 100)
        acquireOwn(0..<Self.crowd, at: 200)
    }

    fileprivate mutating func askWithDefaults() {
        options = SimulationOptions()
        crowd()
        fault(.nodeSlow, at: 50, nodes: Array(0..<options.nodes), for: 8_000, amount: 10)
        acquireOwn(0..<Self.crowd, at: 200)
    }

    fileprivate mutating func holdMany() {
        crowdNodes(service: 55, from: 200, nodeTimeout: 400)
        acquireOwn(0..<Self.crowd, at: 100)
    }

    fileprivate mutating func extendInBurst() {
        crowdNodes(service: 55, from: 200, nodeTimeout: 400)
        acquireOwn(0..<1, at: 100)
        acquireOwn(1..<Self.crowd, at: 2_050, wait: 5_000)
    }

    /// Acquires leases one after the other, so that the in-flight limits stay small.
    private mutating func holdOwn(_ workers: Range<Int>) {
        for worker in workers { acquireOwn(worker..<worker + 1, at: Double(100 + 5 * worker)) }
    }

    fileprivate mutating func askBesideLeases() {
        crowdNodes(service: 110, from: 250, for: 12_000, nodeTimeout: 800)
        options.lossMargin = options.ttl / 10
        holdOwn(0..<20)
        acquireOwn(20..<Self.crowd, at: 5_000)
    }

    fileprivate mutating func askBesideUrgentLeases() {
        crowdNodes(service: 110, from: 250, for: 4_000, nodeTimeout: 800)
        options.inFlightLimit = 1
        holdOwn(0..<10)
        acquireOwn(10..<Self.crowd, at: 2_200, wait: 5_000)
    }

    fileprivate mutating func writeLate() {
        crowdNodes(service: 1, from: 50, nodeTimeout: 100)
        options.writeDelay = SimulationOptions.milliseconds(150)
        options.lossMargin = options.ttl / 10
        acquireOwn(0..<Self.crowd, at: 200, wait: 5_000)
    }

    fileprivate mutating func starve() {
        crowdNodes(service: 10, from: 50, for: 12_000, nodeTimeout: 100)
        options.lossMargin = options.ttl / 10
        acquireOwn(0..<Self.crowd, at: 200, wait: 10_000)
        for time in stride(from: 210.0, to: 11_000, by: 200) { fault(.clientPause, at: time, clients: [0], for: 180) }
    }
}
