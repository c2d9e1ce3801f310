// The experiments answer questions from the debate about Redlock. Each has a part in a page of docs.

extension Experiment {
    package static var all: [Experiment] {
        [clockJump, clockRate, pause, persistence, restarts, nodes, ttl, outage, overload]
    }
}

extension SimulationOptions {
    /// Five nodes, and three clients that want one lock all the time, with leases of 2 s that are renewed. In
    /// such a run, every failure of a lease shows soon. All safeguards are off.
    init(hardLife: Void) {
        self.init()
        quarantine = 0
        watchesClocks = false
        autoRenewing = 1_000
        cancelled = 0
        hold = Self.milliseconds(3_000)
        think = Self.milliseconds(20)
        wait = Self.milliseconds(6_000)
        checkToWrite = Self.milliseconds(50)
        visitsFirst = true
        // A lost number harms a client whose clock is behind it.
        wallSkew = Self.milliseconds(1_000)
    }
}

extension Experiment.Series {
    static let plain = Self("plain")
    static let quarantine = Self("quarantine") { $0.quarantine = -1_000 }
    static let clockWatch = Self("clock watch") { $0.watchesClocks = true }
    static let fencing = Self("fencing") { $0.fencedClients = $0.clients }
    static let everything = Self("all three") {
        $0.quarantine = -1_000
        $0.watchesClocks = true
        $0.fencedClients = $0.clients
    }
}

// MARK: - Faults

extension Schedule {
    /// The time until which faults begin.
    static let life = SimulationOptions.milliseconds(20_000)

    /// Adds faults at random times, every `pause` on average.
    mutating func again(
        every pause: Int64, _ random: inout Randomness, _ make: (Int64, inout Randomness) -> Fault
    ) {
        var time = random.within(0...pause)
        while time < Self.life {
            faults.append(make(time / 1_000 * 1_000, &random))
            time += random.within(1...(2 * pause))
        }
    }

    /// Cuts each node off for 4 s, every 12 s on average. It keeps its data. About half of the grants then have only a
    /// bare majority, so that a lease can spare no node.
    mutating func cutNodesOff(_ random: inout Randomness) {
        for node in 0..<options.nodes {
            let clients = Array(0..<options.clients)
            again(every: SimulationOptions.milliseconds(12_000), &random) { time, _ in
                Fault(.partition, at: time, nodes: [node], clients: clients, for: SimulationOptions.milliseconds(4_000))
            }
        }
    }

    /// Lets each node lose power for 200 ms, every 10 s on average.
    mutating func losePower(_ random: inout Randomness) {
        for node in 0..<options.nodes {
            again(every: SimulationOptions.milliseconds(10_000), &random) { time, _ in
                Fault(.nodePowerLoss, at: time, nodes: [node], for: SimulationOptions.milliseconds(200))
            }
        }
    }

    /// Sets the wall clock of each node forward, every 10 s on average.
    mutating func setClocks(by amount: Int64, _ random: inout Randomness) {
        for node in 0..<options.nodes {
            again(every: SimulationOptions.milliseconds(10_000), &random) { time, _ in
                Fault(.nodeClockJump, at: time, nodes: [node]).with(amount: amount)
            }
        }
    }

    /// Pauses each client, every 9 s on average, for a random time.
    mutating func stopClients(
        _ random: inout Randomness, for length: (inout Randomness) -> Int64
    ) {
        for client in 0..<options.clients {
            again(every: SimulationOptions.milliseconds(9_000), &random) { time, random in
                Fault(.clientPause, at: time, clients: [client], for: length(&random) / 1_000 * 1_000)
            }
        }
    }
}
