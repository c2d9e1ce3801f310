import RedlockCore
import Testing

@testable import RedlockSimulation

/// For each oracle, a history that breaks its promise and a similar one that keeps it.
@Suite("The checker")
struct CheckerTests {
    private struct Pair {
        var broken: HistoryStory
        var kept: HistoryStory
        var end: Int64 = 10_000
    }

    private static func pair(
        workersPerClient: Int = 1, end: Int64 = 10_000, _ tell: (inout HistoryStory, _ isBroken: Bool) -> Void
    ) -> Pair {
        var broken = HistoryStory(workersPerClient: workersPerClient)
        tell(&broken, true)
        var kept = HistoryStory(workersPerClient: workersPerClient)
        tell(&kept, false)
        return Pair(broken: broken, kept: kept, end: end)
    }

    private static func stories(of oracle: Oracle) -> Pair {
        switch oracle {
        case .overlap: pair { $0.twoHolders(second: $1 ? 2_077 : 2_078) }
        case .quarantine:
            pair { story, isBroken in
                story.meet(0, 0, run: "a", record: "a 1 empty 0", at: 50)
                story.meet(0, 0, run: "a", at: 60)
                story.hold(0, at: isBroken ? 4_000 : 4_700, until: 5_900)
            }
        case .retention, .recovery: preconditionFailure("its mutants show it")
        case .quorumMargin:
            pair { story, isBroken in
                story.hold(0, at: 100, until: 2_080)
                for node in 0..<(isBroken ? 2 : 1) {
                    story.add(.key(node: node, resource: 0, nil, .restart), at: 1_000)
                }
            }
        case .staleWrite:
            pair { story, isBroken in
                let first = story.hold(0, at: 100, until: 2_080)
                story.giveBack(0, first, at: 200)
                story.hold(1, at: 300, until: 2_280)
                story.write(of: 0, at: isBroken ? 400 : 250)
            }
        case .fencingOrder: pair { $0.tokens(5, $1 ? 4 : 6) }
        case .fencingRange: pair { $0.tokens(5, $1 ? Limits.fencingProposal * 2 : 6) }
        case .fencingOvertaken:
            pair { story, isBroken in
                story.ask(1, at: 90)
                let late = story.attempt(1, at: 90, on: [])
                let first = story.hold(0, at: 100, until: 2_080, token: 5)
                story.giveBack(0, first, at: 200)
                story.arrive(late, 1, at: 290)
                story.grant(1, late, at: 300, until: 400, token: isBroken ? 4 : 6)
                story.giveBack(1, late, at: 310)
            }
        case .outOfOrderWrite:
            pair { story, isBroken in
                story.tokens(5, 6)
                story.write(of: isBroken ? 1 : 0, at: 350)
                story.write(of: isBroken ? 0 : 1, at: 360)
            }
        case .ownership:
            pair { story, isBroken in
                let first = story.hold(0, at: 100, until: 2_080)
                story.ask(1, at: 150)
                let second = story.attempt(1, at: 150, on: [])
                story.add(.refused(caller: 1, attempts: 1), at: 160)
                if isBroken {
                    story.release(1, second, 0, of: first, at: 170)
                } else {
                    story.giveBack(0, first, at: 170)
                }
            }
        case .repair:
            pair { story, isBroken in
                let attempt = story.hold(0, at: 100, until: 2_080, on: [0, 1])
                if isBroken { story.giveBack(0, attempt, at: 150) }
                story.add(.sent(.verb(.repair(milliseconds: 1_000)), attempt: attempt, client: 0, node: 2), at: 200)
            }
        case .ownerIDReuse:
            pair { story, isBroken in
                let attempt = story.hold(0, at: 100, until: 2_080)
                if isBroken { story.giveBack(0, attempt, at: 150) }
                story.add(.sent(.verb(.acquire(milliseconds: 2_000)), attempt: attempt, client: 0, node: 2), at: 200)
            }
        case .resurrection:
            pair { story, isBroken in
                story.hold(0, at: 100, until: 1_000)
                story.add(
                    .extended(caller: 0, validUntil: HistoryStory.instant(1_800)), at: isBroken ? 1_100 : 900)
            }
        case .answers:
            pair { story, isBroken in
                let attempt = story.hold(0, at: 100, until: 2_080)
                story.giveBack(0, attempt, at: 150)
                if isBroken { story.add(.refused(caller: 0, attempts: 1), at: 200) }
            }
        case .durations:
            pair { story, isBroken in
                let attempt = story.hold(0, at: 100, until: 2_080)
                story.giveBack(0, attempt, at: 150)
                story.add(.toldOfHold(caller: 0, .milliseconds(isBroken ? 52 : 51)), at: 150)
            }
        case .falseAlarm:
            pair { story, isBroken in
                story.jump(isBroken ? 1 : 0, by: 10_000, at: 200)
                story.add(.suspected(client: 0, node: 0), at: 300)
            }
        case .clockWatch:
            pair { story, isBroken in
                story.hold(0, at: 100, until: 2_080)
                for node in 0..<(isBroken ? 2 : 1) { story.jump(node, by: 10_000, at: 200) }
            }
        case .limits:
            pair { story, isBroken in
                story.ask(0, at: 100, hold: 1_000)
                let attempt = story.attempt(0, at: 100)
                story.grant(0, attempt, at: 101, until: isBroken ? 1_101 : 1_100)
            }
        case .orphanKey:
            pair { story, isBroken in
                story.ask(0, at: 100)
                let attempt = story.attempt(0, at: 100, on: [0])
                story.add(.refused(caller: 0, attempts: 1), at: 110)
                if !isBroken { story.release(0, attempt, 0, at: 111) }
            }
        case .liveness, .lostWakeUp:
            pair(end: 60_000) { story, isBroken in
                story.ask(0, at: 100)
                if !isBroken { story.grant(0, story.attempt(0, at: 110), at: 111, until: 2_080) }
            }
        case .livelock:
            pair(end: 60_000) { story, isBroken in
                story.ask(0, at: 100)
                var attempt: Int32 = 0
                for count in 0..<30 as Range<Int64> {
                    attempt = story.attempt(
                        0, at: 110 + count * (isBroken ? 1_000 : 10), on: isBroken ? [] : count < 29 ? [0] : [0, 1, 2])
                    for node in 0..<1 where !isBroken && count < 29 {
                        story.release(0, attempt, node, at: 112 + count * 10)
                    }
                }
                if !isBroken { story.grant(0, attempt, at: 405, until: 2_000) }
            }
        case .polling:
            pair { story, isBroken in
                let first = story.hold(0, at: 100, until: 2_080)
                story.ask(1, at: 110)
                for count in 0..<(isBroken ? 200 : 3) as Range<Int64> { story.attempt(1, at: 120 + count, on: []) }
                story.add(.refused(caller: 1, attempts: 1), at: 350)
                story.giveBack(0, first, at: 400)
            }
        case .order:
            pair(workersPerClient: 2) { story, isBroken in
                story.ask(0, at: 100)
                story.ask(1, at: 110)
                let attempt = story.attempt(0, at: 120)
                story.grant(isBroken ? 1 : 0, attempt, at: 121, until: 2_080)
                story.add(.refused(caller: isBroken ? 0 : 1, attempts: 0), at: 130)
            }
        case .minimumHold:
            pair { story, isBroken in
                story.schedule.options.uses = [.kept]
                story.ask(0, at: 100, atLeast: 5_000)
                let attempt = story.attempt(0, at: 100)
                story.grant(0, attempt, at: 100, until: 2_080)
                story.add(.work(caller: 0, .began), at: 110)
                story.giveBack(0, attempt, at: 200)
                story.hold(1, at: isBroken ? 4_000 : 5_200, until: isBroken ? 6_000 : 7_000)
            }
        case .work:
            pair { story, isBroken in
                story.schedule.options.uses = [.kept]
                let attempt = story.hold(0, at: 100, until: 2_080)
                if !isBroken { story.add(.work(caller: 0, .began), at: 110) }
                story.command(.verb(.release(keeping: .lock(milliseconds: 5_000))), .left, attempt, 0, 1, at: 201)
            }
        case .permits:
            pair { story, isBroken in
                story.schedule.options.uses = [.permits]
                story.hold(0, at: 100, until: 2_080)
                story.hold(1, at: 110, until: 2_090)
                if isBroken { story.hold(0, at: 120, until: 2_100) }
            }
        case .allOrNone:
            pair { story, isBroken in
                story.schedule.options.uses = [.several]
                let attempt = story.hold(0, at: 100, until: 2_080)
                if isBroken {
                    story.command(.verb(.acquire(milliseconds: 2_000, .contended)), .partlySet, attempt, 0, 1, at: 110)
                }
            }
        case .overtaking:
            pair { story, isBroken in
                story.schedule.options.retryDelay = HistoryStory.time(1)
                story.schedule.options.retryJitter = 0
                story.ask(isBroken ? 0 : 1, at: 1_000)
                story.ask(isBroken ? 1 : 0, at: 1_120)
                story.grant(1, story.attempt(1, at: 1_240), at: 1_250, until: 3_000)
                story.add(.refused(caller: 0, attempts: 1), at: 1_260)
            }
        case .winner:
            pair { story, isBroken in
                for caller in 0...1 { story.ask(caller, at: 1_000) }
                story.add(.refused(caller: 0, attempts: 1, wasOutvoted: true), at: 1_010)
                guard isBroken else { return story.grant(1, story.attempt(1, at: 1_010), at: 1_020, until: 2_000) }
                story.add(.refused(caller: 1, attempts: 1, wasOutvoted: true), at: 1_020)
            }
        case .idle:
            pair { story, isBroken in
                story.schedule.options.uses = [.permits]
                story.ask(0, at: 100)
                story.grant(0, story.attempt(0, at: isBroken ? 1_000 : 110), at: isBroken ? 1_010 : 120, until: 2_000)
            }
        case .passing:
            pair(workersPerClient: 2) { story, isBroken in
                story.schedule.options.uses = [.shared]
                story.ask(0, at: 100)
                story.ask(2, at: isBroken ? 290_000 : 150, mode: .shared)
                let attempt = story.attempt(1, at: isBroken ? 290_000 : 150)
                story.grant(2, attempt, at: isBroken ? 290_010 : 160, until: isBroken ? 291_000 : 1_000)
                story.add(.refused(caller: 0, attempts: 1), at: isBroken ? 290_020 : 200)
            }
        case .once:
            pair { story, isBroken in
                story.schedule.options.uses = [.kept]
                story.hold(0, at: 100, until: 2_080)
                story.add(.work(caller: 0, .beganRun(1)), at: 110)
                story.add(.work(caller: 0, .storedSuccess(run: 1)), at: 190)
                story.add(.releasing(caller: 0), at: 200)
                story.add(.released(caller: 0), at: 210)
                story.hold(1, at: 4_000, until: 5_900)
                story.add(.work(caller: 1, .beganRun(isBroken ? 1 : 2)), at: 4_100)
            }
        case .load:
            pair { story, isBroken in
                story.schedule.options.hasCapacity = true
                let attempt = story.hold(0, at: 100, until: 2_080)
                if isBroken {
                    story.add(.lost(caller: 0, byMaximumHold: false, validUntil: HistoryStory.instant(2_080)), at: 140)
                }
                story.giveBack(0, attempt, at: 150)
            }
        case .progress: pair { if $1 { $0.add(.noProgress("client 0 is due again and again"), at: 100) } }
        case .canary: pair { if $1 { $0.add(.canary, at: 100) } }
        }
    }

    @Test(
        "a history that breaks a promise is violated, and one that keeps it is held",
        arguments: Oracle.allCases.filter { $0 != .retention && $0 != .recovery })
    func oracle(_ oracle: Oracle) {
        let stories = Self.stories(of: oracle)
        let broken = stories.broken.findings(at: stories.end)
        let violation = broken.violations.first { $0.oracle == oracle }
        #expect(violation != nil, "\(broken.violations)")
        #expect(violation?.violatedAssumption == nil)
        let kept = stories.kept.findings(at: stories.end)
        #expect(kept.verdict == .held || oracle == .clockWatch, "\(kept.violations)")
        #expect(!kept.violations.contains { $0.oracle == oracle })
        #expect(oracle == .canary || kept.checked[oracle.index] > 0, "it had nothing to check")
    }

    // MARK: Violated assumptions

    @Test("a broken assumption explains violations only while its consequences last")
    func violatedAssumption() {
        func overlap(breachAt moment: Int64) -> Violation? {
            var story = HistoryStory()
            story.add(.broke(.clockSteps), at: moment)
            story.twoHolders(second: 20_000, first: 19_000)
            return story.findings(at: 60_000).violations.first { $0.oracle == .overlap }
        }
        #expect(overlap(breachAt: 18_000)?.violatedAssumption?.assumption == .clockSteps)
        #expect(overlap(breachAt: 20_001) != nil)
        #expect(overlap(breachAt: 20_001)?.violatedAssumption == nil, "it was broken later")
        // One hold, three TTLs and a second.
        #expect(overlap(breachAt: 10_999)?.violatedAssumption == nil, "its consequences are over")
        #expect(overlap(breachAt: 11_000)?.violatedAssumption != nil)
    }

    @Test("a broken assumption explains only the violations that it can cause")
    func wrongViolatedAssumption() {
        var story = HistoryStory()
        story.add(.broke(.promptWrites), at: 90)
        story.twoHolders(second: 1_000)
        #expect(story.findings().verdict == .violated)
    }

    @Test("in a script, the longest TTL that a step asks for makes a violated assumption last longer")
    func violatedAssumptionOfLongLease() {
        var story = HistoryStory()
        story.schedule.options.scripted = true
        story.add(.broke(.clockSteps), at: 90)
        story.twoHolders(second: 20_000, first: 19_000)
        #expect(story.findings(at: 60_000).verdict == .violated)
        story.schedule.then(.extend, worker: 0, at: 100, ttl: 10_000)
        #expect(story.findings(at: 60_000).verdict == .inconclusive)
    }

    @Test("an explained violation does not hide a later one without a violated assumption", arguments: [false, true])
    func explainedThenUnexplained(isScripted: Bool) {
        var story = HistoryStory()
        story.schedule.options.scripted = isScripted
        story.add(.broke(.clockSteps), at: 90)
        story.twoHolders(second: 1_000)
        story.twoHolders(second: 31_000, first: 30_000)
        let overlaps = story.findings(at: 60_000).violations.filter { $0.oracle == .overlap }
        #expect(overlaps.map { $0.violatedAssumption == nil } == [false, true])
        #expect(story.findings(at: 60_000).verdict == .violated)
    }

    /// Grants a token of 5, lets node 0 lose numbers of a resource, and then grants more tokens.
    private static func loseNumber(of resource: Int = 0, then tokens: Int64..., clock: Int64? = nil) -> Findings {
        var story = HistoryStory()
        story.schedule.options.fencedClients = 2
        story.schedule.options.resources = 2
        story.giveBack(0, story.hold(0, at: 100, until: 2_080, token: 5), at: 200)
        story.add(.counterLost(node: 0, resource: resource, 5), at: 250)
        for (index, token) in tokens.enumerated() {
            let time = 300 + 100 * Int64(index)
            let reading = clock.map { WallClockReading(microseconds: $0, at: HistoryStory.instant(time)) }
            story.add(.asked(caller: 1, HistoryRecord.Request(resource: 0, wall: reading)), at: time)
            let attempt = story.attempt(1, at: time)
            story.grant(1, attempt, at: time, until: time + 1_000, token: token)
            story.giveBack(1, attempt, at: time + 50)
        }
        return story.findings()
    }

    @Test("a lost fencing counter explains a lower token until a higher one is granted")
    func lostNumber() {
        #expect(Self.loseNumber(then: 4).violations.map(\.violatedAssumption?.assumption) == [.fencingCounters])
        #expect(Self.loseNumber(then: 4, 6, 7).verdict == .inconclusive)
        #expect(Self.loseNumber(then: 6, 5).verdict == .violated, "no node has lost 6")
        #expect(Self.loseNumber(then: 3, 2).verdict == .violated, "no node has lost 3")
        #expect(Self.loseNumber(then: 4, 6, 7).fencedGrantsWithinAssumptions == 2, "the first grant and the last")
    }

    @Test("a lost fencing counter explains nothing on another resource, or if the client's clock was ahead of it")
    func harmlessLostNumber() {
        #expect(Self.loseNumber(of: 1, then: 4).verdict == .violated)
        #expect(Self.loseNumber(then: 4, clock: 5).verdict == .inconclusive)
        #expect(Self.loseNumber(then: 4, clock: 6).verdict == .violated)
        #expect(Self.loseNumber(then: 7, clock: 6).fencedGrantsWithinAssumptions == 2)
    }

    @Test("tokens out of order and late writes are explained by the faults that led to them")
    func stories() {
        let order = Self.loseNumber(then: 4).violations.first?.message
        #expect(order?.hasPrefix("node 1 forgot the token 5: client 2 asked at") == true, "\(order ?? "")")
        var story = HistoryStory()
        story.schedule.faults = [Fault(.clientPause, at: 0, clients: [0], for: 1)]
        let first = story.hold(0, at: 100, until: 2_080)
        story.add(.faultBegan(0), at: 150)
        story.add(.faultEnded(0), at: 2_200)
        story.giveBack(0, first, at: 2_210)
        story.hold(1, at: 2_220, until: 4_200)
        story.add(.writeSent(grant: 0, plannedAt: HistoryStory.time(160), isHeldUp: false), at: 2_230)
        story.add(
            .writeArrived(grant: 0, checkedAt: HistoryStory.time(140), isAccepted: true), at: 2_231)
        let late = story.findings().violations.first { $0.oracle == .staleWrite }?.message
        #expect(
            late?.hasSuffix("client 1 had checked its lease at 0.14 s, and then was paused")
                == true,
            "\(late ?? "")")
    }

    @Test("a clock that jumps explains a lost margin only if the keys that it took make the difference")
    func shortKeys() {
        var story = HistoryStory()
        let attempt = story.hold(0, at: 100, until: 2_080)
        story.jump(2, by: 10_000, at: 200)
        var explained = story
        explained.jump(1, by: 10_000, at: 500)
        let margin = explained.findings(at: 600).violations.first { $0.oracle == .quorumMargin }
        #expect(margin?.violatedAssumption?.assumption == .clockSteps)
        for node in 0..<2 { story.release(0, attempt, node, at: 500) }
        let violations = story.findings(at: 600).violations.filter { $0.oracle == .quorumMargin }
        #expect(violations.contains { $0.violatedAssumption == nil }, "the holder has released a quorum itself")
    }

    @Test("a clock that jumps does not explain an overlap of leases whose keys it has not touched")
    func untouchedOverlap() {
        var story = HistoryStory()
        story.jump(0, by: 1, at: 50)
        story.add(.broke(.clockSteps), at: 50)
        story.hold(0, at: 100, until: 3_000)
        story.hold(1, at: 2_500, until: 2_600)
        #expect(
            story.findings(at: 2_700).violations.first { $0.oracle == .overlap }.map { $0.violatedAssumption == nil }
                == true)
    }

    @Test(
        "a grant counts as checked without a violated assumption unless a broken assumption has shortened one of its keys"
    )
    func shares() {
        var story = HistoryStory()
        story.giveBack(0, story.hold(0, at: 100, until: 2_080), at: 200)
        let second = story.hold(1, at: 300, until: 2_280, on: [0, 1, 2])
        story.jump(0, by: 10_000, at: 350)
        story.giveBack(1, second, at: 400)
        story.hold(0, at: 500, until: 2_480, on: [1, 2])
        #expect(story.findings(at: 60_000).grantsWithinAssumptions == 2)
    }

    // MARK: What clients may know

    /// Client 0 holds with nodes 0 and 1. Node 1 restarts without its keys. Client 1 meets the new run and asks it.
    private func forgetful(knewServer: Bool) -> Findings {
        var story = HistoryStory()
        story.hold(0, at: 100, until: 2_078, on: [0, 1])
        story.restart(1, at: 200, run: "run 1 again")
        if !knewServer {
            story.add(.clientEnded(1, "crashed"), at: 205)
            story.add(.clientBegan(1, clock: Clock(reading: 0), wall: Clock(reading: 0)), at: 206)
            for node in [0, 2] { story.meet(1, node, run: "run \(node)", at: 207) }
        }
        story.meet(1, 1, run: "run 1 again", at: 300)
        story.ask(1, at: 310)
        let attempt = story.attempt(1, at: 310, on: [1, 2])
        story.grant(1, attempt, at: 320, until: 2_280)
        return story.findings()
    }

    @Test(
        "a restart excuses no second holder, whether or not the client knew the old server", arguments: [false, true])
    func forgetfulClient(knewServer: Bool) {
        #expect(forgetful(knewServer: knewServer).verdict == .violated)
    }

    @Test("a node that forgot a lock and is quarantined by all clients lowers the margin only if a client asks it")
    func inQuarantine() {
        func margin(isAsked: Bool) -> Int? {
            var story = HistoryStory()
            story.hold(0, at: 100, until: 1_900, on: [0, 1])
            story.restart(1, at: 200, run: "run 1 again")
            for client in 0..<2 { story.meet(client, 1, run: "run 1 again", at: 250) }
            if isAsked {
                story.ask(1, at: 300)
                story.attempt(1, at: 300, on: [])
                story.add(.refused(caller: 1, attempts: 1), at: 310)
            }
            return story.findings().leastMargin
        }
        #expect(margin(isAsked: false) == 1)
        #expect(margin(isAsked: true) == 0)
    }

    // MARK: Deadlines during faults

    @Test("the deadline to notice a clock jump moves for a fault of the holder, not of another client")
    func guardDuringFaults() {
        func oracle(faultOf client: Int, end: Int64) -> Bool {
            var story = HistoryStory()
            story.schedule.faults = [Fault(.clientPause, at: 0, clients: [client], for: 1)]
            story.hold(0, at: 100, until: 2_080)
            for node in 0..<2 { story.jump(node, by: 10_000, at: 200) }
            story.add(.faultBegan(0), at: 700)
            story.add(.faultEnded(0), at: 720)
            return story.findings(at: end).violations.contains { $0.oracle == .clockWatch }
        }
        #expect(oracle(faultOf: 1, end: 1_400))
        #expect(!oracle(faultOf: 0, end: 1_400))
    }
}

extension HistoryStory {
    /// Client 0 holds for 1,978 ms, the TTL less the drift, and client 1 holds from `second` on.
    fileprivate mutating func twoHolders(second: Int64, first: Int64 = 100) {
        let end = first + 1_978
        let attempt = hold(0, at: first, until: end)
        if second >= end { giveBack(0, attempt, at: end) }
        let other = hold(1, at: second, until: second + 100)
        giveBack(1, other, at: second + 1)
        if second < end { giveBack(0, attempt, at: end) }
    }

    /// Two grants, one after the other, with these tokens.
    fileprivate mutating func tokens(_ first: Int64, _ second: Int64) {
        let attempt = hold(0, at: 100, until: 2_080, token: first)
        giveBack(0, attempt, at: 200)
        let next = hold(1, at: 300, until: 2_280, token: second)
        giveBack(1, next, at: 340)
    }

    fileprivate mutating func write(of grant: Int, at milliseconds: Int64) {
        add(.writeSent(grant: grant, plannedAt: Self.time(milliseconds), isHeldUp: false), at: milliseconds)
        add(
            .writeArrived(grant: grant, checkedAt: Self.time(milliseconds), isAccepted: true),
            at: milliseconds)
    }
}
