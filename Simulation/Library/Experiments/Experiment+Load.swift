// An experiment with more requests than the nodes can serve.

extension Experiment {
    static let overload = Experiment(
        name: "overload", question: "What if a process asks for more locks than the nodes can grant?",
        setting:
            "Five nodes take 60 ms for a command, so they can grant and release 167 locks in a run. One client asks "
            + "for different locks at a steady rate, does not wait, and releases each after 1 s; node timeout 200 ms. "
            + "Its in-flight limits begin at one command, or are too large to matter.",
        axis: "offered load", points: [3, 6, 12, 24].map { Point("\($0 * 10) %", $0) },
        series: [
            Series("with in-flight limits") { $0.inFlightLimit = 1 }, Series("without") { $0.inFlightLimit = 64 },
        ], measure: .goodput,
        simulation: { simulation, workers in
            simulation.clients = 1
            simulation.workersPerClient = Int(workers)
            simulation.resources = Int(workers)
            simulation.nodeTimeout = SimulationOptions.milliseconds(200)
            simulation.ttl = SimulationOptions.milliseconds(6_000)
            simulation.visitsFirst = false
            simulation.scripted = true
        }
    ) { schedule, workers, random in
        schedule.fault(.nodeSlow, at: 0, nodes: Array(0..<schedule.options.nodes), for: 20_000, amount: 60)
        // Each worker asks once in 1.2 s.
        let gap = 1_200 / workers
        for request in 0..<18_800 / gap {
            let (worker, time) = (Int(request % workers), Double(100 + request * gap + random.below(gap / 2)))
            schedule.acquire(worker, at: time)
            schedule.script[schedule.script.count - 1].resource = worker
            schedule.then(.release, worker, at: time + 1_000)
        }
    }
}
