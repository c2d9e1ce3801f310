import RedlockCommandSupport

/// An experiment that injects one fault into a single node, at growing sizes.
///
/// A test of only one size would miss a sharp rise in failures at a nearby size. So each size is simulated with the
/// default settings, and with a textbook client that waits 5 s. Nothing may fail up to the curve's limit, and the
/// service must recover at every size.
package struct Curve: Sendable {
    /// One run, with this library and with the patient client.
    struct Sample: Sendable {
        let command: String
        /// Failed requests and lost locks.
        let failures: Int
        let patientFailures: Int
        let hasRecovered: Bool
    }

    let name: String
    /// What the sizes measure, as the title of an axis.
    var quantity = "length of the fault"
    let unit: String
    /// In ascending order.
    let sizes: [Double]
    /// The largest size at which no request fails and no lock is lost.
    let limit: Double
    /// The descriptions that are played for a size.
    let stories: @Sendable (Double) -> [String]

    private static let seeds = 1...3
    /// The end of each run, in which the service must work again.
    private static let recoveryWindow = 10 * Format.second

    func label(_ size: Double) -> String { "\(Format.number(size)) \(unit)" }

    package func measure() throws -> CurveResult {
        try CurveResult(curve: self, points: sizes.map { ($0, try samples(at: $0)) })
    }

    private func samples(at size: Double) throws -> [Sample] {
        try stories(size).flatMap { story in
            try Self.seeds.map { try Self.play(RunDescription(text: "nodes 1\nseed \($0)\n\(story)")) }
        }
    }

    private static func play(_ run: RunDescription) throws -> Sample {
        let schedule = try run.schedule()
        let ours = schedule.simulate().measurements
        let patient = try run.withPatientClient.setting("connect-timeout", to: "5s").schedule().simulate().measurements
        return Sample(
            command: run.command(), failures: ours.failedRequests + ours.lostLocks,
            patientFailures: patient.failedRequests + patient.lostLocks, hasRecovered: hasRecovered(ours, in: schedule))
    }

    /// Nine grants for ten requests are enough, because a request may find its lock taken, or arrive just before the
    /// end.
    private static func hasRecovered(_ measurements: Measurements, in schedule: FaultSchedule) -> Bool {
        let start = schedule.endAt - recoveryWindow
        let arrivals = schedule.options.load?.requests(in: schedule).map(\.at) ?? schedule.script.map(\.at)
        let requests = arrivals.count { $0 >= start }
        let grants = measurements.leases.count { $0.lowerBound >= start }
        return 10 * grants >= 9 * requests
    }
}

extension Curve {
    package static let all = [
        // On a server that is not declared durable, requests fail after a restart of any length.
        Curve(name: "Restart (durable)", unit: "s", sizes: outages, limit: 4) {
            ["persistence aof-always\ndurable on\n" + requests(during: "restart node 1", seconds: $0)]
        },
        Curve(name: "Stall", unit: "s", sizes: outages, limit: 5) { [requests(during: "pause node 1", seconds: $0)] },
        Curve(
            name: "Latency", quantity: "mean round-trip time", unit: "s",
            sizes: [0.25, 0.5, 0.75, 1, 1.25, 1.5, 1.75, 2], limit: 0.75
        ) {
            [requests(during: "delay node 1 by \(Format.number($0))s", seconds: 30)]
        },
        Curve(
            name: "Fleet", quantity: "number of leaders", unit: "leaders", sizes: [4, 8, 12, 16, 24, 32, 40, 48, 64],
            limit: 64
        ) { size in
            ["pause node 1", "restart node 1"].map { leaders(Int(size), during: $0) }
        },
    ]

    private static let outages = [0.5, 1, 2, 3, 4, 5, 6, 10, 20]

    /// The service has 10 s to recover before the window begins.
    private static func requests(during fault: String, seconds: Double) -> String {
        """
        rate 10/s
        locks 10000
        at 5s \(fault) for \(Format.number(seconds))s
        duration \(Format.number(seconds + 25))s
        """
    }

    /// Each process holds a lock of its own, and asks for a second one a minute after the fault, when the quarantine
    /// has ended. Expensive connections stand for a larger fleet than the simulator can run: one leader is like 100
    /// whose TLS handshakes take 1 ms. The processes start one after the other, and the node shows its replicas,
    /// because otherwise the routine dials would overload the node before the fault.
    private static func leaders(_ count: Int, during fault: String) -> String {
        let steps = (1...count).map { client in
            let start = client * 15_000 / count
            return """
                at 0s kill client \(client) for \(start)ms
                at \(start + 100)ms client \(client) acquires lock \(client)
                at \(83_000 + client * 5_000 / count)ms client \(client) acquires lock \(count + client) worker 2
                """
        }
        return """
            clients \(count)
            job-clients \(count)
            workers 2
            locks \(2 * count)
            duration 93s
            at 19s slow-accept node 1 by 100ms
            at 20s \(fault) for 3s
            \(steps.joined(separator: "\n"))
            """
    }
}
