// Experiments with the clocks of nodes.

extension Experiment {
    static let clockJump = Experiment(
        name: "clock-jump", question: "What if the clock of a node jumps forward?",
        setting:
            "Five nodes. Each wall clock is set forward every 10 s on average, and each node is cut off for 4 s "
            + "every 12 s. Three clients, ttl 2 s, renewed leases.",
        axis: "length of the jump",
        points: [
            Point("200 ms", 200), Point("500 ms", 500), Point("1 s", 1_000), Point("2 s", 2_000),
            Point("1 h", 3_600_000),
        ],
        series: [.plain, .clockWatch, .fencing, .everything], measure: .safety
    ) { schedule, amount, random in
        schedule.cutNodesOff(&random)
        schedule.setClocks(by: SimulationOptions.milliseconds(amount), &random)
    }

    static let clockRate = Experiment(
        name: "clock-rate", question: "What if the clocks of the nodes run fast?",
        setting:
            "Five nodes. All their clocks run too fast by the same amount; the library allows for 1 %. Each "
            + "node is cut off for 4 s every 12 s. Three clients, ttl 2 s. The callers extend their leases now "
            + "and then, except in the last column.",
        axis: "clocks fast by",
        points: [
            Point("1 %", 10), Point("2 %", 20), Point("5 %", 50), Point("10 %", 100),
            Point("20 %", 200), Point("50 %", 500),
        ],
        series: [
            .plain, Series("no loss margin") { $0.lossMargin = 0 }, .clockWatch, .fencing,
            Series("renewed") { $0.autoRenewing = 1_000 },
        ], measure: .safety,
        simulation: { simulation, amount in
            simulation.autoRenewing = 0
            simulation.nodeRates = Array(repeating: amount * 1_000_000, count: simulation.nodes)
        }
    ) { schedule, _, random in
        schedule.cutNodesOff(&random)
    }
}
