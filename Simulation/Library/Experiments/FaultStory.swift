/// A random sequence of one to three everyday faults, 12 s apart, on 1, 3 or 5 nodes. To measure the cost of the
/// protections (the quarantine and the clock watch), each story is simulated with the default settings and with the
/// protections off. No fault cuts off only one client.
package struct FaultStory: Sendable {
    /// The two runs of one workload.
    package struct Comparison: Sendable {
        /// The command line of the protected run.
        package let command: String
        package let protected: Measurements
        package let unprotected: Measurements
        let isLeader: Bool
        let allowedPause: Int64

        /// How the protections have made the run worse; nil if they have not.
        package var cost: String? {
            if !protected.overlaps.isEmpty, unprotected.overlaps.isEmpty { return "two holders" }
            guard !isLeader else {
                let wasSafe = unprotected.lostLocks == 0 && unprotected.overlaps.isEmpty
                return wasSafe && protected.lostLocks > 0 ? "leader stopped" : nil
            }
            let extraPause = protected.longestWithoutGrant - unprotected.longestWithoutGrant
            return extraPause > allowedPause ? "pause \(Format.measured(extraPause)) longer" : nil
        }
    }

    private static let secondsBetweenFaults: Int64 = 12

    private static let faults = [
        "restart node N for 1s", "restart node N for 5s", "restart node N for 2s without data", "kill node N for 2s",
        "power-off node N for 8s", "failover node N for 5s", "switchover node N", "flush node N", "evict node N",
        "pause node N for 4s", "partition node N for 8s", "loss node N by 5% for 10s", "delay node N by 100ms for 10s",
        "skew node N by +400ms", "skew node N by -2s", "skew node N by +40s", "skew node all by +1s",
        "drift node N by +8% for 8s", "skew client 1 by +1s", "drift client 1 by -8% for 8s",
    ]

    private var lines: [RunDescription.Line]
    /// For how much longer requests may pause with the protections. These 5 s are for noticing a fault.
    private var allowedPause = 5 * Format.second

    package init(_ lines: [RunDescription.Line]) { self.lines = lines }

    package init(seed: UInt64) {
        var random = Randomness(seed: seed, purpose: .faults)
        let nodes: Int64 = random.choose([1, 3, 5])
        lines = [("nodes", "\(nodes)"), ("seed", "\(seed)"), ("duration", "90s")]
        var touched: Set<Int64> = []
        if nodes > 1, random.chance(perMille: 400) {
            lines.append(("at", "5s partition node \(nodes)"))
            touched.insert(nodes)
        }
        let count = random.within(1...3)
        for index in 0..<count {
            let fault = random.choose(Self.faults)
            let node = random.within(1...nodes)
            lines.append(("at", "\(10 + Self.secondsBetweenFaults * index)s \(fault.replacing("N", with: "\(node)"))"))
            if fault.contains("N") { touched.insert(node) }
        }
        // Without a quorum of untouched nodes, the pause can last from the first fault until a quarantine after the last.
        guard touched.count > (nodes - 1) / 2 else { return }
        allowedPause += SimulationOptions().usualQuarantine + Self.secondsBetweenFaults * (count - 1) * Format.second
    }

    /// Healthy servers accept no new connections for a minute, as at a quota. The client's open connections keep
    /// working.
    package static let refusedConnections = ["following", "hidden", "none"].flatMap { replicas in
        [("redis", "1"), ("redis", "3"), ("postgresql", "1"), ("mariadb", "1")].map { store, nodes in
            FaultStory([
                ("nodes", nodes), ("store", store), ("replicas", replicas), ("duration", "90s"),
                ("at", "10s block-dials node all for 60s"),
            ])
        }
    }

    /// Plays the story with requests, and with a leader.
    package func compare() throws -> [Comparison] {
        try [false, true].map { isLeader in
            let run = try RunDescription(lines + [isLeader ? ("workload", "leader") : ("rate", "5/s")])
            let unprotected = run.setting("quarantine", to: "off").setting("clock-watch", to: "off")
            return Comparison(
                command: run.command(), protected: try run.schedule().simulate().measurements,
                unprotected: try unprotected.schedule().simulate().measurements, isLeader: isLeader,
                allowedPause: allowedPause)
        }
    }
}
