/// A run with two clients and one resource, small enough to try every deviation from its natural run.
package struct SmallSimulation: Sendable {
    package let name: String
    package let schedule: FaultSchedule

    /// TCP sends again after 200 ms and after 600 ms: later than the node timeout, and later than the TTL.
    static let ttl: Int64 = 500
    static let nodeTimeout: Int64 = 20

    package static let all = [2, 3].flatMap { nodes in
        [
            SmallSimulation("plain", nodes: nodes) { $0.contend() },
            SmallSimulation("fencing", nodes: nodes) { schedule in
                // The clock of client 0 is ahead, so client 1 has to raise its fencing token.
                schedule.options.fencedClients = 2
                schedule.fault(.skewClient, at: 50, clients: [0], amount: 30_000)
                schedule.contend()
                schedule.acquire(1, at: 450, wait: 500)
            },
            SmallSimulation("extension", nodes: nodes) { schedule in
                schedule.acquire(0, at: 100, autoRenew: true)
                schedule.acquire(1, at: 450, wait: 700)
                schedule.then(.release, worker: 0, at: 700)
            },
        ]
    }

    private init(_ name: String, nodes: Int, _ script: (inout FaultSchedule) -> Void) {
        var schedule = FaultSchedule(seed: 1)
        schedule.options.nodes = nodes
        schedule.options.clients = 2
        schedule.options.scripted = true
        schedule.options.shortenTimes(ttl: SimulationOptions.milliseconds(Self.ttl))
        schedule.options.nodeTimeout = SimulationOptions.milliseconds(Self.nodeTimeout)
        schedule.options.jitter = 0
        // A killed node keeps its keys, and one that loses power does not.
        schedule.options.persistence = .aofEverySecond
        schedule.healAt = SimulationOptions.milliseconds(1_000)
        schedule.endAt = SimulationOptions.milliseconds(1_800)
        script(&schedule)
        self.name = "\(name)-\(nodes)"
        self.schedule = schedule
    }
}

extension FaultSchedule {
    /// Both clients ask at almost the same time, and release after a while.
    fileprivate mutating func contend() {
        for client in 0..<2 {
            acquire(client, at: 100 + Double(client) / 4, wait: 700)
            for time in [120, 400] { then(.release, worker: client, at: Double(time + client)) }
        }
    }
}
