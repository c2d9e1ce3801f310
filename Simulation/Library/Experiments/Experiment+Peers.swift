// The rules of other libraries, in the same worlds as ours.

extension Experiment {
    private enum Trouble: String, CaseIterable {
        case none, hung
        case cutOff = "cut off"
        case slow, paused, restart, clock
    }

    static let peers = Experiment(
        name: "peers", question: "How often do two clients hold the lock, and how long does nobody?",
        setting: "Five nodes without persistence. Three clients want one lock all the time, and hold it for up to "
            + "0.6 s; ttl 4 s, and 2 s in a tenth of the requests.",
        axis: "fault", points: Trouble.allCases.enumerated().map { Point($1.rawValue, Int64($0)) },
        series: [ours] + PeerRules.all.map(following), measure: .holders, page: "peers.md",
        world: { world, _ in
            world.persistence = .none
            world.ttl = WorldOptions.milliseconds(4_000)
            // Below a third of each ttl, so that no library would extend.
            world.hold = WorldOptions.milliseconds(600)
        }
    ) { schedule, amount, random in
        let (nodes, clients) = (Array(0..<schedule.options.nodes), Array(0..<schedule.options.clients))
        let second = WorldOptions.milliseconds(1_000)
        switch Trouble.allCases[Int(amount)] {
        case .none: break
        case .hung:
            for time in stride(from: second, to: Schedule.life - 4 * second, by: Int(5 * second)) {
                schedule.faults.append(Fault(.nodePause, at: time, nodes: [random.choose(nodes)], for: 4 * second))
            }
        case .cutOff: schedule.cutNodesOff(&random)
        case .slow:
            schedule.again(every: 4 * second, &random) { time, random in
                Fault(.linkDelay, at: time, nodes: nodes, clients: [random.choose(clients)], for: 2 * second)
                    .with(amount: second)
            }
        case .paused: schedule.stopClients(&random) { $0.within(1_000...6 * second) }
        case .restart:
            schedule.cutNodesOff(&random)
            schedule.losePower(&random)
        case .clock:
            schedule.cutNodesOff(&random)
            schedule.setClocks(by: schedule.options.ttl, &random)
        }
    }

    /// The library's defaults.
    private static let ours = Series("this library") {
        ($0.quarantine, $0.guardsClocks) = (-1_000, true)
        $0.nodeTimeout = WorldOptions.milliseconds(100)
    }

    private static func following(_ rules: PeerRules) -> Series {
        var series = Series(rules.name)
        series.peer = rules
        return series
    }
}
