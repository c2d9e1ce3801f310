/// A random run with one period in which all of 1, 3 or 5 nodes, or a majority, are slow. Each story is simulated with
/// the default settings, and with a textbook client that waits 5 s for each reply. The baseline waits this long because
/// a baseline with the library's own timeouts would hide the cost of those timeouts.
package struct SlowStory: Sendable {
    private enum Kind: CaseIterable { case pause, delay, slowDisk, pauseUnderLoad, errors }

    private static let start: Int64 = 5
    /// The seconds after the fault. Requests that fail in them show an overload that sustains itself.
    private static let aftermath: Int64 = 20

    private var lines: [RunDescription.Line]
    private var seconds: Int64
    private var requestsPerMinute: Int64 = 1_200
    private var clients = 3
    private var locks = 10_000

    package init(seed: UInt64) {
        var random = Randomness(seed: seed, purpose: .faults)
        let nodes: Int64 = random.choose([1, 3, 5])
        let slow = (1...random.choose([nodes, nodes / 2 + 1])).map { "\($0)" }.joined(separator: ",")
        let milliseconds = random.within(300...1_000)
        lines = [("nodes", "\(nodes)"), ("seed", "\(seed)")]
        if nodes > 1, random.chance(perMille: 250) { lines.append(("at", "1s kill node \(nodes)")) }
        seconds = random.within(1...4)
        var fault = "pause node \(slow)"
        switch random.choose(Kind.allCases) {
        case .pause: break
        case .delay:
            fault = "delay node \(slow) by \(milliseconds)ms"
            seconds = 40
            requestsPerMinute = 360
        case .slowDisk:
            fault = "slow-disk node \(slow) by \(milliseconds)ms"
            seconds = 60
            // With two writes for each request, the disk is busy for 40 % of the time.
            requestsPerMinute = 12_000 / milliseconds
        case .pauseUnderLoad:
            // About 100 commands a second use 30 to 60 % of a node.
            lines.append(("at", "1s slow node all by \(random.within(3...6))ms"))
            requestsPerMinute = 2_400
            clients = 12
        case .errors:
            fault = "fail node \(slow) with MISCONF"
            seconds = random.within(1...2)
            // With few resources, a leftover key blocks later requests.
            locks = 8
        }
        lines.append(("at", "\(Self.start)s \(fault) for \(seconds)s"))
        lines.append(("duration", "\(Self.start + seconds + Self.aftermath)s"))
    }

    /// Plays the story with a leader, and with requests. Returns each way in which the patient client did better, with
    /// its command line.
    package func costs() throws -> [String] {
        let leader = try play([("workload", "leader")])
        let requests = try play([("rate", "\(requestsPerMinute)/1m"), ("clients", "\(clients)"), ("locks", "\(locks)")])
        var costs = [leader, requests].filter { !$0.ours.overlaps.isEmpty }.map { "two holders: \($0.command)" }
        if leader.ours.lostLocks > leader.patient.lostLocks { costs.append("leader stopped: \(leader.command)") }
        let missed = requests.patient.latencies.count - requests.ours.latencies.count
        let duringFault = requestsPerMinute * seconds / 60
        if missed > duringFault / 10 + 2 { costs.append("\(missed) fewer grants: \(requests.command)") }
        return costs
    }

    private func play(_ workload: [RunDescription.Line]) throws -> (
        command: String, ours: Measurements, patient: Measurements
    ) {
        let run = try RunDescription(lines + workload)
        let patient = run.withPatientClient
        return (
            run.command(), try run.schedule().simulate().measurements, try patient.schedule().simulate().measurements
        )
    }
}

extension RunDescription {
    /// The same run with a textbook client that waits 5 s for each answer.
    var withPatientClient: RunDescription {
        setting("lock", to: "textbook").setting("quarantine", to: nil).setting("durable", to: nil).setting(
            "node-timeout", to: "5s")
    }
}
