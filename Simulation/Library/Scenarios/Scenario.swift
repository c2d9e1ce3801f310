/// A named situation and its expected result.
package struct Scenario: Sendable {
    package enum Expectation: Hashable, Sendable {
        /// Every guarantee holds.
        case held
        /// One of these oracles fails, after this assumption was broken.
        case inconclusive([Oracle], Assumption)
        /// This oracle fails, because the library was broken on purpose.
        case violated(Oracle)
    }

    package let name: String
    package let summary: String
    package let expected: Expectation
    /// The expected number of grants; nil if it does not matter.
    package var grants: Int?
    /// The expected number of losses that holders are notified of; nil if it does not matter.
    package var losses: Int?
    /// The situations that the run must reach.
    package var marks: [Mark] = []
    package var schedule: FaultSchedule
    /// Why the scenario cannot be run with real servers; nil if it can.
    package var simulatedOnly: String?

    /// Compares an outcome with the expectation. Returns the differences; empty if there are none.
    package func check(_ outcome: Outcome) -> [String] {
        var faults: [String] = []
        let found = outcome.worst.map { "\($0.oracle.rawValue): \($0.message)" } ?? "no failure"
        switch expected {
        case .held:
            if outcome.verdict != .held { faults.append("expected no failure; found \(found)") }
        case .inconclusive(let oracles, let assumption):
            if outcome.verdict != .inconclusive || !outcome.violations.contains(where: { oracles.contains($0.oracle) })
            {
                faults.append("expected \(oracles.map(\.rawValue).joined(separator: " or ")); found \(found)")
            } else if !outcome.violations.contains(where: { $0.excuse?.assumption == assumption }) {
                faults.append("expected a broken assumption: \(assumption.rawValue)")
            }
        case .violated(let oracle):
            if outcome.worst?.oracle != oracle { faults.append("expected \(oracle.rawValue); found \(found)") }
        }
        if let grants, outcome.grants != grants { faults.append("expected \(grants) grants; found \(outcome.grants)") }
        if let losses, outcome.losses != losses { faults.append("expected \(losses) losses; found \(outcome.losses)") }
        for mark in marks where !outcome.marks.contains(mark) { faults.append("expected: \(mark.words)") }
        return faults
    }

}

// MARK: - Construction

extension Scenario {
    /// Makes a scenario of five nodes, two clients with one worker each, a TTL of 2 s, and round trips of 1 to 3 ms.
    /// Nothing happens except the script.
    init(
        _ name: String, summary: String, expected: Expectation = .held, grants: Int? = nil, losses: Int? = nil,
        marks: [Mark] = [], seconds: Int64 = 8, simulatedOnly: String? = nil, _ make: (inout FaultSchedule) -> Void
    ) {
        var schedule = FaultSchedule(seed: 1)
        schedule.options.shortenTimes()
        schedule.options.clients = 2
        schedule.options.scripted = true
        schedule.healAt = 0
        schedule.endAt = SimulationOptions.milliseconds(seconds * 1_000)
        make(&schedule)
        schedule.faults.sort { $0.at < $1.at }
        self.name = name
        self.summary = summary
        self.expected = expected
        self.grants = grants
        self.losses = losses
        self.marks = marks
        self.schedule = schedule
        self.simulatedOnly = simulatedOnly
    }
}

extension FaultSchedule {
    /// Adds an acquire. Times are in milliseconds here, possibly with a fraction.
    mutating func acquire(
        _ worker: Int, at time: Double, wait: Int64 = 0, autoRenew: Bool = false, maximumHold: Int64 = 0,
        maximumAttempts: Int? = nil
    ) {
        // A request that does not wait would repeat split votes for seconds, and meet another state than the script means.
        let maximumAttempts = maximumAttempts ?? (wait == 0 ? 2 : 0)
        var step = Step(.acquire, at: Self.time(time), worker: worker)
        step.wait = SimulationOptions.milliseconds(wait)
        step.autoRenew = autoRenew
        step.maximumHold = SimulationOptions.milliseconds(maximumHold)
        step.maximumAttempts = maximumAttempts
        script.append(step)
    }

    mutating func then(_ action: Step.Action, worker: Int, at time: Double, ttl: Int64 = 0, delay: Int64 = 0) {
        var step = Step(action, at: Self.time(time), worker: worker)
        step.ttl = SimulationOptions.milliseconds(ttl)
        step.delay = SimulationOptions.milliseconds(delay)
        script.append(step)
    }

    mutating func fault(
        _ kind: Fault.Kind, at time: Double, nodes: [Int] = [], clients: [Int] = [], for duration: Int64 = 0,
        amount: Int64 = 0, text: String = "", direction: Fault.Direction = .both
    ) {
        var fault = Fault(kind, at: Self.time(time), nodes: nodes, clients: clients)
        fault.duration = SimulationOptions.milliseconds(duration)
        fault.amount = kind.unit == .time ? SimulationOptions.milliseconds(amount) : amount
        fault.text = text
        fault.direction = direction
        faults.append(fault)
    }

    private static func time(_ milliseconds: Double) -> Int64 { Int64(milliseconds * 1_000) * 1_000 }

    /// Restarts each node without its keys, and keeps it down for longer than the TTL. At most one node is down at a
    /// time.
    mutating func rollingRestart() {
        options.persistence = .none
        acquire(0, at: 100, autoRenew: true)
        for node in 0..<5 { fault(.nodeKill, at: Double(500 + 3_500 * node), nodes: [node], for: 2_600) }
        then(.release, worker: 0, at: 19_000)
    }

    /// Lets client 0 hold the lock on nodes 0, 1 and 2 only, from 0.2 s on. Its links to nodes 3 and 4 stay cut, so
    /// that it cannot repair them.
    mutating func holdBareMajority() {
        fault(.partition, at: 10, nodes: [3, 4], clients: [0], for: 60_000)
        acquire(0, at: 200)
    }

    /// Restarts node 0 of the bare majority without its keys, while the other client wants the lock. The holder cannot reclaim it.
    mutating func crashAmnesia() {
        options.persistence = .none
        holdBareMajority()
        fault(.partition, at: 1_000, nodes: [0], clients: [0], for: 60_000)
        fault(.nodeKill, at: 1_200, nodes: [0], for: 200)
        acquire(1, at: 1_700, maximumAttempts: 2)
    }

    /// Lets client 1 probe all nodes for longer than the TTL. Then the logs of a bare majority are switched off,
    /// client 0 gets the lock there, and the nodes restart with their logs.
    mutating func switchLogOff(for milliseconds: Int64) {
        fault(.partition, at: 10, nodes: [3, 4], clients: [0], for: 60_000)
        acquire(1, at: 200, autoRenew: true)
        fault(.nodeSettings, at: 3_500, nodes: [0, 1, 2], for: milliseconds + 150, text: "none")
        then(.release, worker: 1, at: 3_400)
        acquire(0, at: Double(3_500 + milliseconds - 200))
        // Client 1 probes again while it waits.
        if milliseconds > 1_500 { acquire(1, at: Double(3_500 + milliseconds - 150)) }
        fault(.nodeKill, at: Double(3_500 + milliseconds), nodes: [0, 1, 2], for: 200)
        acquire(1, at: Double(3_500 + milliseconds + 500))
    }

    /// Sets the clock of node 0 of the bare majority past the TTL, while the other client wants the lock.
    mutating func jumpOfBareMajority() {
        holdBareMajority()
        fault(.nodeClockJump, at: 900, nodes: [0], amount: 5_000)
        acquire(1, at: 1_500, maximumAttempts: 2)
    }

    mutating func driftBeyond() {
        options.nodeRates = Array(repeating: 200_000_000, count: 5)
        acquire(0, at: 100)
        acquire(1, at: 200, wait: 5_000)
    }
}
