import RedlockSimulation
import RedlockTestSupport
import Testing

@testable import RedlockLive
@testable import RedlockSimulationTests

/// Observations written by hand. The checker must find the violation in each, and nothing else.
@Suite("The verdict of live runs", .throttled(.computation))
struct LiveReadingTests {
    /// Milliseconds in nanoseconds.
    private static func time(_ milliseconds: Int64) -> Int64 { milliseconds * 1_000_000 }

    private struct Story {
        var schedule = FaultSchedule(seed: 1)
        var records: [LiveRecord] = []
        var probes: [[LiveHistory.Probe]] = Array(repeating: [], count: 5)

        init() {
            schedule.options.shortenTimes()
            schedule.options.clients = 2
            schedule.options.scripted = true
        }

        mutating func report(
            _ kind: ClientReport.Kind, client: Int, at: Int64, hold: Int = 1, value: Int64 = 0, other: Int64 = 0
        ) {
            var report = ClientReport(kind, at: time(at))
            report.hold = hold
            report.value = time(value)
            report.other = time(other)
            records.append(LiveRecord(.report(report), at: time(at), client: client, epoch: 1))
        }

        mutating func attempt(_ token: String, client: Int, at: Int64) {
            records.append(LiveRecord(.attempt(ownerID: token, resource: 0), at: time(at), client: client))
        }

        mutating func key(_ token: String, nodes: [Int], at: Int64) {
            for node in nodes {
                records.append(LiveRecord(.key(node: node, resource: 0, ownerID: token), at: time(at)))
            }
        }

        mutating func look(at moments: [Int64]) {
            for node in probes.indices {
                probes[node] += moments.map { LiveHistory.Probe(from: time($0), to: time($0) + 1_000) }
            }
        }

        mutating func add(_ content: LiveRecord.Content, at: Int64) {
            records.append(LiveRecord(content, at: time(at)))
        }

        func verdict() -> LiveVerdict {
            LiveReading(schedule, start: 0, end: time(10_000), records: records, probes: probes).check()
        }
    }

    /// Client 0 holds from 100 to 2,080 ms, and client 1 holds from `second` on.
    private static func twoHolders(second: Int64) -> Story {
        var story = Story()
        story.attempt("a", client: 0, at: 95)
        story.report(.granted, client: 0, at: 100, value: 2_080)
        story.attempt("b", client: 1, at: second - 5)
        story.report(.granted, client: 1, at: second, value: second + 1_980)
        return story
    }

    @Test("two consecutive holders are not a violation")
    func held() {
        let verdict = Self.twoHolders(second: 2_080).verdict()
        #expect(verdict.outcome.verdict == .held)
        #expect(verdict.outcome.grants == 2)
        #expect(verdict.outcome.grantsPerClient == [1, 1])
    }

    @Test("two leases that are valid at once are an overlap, which only an earlier fault can excuse")
    func overlap() {
        var story = Self.twoHolders(second: 2_079)
        #expect(story.verdict().outcome.worst?.oracle == .overlap)
        #expect(story.verdict().outcome.verdict == .violated)
        story.add(.clockSet(node: 0, by: Self.time(500)), at: 3_000)
        #expect(story.verdict().outcome.verdict == .violated, "what breaks later explains nothing")
        story.add(.clockSet(node: 0, by: Self.time(500)), at: 1_000)
        #expect(story.verdict().outcome.verdict == .inconclusive)
        #expect(story.verdict().outcome.worst?.excuse?.assumption == .clockSteps)
    }

    @Test(
        "a restart excuses an overlap only if it took the keys of a holder that could not restore them in the quarantine"
    )
    func restart() {
        func verdict(lostAt: Int64, survivors: [Int] = [], isPaused: Bool = true, quarantine: Int64 = Self.time(3_000))
            -> Verdict
        {
            var story = Story()
            story.schedule.options = SimulationOptions()
            story.schedule.options.quarantine = quarantine
            if isPaused { story.schedule.faults = [Fault(.pauseClient, at: 0, clients: [0], for: Self.time(9_000))] }
            story.attempt("a", client: 0, at: 3_995)
            story.report(.granted, client: 0, at: 4_000, value: 33_000)
            story.key("a", nodes: survivors, at: 4_010)
            for node in 0..<5 where !survivors.contains(node) { story.add(.keysLost(node, isSeen: true), at: lostAt) }
            story.attempt("b", client: 1, at: 8_495)
            story.report(.granted, client: 1, at: 8_500, value: 38_000)
            return story.verdict().outcome.verdict
        }
        #expect(verdict(lostAt: 5_000) == .inconclusive)
        #expect(verdict(lostAt: 5_000, quarantine: SimulationOptions.automatic) == .violated)
        #expect(verdict(lostAt: 500) == .violated, "before the lock was taken")
        #expect(verdict(lostAt: 6_000) == .violated, "granted in the quarantine")
        #expect(verdict(lostAt: 5_000, survivors: [0, 1, 2]) == .violated, "a quorum has the key")
        #expect(verdict(lostAt: 5_000, isPaused: false) == .violated)
    }

    @Test("a lease ends on release, loss or client exit", arguments: ["release", "loss", "death"])
    func closed(how: String) {
        var story = Self.twoHolders(second: 1_000)
        switch how {
        case "release": story.report(.releasing, client: 0, at: 900, value: 2_080)
        case "loss": story.report(.lost, client: 0, at: 900, value: 2_080)
        default: story.records.append(LiveRecord(.clientGone, at: Self.time(900), client: 0, epoch: 1))
        }
        #expect(story.verdict().outcome.verdict == .held)
    }

    @Test("an extension lengthens the time in which a second grant is an overlap")
    func extended() {
        var story = Self.twoHolders(second: 2_500)
        story.report(.extended, client: 0, at: 1_000, value: 2_980)
        #expect(story.verdict().outcome.worst?.oracle == .overlap)
    }

    @Test("extending a lease that was already found invalid is reported as a violation")
    func resurrection() {
        var story = Self.twoHolders(second: 6_000)
        story.report(.writeRefused, client: 0, at: 2_100)
        story.report(.extended, client: 0, at: 2_200, value: 4_000)
        #expect(story.verdict().outcome.worst?.oracle == .resurrection)
    }

    @Test("a valid lease whose key is missing on a majority is detected")
    func margin() {
        var story = Self.twoHolders(second: 6_000)
        story.look(at: [50, 150, 1_000, 2_000, 2_200])
        story.key("a", nodes: [0, 1, 2], at: 150)
        #expect(story.verdict().outcome.verdict == .held)
        #expect(story.verdict().outcome.leastMargin == 1)
        story.key("", nodes: [0], at: 2_200)
        #expect(story.verdict().outcome.verdict == .held, "after its end it may go")
        story.key("", nodes: [2], at: 2_000)
        #expect(story.verdict().outcome.worst?.oracle == .quorumMargin)
        #expect(story.verdict().outcome.leastMargin == 0)
    }

    @Test("a write after a later grant is stale; a pause of the holder explains it")
    func staleWrite() {
        var story = Self.twoHolders(second: 2_200)
        story.report(.written, client: 0, at: 2_300, value: 1_000, other: 2_299)
        #expect(story.verdict().outcome.worst?.oracle == .staleWrite)
        #expect(story.verdict().outcome.verdict == .violated)
        story.records.removeLast()
        story.report(.written, client: 0, at: 2_300, value: 1_000, other: 1_000)
        #expect(story.verdict().outcome.verdict == .inconclusive)
        #expect(story.verdict().outcome.worst?.excuse?.assumption == .promptWrites)
    }

    @Test("fencing tokens rise, and the resource uses them to refuse a late write")
    func fencing() {
        func story(_ first: Int64, _ second: Int64) -> Story {
            var story = Story()
            story.schedule.options.fencedClients = 2
            story.report(.asked, client: 0, at: 90)
            story.attempt("a", client: 0, at: 95)
            story.report(.granted, client: 0, at: 100, value: 2_080, other: first)
            story.report(.asked, client: 1, at: 2_400)
            story.attempt("b", client: 1, at: 2_405)
            story.report(.granted, client: 1, at: 2_410, value: 4_380, other: second)
            story.report(.written, client: 1, at: 2_500, value: 2_500, other: 2_500)
            story.report(.written, client: 0, at: 2_600, value: 1_000, other: 1_000)
            return story
        }
        let good = story(1, 2).verdict()
        #expect(good.outcome.verdict == .held)
        #expect(good.outcome.measurements.fencedWrites == 1)
        let bad = story(2, 1).verdict()
        #expect(bad.outcome.violations.contains { $0.oracle == .fencingOrder })
        #expect(bad.outcome.violations.contains { $0.oracle == .outOfOrderWrite })
        #expect(bad.outcome.verdict == .violated)
        #expect(story(2, 2).verdict().outcome.worst?.oracle == .fencingOrder)
        #expect(story(1, 0).verdict().outcome.worst?.oracle == .answers, "asked for, and not given")
    }

    @Test("one token for two locks is noticed")
    func ownerIDReuse() {
        var story = Story()
        story.attempt("a", client: 0, at: 95)
        story.report(.granted, client: 0, at: 100, value: 2_080)
        story.report(.releasing, client: 0, at: 200, value: 2_080)
        story.report(.granted, client: 0, at: 300, hold: 2, value: 2_280)
        #expect(story.verdict().outcome.worst?.oracle == .ownerIDReuse)
    }

    @Test("a machine that stalls beyond the node timeout excuses missing grants, and never a second holder")
    func stalledMachine() {
        func verdict(second: Int64, beyondTimeout: Int64) -> LiveVerdict {
            var story = Self.twoHolders(second: second)
            let stall = story.schedule.options.nodeTimeout + beyondTimeout
            story.records.append(LiveRecord(.starved("0", stall: stall), at: Self.time(9_000)))
            return story.verdict()
        }
        let timely = verdict(second: 3_000, beyondTimeout: 0)
        #expect(timely.outcome.worst?.oracle == .liveness && timely.isProgressChecked)
        let stalled = verdict(second: 3_000, beyondTimeout: 1)
        #expect(stalled.outcome.verdict == .held && !stalled.isProgressChecked)
        #expect(verdict(second: 1_000, beyondTimeout: 1).outcome.verdict == .violated)
    }

    @Test("a leftover key, a key without expiry, a starved resource and a hung client are noticed")
    func rest() {
        for (content, oracle) in [
            (LiveRecord.Content.keyLeft(node: 1, resource: 0, milliseconds: 5), Oracle.orphanKey),
            (.strangeExpiry(node: 1, resource: 0, milliseconds: -1), .orphanKey), (.starved("0", stall: 0), .liveness),
            (.unanswered, .answers),
        ] {
            var story = Self.twoHolders(second: 3_000)
            story.records.append(LiveRecord(content, at: Self.time(9_000), client: 0))
            #expect(story.verdict().outcome.worst?.oracle == oracle)
            #expect(story.verdict().outcome.verdict == .violated)
        }
    }
}
