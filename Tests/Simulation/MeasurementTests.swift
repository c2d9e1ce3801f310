import RedlockJSON
import RedlockSimulation
import RedlockTestSupport
import Testing

/// "What is measured" in docs/guides/simulator.md, on runs that can be worked out by hand. The first request arrives at
/// 0.1 s.
@Suite("The measurements of a run", .throttled(.computation))
struct MeasurementTests {
    /// Six jobs, each of which is due before the previous one can have ended.
    private static let crowded = "workload=job rate=1/2s work=3s duration=11s"
    private static let leader = "workload=leader ttl=3s duration=10s"

    /// Simulates one node. The settings are `NAME=VALUE`, separated by spaces.
    private func run(_ settings: String, at faults: String...) throws -> RunReport {
        let lines = "nodes=1 \(settings)".split(separator: " ").map { $0.split(separator: "=").map { String($0) } }
        let schedule = try RunDescription(lines.map { ($0[0], $0[1]) } + faults.map { ("at", $0) }).schedule()
        return RunReport(schedule, outcome: schedule.simulate(), trace: [], command: "")
    }

    private func requestCounts(of report: RunReport) -> [Int64?] {
        ["requests", "grants", "declined_requests", "failed_requests"].map(report.json.count)
    }

    /// Allows for the round trips.
    private func isAbout(_ expected: Double, _ key: String, in report: RunReport) throws -> Bool {
        abs(try report.json.seconds(key) - expected) < 0.2
    }

    @Test(
        "A request that finds the lock taken is declined, and is a finding only if it has waited", arguments: [0, 500])
    func declined(wait: Int) throws {
        let report = try run("\(Self.crowded) wait=\(wait)ms")
        #expect(requestCounts(of: report) == [6, 3, 3, 0])
        #expect(report.headline.contains("3 requests timed out") == (wait > 0))
        #expect(try isAbout(0, "longest_without_grant", in: report))
    }

    @Test("A request without a quorum has failed, and has no time to acquire")
    func failed() throws {
        let report = try run("\(Self.crowded) wait=0s", at: "0s kill node 1")
        #expect(requestCounts(of: report) == [6, 0, 0, 6])
        #expect(report.json.count("latency_p50_us") == nil)
        #expect(report.headline.hasPrefix("6 requests failed") && report.headline.hasSuffix("until the run ended"))
    }

    /// The four grants come after 0, 1, 2 and 3 s.
    @Test("The time to acquire includes the wait for other holders, and percentiles use the nearest rank")
    func latency() throws {
        let report = try run(Self.crowded)
        #expect(try isAbout(1, "latency_p50", in: report))
        #expect(try isAbout(3, "latency_p99", in: report))
    }

    @Test("The end of the run loses no lock and fails no request")
    func endOfRun() throws {
        let report = try run(Self.leader)
        #expect(requestCounts(of: report) == [3, 1, 0, 0])
        #expect(report.outcome.measurements.unansweredRequests == 2)
        #expect(report.json.count("lost_locks") == 0)
        #expect(abs(Double(report.outcome.measurements.heldTime) / 1e9 - 9.9) < 0.05)
    }

    @Test(
        "A lock is lost once, whether its holder is told, is killed or sleeps through the expiry",
        arguments: ["partition client 1", "kill client 1", "pause client 1", "pause client 1 for 5s"])
    func lostLock(fault: String) throws {
        let report = try run(Self.leader, at: "2s \(fault)")
        #expect(["lost_locks", "grants", "overlaps"].map(report.json.count) == [1, 2, 0])
        #expect(!report.headline.contains("until the run ended"))
    }

    @Test("The late write of a paused holder is stale, unless fencing refuses it", arguments: [false, true])
    func lateWrite(isFenced: Bool) throws {
        let report = try run("\(Self.leader) fencing=\(isFenced ? "on" : "off")", at: "2s pause client 1 for 5s")
        #expect(report.json.count("stale_writes") == (isFenced ? 0 : 1))
        #expect(report.outcome.measurements.fencedWrites == (isFenced ? 1 : 0))
    }

    @Test(
        "For a rare job, an outage lasts from the first failed request to the last", arguments: [(10, 3.0), (30, 20)])
    func rareJob(downtime: Int, outage: Double) throws {
        // The request at 10 s waits for the node until 13 s.
        let report = try run(
            "workload=job rate=1/10s work=1s wait=0s quarantine=off duration=60s",
            at: "3s kill node 1 for \(downtime)s", "43s kill node 1")
        #expect(try isAbout(outage, "longest_without_grant", in: report))
    }

    @Test("Requests that a dead holder's key keeps out are declined, and count as an outage")
    func deadHolder() throws {
        let report = try run("\(Self.crowded) wait=0s", at: "1s kill client 1")
        #expect(requestCounts(of: report) == [6, 1, 5, 0])
        #expect(try isAbout(8, "longest_without_grant", in: report))
    }

    @Test("A request that is granted long after its wait is overdue")
    func overdueGrant() async throws {
        let columns = try await Simulator().experiment(
            "--nodes 1 --workload job --rate 1/10s --work 10ms --wait 1s --at '5s restart node 1' --duration 60s --seeds 1"
        )
        #expect(columns["failed_requests"]?.compactMap(Double.init) == [0])
        // The jobs of 10, 20 and 30 s wait until 42 s, which is more than 1 s and 3 s.
        #expect(columns["unavailability_percent"]?.compactMap(Double.init) == [50])
    }

    /// Without a wait, the jobs of 0.1, 4.1 and 8.1 s hold the lock for 8.9 of 11 s.
    @Test("An experiment gives each measurement in the unit of its column")
    func columns() async throws {
        let columns = try await Simulator().experiment(
            "--nodes 1 --workload job --rate 1/2s --work 3s --duration 11s --vary wait=0s,1m --seeds 2")
        let table: [(column: String, values: [Double], tolerance: Double)] = [
            ("grants", [3, 4], 0), ("declined_requests", [3, 0], 0), ("runs_with_failed_request", [0, 0], 0),
            ("granted_percent", [50, 66.7], 0.1), ("availability_percent", [100, 100], 0.1),
            ("held_percent", [81, 99], 2), ("latency_p99_ms", [0, 3_000], 200),
        ]
        for (column, values, tolerance) in table {
            let measured = try #require(columns[column]).compactMap(Double.init)
            #expect(measured.elementsEqual(values) { abs($0 - $1) <= tolerance }, "\(column): \(measured)")
        }
    }

    /// Runs of 100 s on one node. Without a wait, a lock whose offered load is 1 grants half of the requests (Erlang B).
    /// A client that works for 1 s and rests for 1.25 s holds the lock for 44 % of the time.
    @Test(
        "Each column of the table has its true value",
        arguments: [
            ("--rate 9/s --locks 1 --work 100ms --wait 1m", "unavailability_percent", 0...0),
            ("--rate 5/s --locks 1 --work 1s --wait forever", "granted_percent", 18...22),
            ("--rate 5/s --wait 1m --at '50s kill node 1'", "unavailability_percent", 0...0),
            ("--rate 5/s --wait 1s --at '50s pause client all'", "unavailability_percent", 47...53),
            ("--rate 2/s --latency 500ms", "unavailability_percent", 0...0),
            ("--rate 5/s --locks 1 --work 200ms", "granted_percent", 47...53),
            ("--rate 5/s --at '50s kill node 1'", "unavailability_percent", 47...53),
            ("--rate 5/s --at '50s kill node 1'", "longest_without_grant_s", 49...50),
            ("--workload job --rate 1/10s --work 1s --at '45s kill node 1'", "availability_percent", 50...50),
            (
                "--workload job --rate 1/10s --work 1s --at '5s pause node 1 for 30s' --at '85s kill node 1'",
                "availability_percent", 90...90
            ),
            ("--workload job --rate 1/10s --work 1m", "availability_percent", 100...100),
            ("--clients 1 --work 1s", "held_percent", 43...46),
        ] as [(String, String, ClosedRange<Double>)])
    func trueValue(options: String, column: String, range: ClosedRange<Double>) async throws {
        let columns = try await Simulator().experiment("--nodes 1 --duration 100s --seeds 2 \(options)")
        #expect(range.contains(try #require(columns[column]?.first.flatMap(Double.init))))
    }

    @Test("The workload names the rest between two jobs, unless they have a rate")
    func rest() throws {
        func namesRest(_ settings: String) throws -> Bool {
            try Explanation.setup(of: run(settings).schedule).joined().contains("resting 1 s to 1.5 s between runs")
        }
        #expect(try namesRest("workload=job duration=1s"))
        #expect(try !namesRest(Self.crowded))
    }

    @Test("Availability is reported only for request workloads, and held time only for those without a rate")
    func emptyColumns() async throws {
        let columns = try await Simulator().experiment(
            "--nodes 1 --vary workload=leader,requests --duration 2s --seeds 2")
        #expect(columns["availability_percent"]?.map(\.isEmpty) == [true, false])
        #expect(columns["held_percent"]?.map(\.isEmpty) == [false, true])
    }
}
