// Experiments with holders that pause between the check of their lease and their write.

extension Experiment {
    static let pause = Experiment(
        name: "pause", question: "What if a client is paused, as by a long garbage collection?",
        setting:
            "Each of three clients is paused every 9 s on average. Holders check their lease before each write, "
            + "and take up to 50 ms from the check to the write. Five nodes, ttl 2 s, renewed leases.",
        axis: "length of the pause",
        points: [
            Point("50 ms", 50), Point("200 ms", 200), Point("1 s", 1_000), Point("2 s", 2_000), Point("3 s", 3_000),
            Point("5 s", 5_000), Point("10 s", 10_000),
        ],
        series: [.plain, .fencing], measure: .safety
    ) { schedule, amount, random in
        schedule.stopClients(&random) { _ in SimulationOptions.milliseconds(amount) }
    }

    static let ttl = Experiment(
        name: "ttl", question: "How long should the ttl be?",
        setting:
            "Each of three clients is paused every 9 s, for 1 ms to 8 s, with a logarithmic distribution. Five "
            + "nodes without persistence: each loses power for 200 ms every 10 s, its clock jumps forward by 1 s "
            + "every 10 s, and it is cut off for 4 s every 12 s. Leases are renewed and are held for up to "
            + "3 s.",
        axis: "ttl",
        points: [
            Point("500 ms", 500), Point("1 s", 1_000), Point("2 s", 2_000), Point("5 s", 5_000), Point("10 s", 10_000),
        ],
        series: [.plain, .quarantine, .clockWatch, .fencing, .everything], measure: .safety,
        simulation: { simulation, amount in
            simulation.ttl = SimulationOptions.milliseconds(amount)
            simulation.persistence = .none
        }
    ) { schedule, _, random in
        schedule.cutNodesOff(&random)
        schedule.losePower(&random)
        schedule.setClocks(by: SimulationOptions.milliseconds(1_000), &random)
        schedule.stopClients(&random) {
            $0.logarithmic(SimulationOptions.milliseconds(1)...SimulationOptions.milliseconds(8_000))
        }
    }
}
