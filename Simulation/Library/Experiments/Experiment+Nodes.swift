// Experiments with nodes: what they forget, how many there are, and how many may be down.

extension Experiment {
    static let persistence = Experiment(
        name: "persistence", question: "What if a node restarts without its data?",
        setting:
            "Five nodes. Each loses power for 200 ms every 10 s on average, and is cut off for 4 s every 12 s. "
            + "Three clients, ttl 2 s, renewed leases. Snapshots are taken every 5 s.",
        axis: "persistence",
        points: [
            Point("AOF, always", 0), Point("AOF, every second", 1), Point("snapshots", 2), Point("none", 3),
        ],
        series: [.plain, .quarantine, .fencing], measure: .safety,
        simulation: { $0.persistence = SimulationOptions.Persistence.allCases[Int($1)] }
    ) { schedule, _, random in
        schedule.cutNodesOff(&random)
        schedule.losePower(&random)
    }

    static let restarts = Experiment(
        name: "restarts", question: "What do restarts and failovers do to a running job?",
        setting:
            "One node without persistence, and one event every 10 s on average. A restart takes 200 ms, a replica lags by "
            + "500 ms, and a deposed primary answers for 5 s more. Three clients, ttl 2 s, renewed leases.",
        axis: "event", points: [Point("restart", 0), Point("failover", 1), Point("deposed primary", 2)],
        series: [.plain, .quarantine], measure: .retention,
        simulation: { simulation, _ in (simulation.nodes, simulation.persistence) = (1, .none) }
    ) { schedule, amount, random in
        let (kind, duration, lag): (Fault.Kind, Int64, Int64) =
            [(.nodeKill, 200, 0), (.nodeFailover, 0, 500), (.nodeDeposed, 5_000, 500)][Int(amount)]
        schedule.again(every: SimulationOptions.milliseconds(10_000), &random) { time, _ in
            Fault(kind, at: time, nodes: [0], for: SimulationOptions.milliseconds(duration)).with(
                amount: SimulationOptions.milliseconds(lag))
        }
    }

    static let nodes = Experiment(
        name: "nodes", question: "How many nodes are best?",
        setting:
            "Nodes without persistence. Each loses power for 200 ms every 10 s on average, and is cut off for 4 "
            + "s every 12 s, whatever the number of nodes. Three clients, ttl 2 s, renewed leases.",
        axis: "nodes", points: [1, 2, 3, 4, 5, 7, 9].map { Point("\($0)", $0) },
        series: [.plain, .quarantine, .fencing], measure: .safety,
        simulation: { simulation, amount in
            simulation.nodes = Int(amount)
            simulation.persistence = .none
        }
    ) { schedule, _, random in
        schedule.cutNodesOff(&random)
        schedule.losePower(&random)
    }

    static let outage = Experiment(
        name: "outage", question: "How many nodes may be down, and what does it cost?",
        setting:
            "This many nodes are down at any time, a new random choice every 2 s. They are killed, and restart "
            + "with their data, or without it in the last column. One client requests the lock again and again, "
            + "and waits up to 1 s each time; ttl 2 s, round trips of 1 to 4 ms, node timeout 50 ms.",
        axis: "nodes down", points: (0...4).map { Point("\($0)", $0) },
        series: [3, 5, 7].map { nodes in Series("\(nodes) nodes") { $0.nodes = nodes } } + [
            Series("5 nodes, not durable, quarantine") {
                $0.persistence = .none
                $0.quarantine = -1_000
            }
        ], measure: .service,
        simulation: { simulation, _ in
            simulation.clients = 1
            simulation.hold = SimulationOptions.milliseconds(100)
            simulation.wait = SimulationOptions.milliseconds(1_000)
            simulation.autoRenewing = 0
        }
    ) { schedule, amount, random in
        let turn = SimulationOptions.milliseconds(2_000)
        for time in stride(from: 0, to: Schedule.life, by: Int(turn)) {
            var up = Array(0..<schedule.options.nodes)
            var down: [Int] = []
            while down.count < amount, !up.isEmpty {
                down.append(up.remove(at: Int(random.below(Int64(up.count)))))
            }
            guard !down.isEmpty else { continue }
            schedule.faults.append(Fault(.nodeKill, at: time, nodes: down.sorted(), for: turn))
        }
    }
}
