import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite("Faults of growing size", .throttled(.computation))
struct CurveTests {
    private static let requests = "rate 2/s\nduration 25s"
    private static let holder =
        "ttl 6s\nat 0s client 1 acquires\nat 16s client 2 acquires lock 2\nlocks 2\nduration 25s"

    private func stalls(of sizes: [Double], under workload: String, limit: Double) throws -> CurveResult {
        let curve = Curve(name: "Stall", unit: "s", sizes: sizes, limit: limit) {
            ["\(workload)\nat 1s pause node 1 for \(Format.number($0))s"]
        }
        return try curve.measure()
    }

    @Test("A failed request or a lost lock is a problem only up to the limit", arguments: [requests, holder])
    func earlyFailure(workload: String) throws {
        #expect(try stalls(of: [1, 9], under: workload, limit: 1).problems == [])
        let problems = try stalls(of: [1, 9], under: workload, limit: 9).problems
        #expect(problems.map { $0.hasPrefix("Stall: failures at 9 s") } == [true])
    }

    @Test("An outage that lasts is a problem even beyond the limit", arguments: [requests, holder])
    func recovery(workload: String) throws {
        let problems = try stalls(of: [1, 30], under: workload, limit: 1).problems
        #expect(problems.map { $0.hasPrefix("Stall: no recovery at 30 s") } == [true])
    }

    @Test("The chart has no empty panel, and the textbook lock has the first colour, as in the other charts")
    func chart() throws {
        let curves = try [[1, 9], [1]].map { try stalls(of: $0, under: Self.holder, limit: 1) }
        let legend = CurveResult.chart(of: curves).matches(of: />Lock: ([a-z-]*)/).map(\.1)
        #expect(legend == ["textbook", "swift-redlock"])
    }

    @Test("A fleet bears the cost of its connections while the node has no outage")
    func fleetWithoutOutage() throws {
        let fleet = try #require(Curve.all.first { $0.name == "Fleet" })
        var schedule = try RunDescription(text: "nodes 1\n" + fleet.stories(32)[0]).schedule()
        schedule.faults.removeAll { $0.kind == .pauseNode }
        let outcome = schedule.simulate()
        #expect(outcome.grants == 64)
        #expect(outcome.losses == 0)
    }

    @Test("The limit of each curve is one of the sizes that are played")
    func playedLimit() {
        for curve in Curve.all { #expect(curve.sizes.contains(curve.limit), "\(curve.name)") }
    }
}
