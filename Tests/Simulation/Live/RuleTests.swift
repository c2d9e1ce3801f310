import RedlockSimulation
import RedlockTestSupport
import Testing

@testable import RedlockLive

/// A planted bug reaches only the first mistake that its rule looks for. These records reach the others, without
/// servers.
@Suite("The rules of a check, on written records", .throttled(.computation))
struct RuleTests {
    /// The records of a run on three nodes. Clients and locks count from 1, and times are in seconds.
    private struct Run {
        private var records: [LiveRecord] = []
        private var verdict = LiveVerdict()
        var stall: Int64 = 0

        mutating func ask(client: Int, lock: Int, at time: Double) {
            report(.asked, client: client, lock: lock, at: time)
        }

        mutating func grant(client: Int, lock: Int, at time: Double, until end: Double) {
            ask(client: client, lock: lock, at: time)
            report(.granted, client: client, lock: lock, at: time, until: end)
        }

        mutating func report(_ kind: ClientReport.Kind, client: Int, lock: Int, at time: Double, until end: Double = 0)
        {
            var report = ClientReport(kind, at: Int64(time * 1e9))
            report.resource = lock - 1
            report.value = Int64(end * 1e9)
            records.append(LiveRecord(.report(report), at: report.at, client: client - 1))
        }

        /// - Parameter expiries: When the key expires on each node.
        mutating func read(lock: Int, at time: Double, expiries: [Double]) {
            for (node, expiry) in expiries.enumerated() {
                let contents: [LiveRecord.Content] = [
                    .key(node: node, resource: lock - 1, ownerID: "owner"),
                    .expiry(node: node, resource: lock - 1, milliseconds: Int64((expiry - time) * 1e3)),
                ]
                records += contents.map { LiveRecord($0, at: Int64(time * 1e9)) }
            }
        }

        mutating func removeKeys(lock: Int, at time: Double) {
            records += (0..<3).map {
                LiveRecord(.key(node: $0, resource: lock - 1, ownerID: ""), at: Int64(time * 1e9))
            }
        }

        /// The adapter answers `busy`.
        mutating func refuse(client: Int, lock: Int, at time: Double) {
            ask(client: client, lock: lock, at: time)
            report(.refused, client: client, lock: lock, at: time + 0.1)
        }

        mutating func overlap(from start: Double, to end: Double) {
            verdict.outcome.measurements.overlaps.append(Int64(start * 1e9)...Int64(end * 1e9))
            verdict.outcome.measurements.overlapResources.append(0)
        }

        mutating func send(client: Int, lock: Int?, at time: Double) {
            let command = LiveRecord.Content.command(node: 0, resource: lock.map { $0 - 1 })
            records.append(LiveRecord(command, at: Int64(time * 1e9), client: client - 1))
        }

        func result(of name: String) throws -> Finding.Result {
            let rule = try #require(Rule.all.first { $0.name == name })
            let result = LiveResult(
                verdict: verdict, schedule: try RunDescription(text: rule.script(NodeCount(count: 3))).plan(),
                notes: [], leaks: [], lateness: stall, isInterrupted: false, records: records, start: 0)
            return try ConformanceCheck.judge(result, by: rule).result
        }
    }

    @Test(
        "A validity is compared with the keys of a quorum",
        arguments: [([60, 59, 60], .passed), ([59, 60, 59], .failed), ([60, 60], .inconclusive)]
            as [([Double], Finding.Result)])
    func quorumOfKeys(expiries: [Double], result: Finding.Result) throws {
        var run = Run()
        run.grant(client: 1, lock: 1, at: 0, until: 60)
        run.grant(client: 2, lock: 2, at: 0, until: 12)
        run.read(lock: 1, at: 0.5, expiries: expiries)
        run.read(lock: 2, at: 0.5, expiries: [12, 12, 12])
        run.report(.extended, client: 2, lock: 2, at: 4, until: 16)
        run.read(lock: 2, at: 4.5, expiries: [16, 16, 16])
        #expect(try run.result(of: "lease-end") == result)
    }

    @Test(
        "A refusal fails a rule about keys only if a quorum was seen to have the key",
        arguments: [
            ("release", 2, 1), ("renewal-owner", 3, 1), ("atomic-expiry", 2, 1), ("after-crash", 2, 1),
            ("after-restart", 1, 3),
        ],
        [(0, .inconclusive), (1, .inconclusive), (2, .failed)] as [(Int, Finding.Result)])
    func refusal(_ rule: (name: String, waiter: Int, lock: Int), _ seen: (nodes: Int, result: Finding.Result)) throws {
        var run = Run()
        for lock in 1...3 { run.grant(client: 1, lock: lock, at: 0, until: 4) }
        run.read(lock: 1, at: 0.5, expiries: [4, 4, 4])
        run.read(lock: 1, at: 2.5, expiries: [6, 6, 6])
        run.removeKeys(lock: 1, at: 4.7)
        if rule.waiter == 3 { run.grant(client: 2, lock: 1, at: 5, until: 9) }
        run.read(lock: rule.lock, at: 5, expiries: Array(repeating: 9, count: seen.nodes))
        run.refuse(client: rule.waiter, lock: rule.lock, at: 9.8)
        #expect(try run.result(of: rule.name) == seen.result)
    }

    @Test(
        "A late release is blamed only for a key that was seen to disappear before its expiry",
        arguments: ["release-owner", "unique-owner"],
        [(30, 4.5, .failed), (4.5, 4.5, .inconclusive), (30, 20, .inconclusive)] as [(Double, Double, Finding.Result)])
    func lateRelease(rule: String, key: (expiry: Double, removal: Double, result: Finding.Result)) throws {
        var run = Run()
        run.grant(client: 1, lock: 1, at: 0, until: 2)
        run.grant(client: 2, lock: 1, at: 3, until: 30)
        run.read(lock: 1, at: 3.1, expiries: [key.expiry, key.expiry, key.expiry])
        run.removeKeys(lock: 1, at: key.removal)
        run.grant(client: 3, lock: 1, at: 6, until: 30)
        #expect(try run.result(of: rule) == key.result)
    }

    @Test("Two requests of one process must not hold a lock at once", arguments: [(35, true), (5.8, false)])
    func reentrantLock(firstEnd: Double, fails: Bool) throws {
        var run = Run()
        run.grant(client: 1, lock: 1, at: 0, until: 30)
        run.grant(client: 1, lock: 3, at: 5, until: firstEnd)
        run.grant(client: 1, lock: 3, at: 6, until: 36)
        #expect(try (run.result(of: "unique-owner") == .failed) == fails)
    }

    @Test("An error reply must not count as a renewal")
    func renewalByErrors() throws {
        var run = Run()
        run.grant(client: 1, lock: 3, at: 0, until: 30)
        run.grant(client: 2, lock: 2, at: 0, until: 4)
        run.ask(client: 1, lock: 1, at: 2.5)
        #expect(try run.result(of: "error-reply") == .passed)
        run.report(.extended, client: 2, lock: 2, at: 3.5, until: 7.5)
        #expect(try run.result(of: "error-reply") == .failed)
    }

    @Test(
        "A lock that is free after a crash passes only if it had been renewed",
        arguments: [(6.0, Finding.Result.passed), (4.0, .notApplicable)])
    func crashWithoutRenewal(expiry: Double, result: Finding.Result) throws {
        var run = Run()
        run.grant(client: 1, lock: 1, at: 0, until: 4)
        run.read(lock: 1, at: 0.5, expiries: [4, 4, 4])
        run.read(lock: 1, at: 2.5, expiries: [expiry, expiry, expiry])
        run.grant(client: 2, lock: 1, at: 9, until: 13)
        #expect(try run.result(of: "after-crash") == result)
    }

    @Test(
        "Two holders fail any rule, unless nodes have lost the key less than a TTL ago",
        arguments: [
            ("slow-server", 4, .failed), ("slow-server", 3.01, .survived), ("empty-restart", 4, .notSurvived),
            ("failover", 4, .notSurvived), ("clock-jump", 4, .notSurvived), ("empty-restart", 14, .failed),
        ] as [(String, Double, Finding.Result)])
    func twoHolders(rule: String, end: Double, result: Finding.Result) throws {
        var run = Run()
        run.grant(client: 1, lock: 1, at: 0, until: 15)
        run.grant(client: 2, lock: 1, at: 3, until: 15)
        run.overlap(from: 3, to: end)
        #expect(try run.result(of: rule) == result)
    }

    @Test(
        "A renewal must not fail on healthy nodes, unless the machine has stalled",
        arguments: [(Int64(50), Finding.Result.failed), (51, .inconclusive)])
    func failedRenewal(stall: Int64, result: Finding.Result) throws {
        var run = Run()
        run.stall = stall * Format.millisecond
        run.grant(client: 1, lock: 1, at: 0, until: 4)
        run.report(.lost, client: 1, lock: 1, at: 1.3)
        #expect(try run.result(of: "after-crash") == result)
    }

    @Test("A key may stay if the release was stuck behind a handshake")
    func stuckRelease() throws {
        var run = Run()
        run.grant(client: 1, lock: 1, at: 0, until: 30)
        run.ask(client: 4, lock: 3, at: 2)
        run.send(client: 4, lock: 3, at: 2)
        run.read(lock: 3, at: 2.01, expiries: [32])
        run.report(.refused, client: 4, lock: 3, at: 2.3)
        #expect(try run.result(of: "cleanup") == .failed)
        run.send(client: 4, lock: nil, at: 2.05)
        #expect(try run.result(of: "cleanup") == .passed)
    }
}
