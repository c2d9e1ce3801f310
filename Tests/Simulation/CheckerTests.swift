import RedlockCore
import RedlockTestSupport
import Testing

@testable import RedlockSimulation

/// For each oracle, a history that breaks its promise and a similar one that keeps it.
@Suite("The checker", .throttled(.computation))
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
                story.schedule.options.quarantine = HistoryStory.time(3_000)
                story.restart(0, at: 50)
                story.meet(0, 0, run: "a", at: 1_000)
                story.hold(0, at: isBroken ? 3_999 : 4_000, until: 5_900, on: [0, 1, 2])
                story.restart(1, at: 50)
                story.meet(1, 1, run: "b", at: 2_000)
            }
        case .validity: pair { $0.hold(0, at: 100, until: $1 ? 2_079 : 2_078) }
        case .retention, .clockGain: preconditionFailure("its mutants show it")
        case .quorumMargin:
            pair { story, isBroken in
                story.hold(0, at: 100, until: 2_078)
                for node in 0..<(isBroken ? 2 : 1) {
                    story.loseKey(on: node, at: 1_000, by: nil)
                }
            }
        case .staleWrite:
            pair { story, isBroken in
                let first = story.hold(0, at: 100, until: 2_078)
                story.giveBack(0, first, at: 200)
                story.hold(1, at: 300, until: 2_278)
                story.write(of: 0, at: isBroken ? 400 : 250)
            }
        case .fencingOrder: pair { $0.tokens(5, $1 ? 4 : 6) }
        case .fencingRange: pair { $0.tokens(5, $1 ? Limits.fencingProposal * 2 : 6) }
        case .fencingOvertaken:
            pair { story, isBroken in
                story.ask(1, at: 90)
                let late = story.attempt(1, at: 90, on: [])
                let first = story.hold(0, at: 100, until: 2_078, token: 5)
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
                let first = story.hold(0, at: 100, until: 2_078)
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
                story.schedule.options.quarantine = 0
                let attempt = story.hold(0, at: 100, until: 2_078, on: [0, 1])
                if isBroken { story.giveBack(0, attempt, at: 150) }
                story.add(.sent(.verb(.repair(milliseconds: 1_000)), attempt: attempt, client: 0, node: 2), at: 200)
            }
        case .ownerIDReuse:
            pair { story, isBroken in
                let attempt = story.hold(0, at: 100, until: 2_078)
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
                let attempt = story.hold(0, at: 100, until: 2_078)
                story.giveBack(0, attempt, at: 150)
                if isBroken { story.add(.refused(caller: 0, attempts: 1), at: 200) }
            }
        case .durations:
            pair { story, isBroken in
                let attempt = story.hold(0, at: 100, until: 2_078)
                story.giveBack(0, attempt, at: 150)
                story.add(.toldOfHold(caller: 0, .milliseconds(isBroken ? 52 : 51)), at: 150)
            }
        case .recovery:
            pair { story, isBroken in
                story.jump(isBroken ? 1 : 0, by: 10_000, at: 200)
                story.add(.suspected(client: 0, node: 0), at: 300)
            }
        case .lossNotice:
            pair { story, isBroken in
                story.schedule.options.quarantine = 0
                story.hold(0, at: 100, until: 2_078)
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
                if !isBroken { story.grant(0, story.attempt(0, at: 110), at: 111, until: 2_078) }
            }
        case .polling:
            pair { story, isBroken in
                let first = story.hold(0, at: 100, until: 2_078)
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
                story.grant(isBroken ? 1 : 0, attempt, at: 121, until: 2_078)
                story.add(.refused(caller: isBroken ? 0 : 1, attempts: 0), at: 130)
            }
        case .minimumHold:
            pair { story, isBroken in
                story.schedule.options.uses = [.kept]
                story.ask(0, at: 100, atLeast: 5_000)
                let attempt = story.attempt(0, at: 100)
                story.grant(0, attempt, at: 100, until: 2_078)
                story.add(.work(caller: 0, .began), at: 110)
                story.command(.verb(.release(keeping: .lock(milliseconds: 5_000))), .left, attempt, 0, 1, at: 200)
                story.giveBack(0, attempt, at: 200)
                story.hold(1, at: isBroken ? 4_000 : 5_200, until: isBroken ? 6_000 : 7_000)
            }
        case .permits:
            pair { story, isBroken in
                story.schedule.options.uses = [.permits]
                story.hold(0, at: 100, until: 2_078)
                story.schedule.options.permits = 1
                if isBroken { story.hold(1, at: 110, until: 2_088) }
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
        case .falseRefusal:
            pair { story, isBroken in
                story.hold(0, at: 100, until: 2_078)
                story.giveBack(0, 0, at: 500)
                story.ask(1, at: isBroken ? 2_000 : 490)
                story.add(.refused(caller: 1, attempts: 1, wasOutvoted: true), at: isBroken ? 2_010 : 510)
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
                story.hold(0, at: 100, until: 2_078)
                story.add(.work(caller: 0, .beganRun(1)), at: 110)
                for node in 0..<3 {
                    story.add(.runRecord(node: node, resource: 0, run: 1, .succeeded, isLoss: false), at: 180)
                }
                story.add(.work(caller: 0, .storedSuccess(run: 1)), at: 190)
                story.add(.releasing(caller: 0), at: 200)
                story.add(.released(caller: 0), at: 210)
                story.hold(1, at: 4_000, until: 5_900)
                story.add(.work(caller: 1, .beganRun(isBroken ? 1 : 2)), at: 4_100)
            }
        case .load:
            pair { story, isBroken in
                story.schedule.options.hasCapacity = true
                let attempt = story.hold(0, at: 100, until: 2_078)
                if isBroken {
                    story.add(.lost(caller: 0, byMaximumHold: false, validUntil: HistoryStory.instant(2_080)), at: 140)
                }
                story.giveBack(0, attempt, at: 150)
            }
        case .progress: pair { if $1 { $0.add(.failure(.progress, "client 0 is due again and again"), at: 100) } }
        case .leader:
            pair { story, isBroken in
                story.follow()
                let attempt = story.hold(0, at: 100, until: 2_078, token: 5)
                story.show(attempt, of: 0, token: 5, at: 101)
                story.giveBack(0, attempt, at: 200)
                if !isBroken { story.add(.toldOfLeader(client: 1, resource: 0, .noLeader, attempt: -1), at: 201) }
            }
        case .termOrder:
            pair { story, isBroken in
                story.follow()
                for (client, start) in [(0, 100), (1, 200)] as [(Int, Int64)] {
                    let attempt = story.hold(client, at: start, until: 2_000, token: start)
                    story.show(attempt, of: client, token: start, at: start + 1)
                    story.giveBack(client, attempt, at: start + 99)
                }
                if isBroken { story.show(0, of: 0, token: 100, at: 299) }
                story.add(.toldOfLeader(client: 1, resource: 0, .noLeader, attempt: -1), at: 300)
            }
        case .canary: pair { if $1 { $0.add(.failure(.canary, ""), at: 100) } }
        }
    }

    @Test(
        "each oracle rejects a history that violates its property, and accepts one that does not",
        arguments: Oracle.allCases.filter { $0 != .retention && $0 != .clockGain })
    func oracle(_ oracle: Oracle) {
        let stories = Self.stories(of: oracle)
        let broken = stories.broken.findings(at: stories.end)
        let violation = broken.violations.first { $0.oracle == oracle }
        #expect(violation != nil, "\(broken.violations)")
        #expect(violation?.excuse == nil)
        let kept = stories.kept.findings(at: stories.end)
        #expect(kept.verdict == .held, "\(kept.violations)")
        #expect(!kept.violations.contains { $0.oracle == oracle })
        #expect(oracle == .canary || kept.checked[oracle.index] > 0, "it had nothing to check")
    }

    // MARK: Excuses

    @Test("an excused violation does not hide a later bug")
    func excusedThenBug() {
        var story = HistoryStory()
        story.hold(0, at: 100, until: 2_078)
        for node in 0..<3 { story.loseKey(on: node, at: 500, by: .unseen) }
        story.hold(1, at: 1_000, until: 1_100)
        story.twoHolders(second: 4_000, first: 3_000)
        #expect(
            story.findings().violations.filter { $0.oracle == .overlap }.map(\.excuse?.assumption) == [.memory, nil])
        #expect(story.findings().excusedGrants == [0])
    }

    /// Grants a token of 5, lets node 0 lose numbers of a resource, and then grants more tokens.
    private static func loseNumber(of resource: Int = 0, then tokens: Int64..., clock: Int64 = 1) -> Findings {
        var story = HistoryStory()
        story.schedule.options.fencedClients = 2
        story.schedule.options.resources = 2
        story.giveBack(0, story.hold(0, at: 100, until: 2_078, token: 5), at: 200)
        story.add(.counterLost(node: 0, resource: resource, 5), at: 250)
        for (index, token) in tokens.enumerated() {
            let time = 300 + 100 * Int64(index)
            let reading = WallClockReading(microseconds: clock, at: HistoryStory.instant(time))
            story.add(.asked(caller: 1, HistoryRecord.Request(resource: 0, wall: reading)), at: time)
            let attempt = story.attempt(1, at: time)
            story.grant(1, attempt, at: time, until: time + 1_000, token: token)
            story.giveBack(1, attempt, at: time + 50)
        }
        return story.findings()
    }

    @Test("a lost fencing counter excuses a lower token until a higher token is granted")
    func lostNumber() {
        #expect(Self.loseNumber(then: 4).violations.map(\.excuse?.assumption) == [.fencingCounters])
        #expect(Self.loseNumber(then: 4, 6, 7).verdict == .inconclusive)
        #expect(Self.loseNumber(then: 6, 5).verdict == .violated, "no node has lost 6")
        #expect(Self.loseNumber(then: 3, 2).verdict == .violated, "no node has lost 3")
    }

    @Test("a lost fencing counter excuses nothing on another resource, or if the client's clock was ahead of it")
    func harmlessLostNumber() {
        #expect(Self.loseNumber(of: 1, then: 4).verdict == .violated)
        #expect(Self.loseNumber(then: 4, clock: 5).verdict == .inconclusive)
        #expect(Self.loseNumber(then: 4, clock: 6).verdict == .violated)
    }

    @Test("a clock jump excuses a lost quorum only if the keys that it expired were decisive")
    func shortKeys() {
        var story = HistoryStory()
        let attempt = story.hold(0, at: 100, until: 2_078)
        story.jump(2, by: 10_000, at: 200)
        var explained = story
        explained.jump(1, by: 10_000, at: 500)
        let margin = explained.findings(at: 600).violations.first { $0.oracle == .quorumMargin }
        #expect(margin?.excuse?.assumption == .clockSteps)
        for node in 0..<2 { story.release(0, attempt, node, at: 500) }
        let violations = story.findings(at: 600).violations.filter { $0.oracle == .quorumMargin }
        #expect(violations.contains { $0.excuse == nil }, "the holder has released a quorum itself")
    }

    @Test("a clock that jumps does not explain an overlap of leases whose keys it has not touched")
    func untouchedOverlap() {
        var story = HistoryStory()
        story.jump(0, by: 1, at: 50)
        story.hold(0, at: 100, until: 3_000)
        story.hold(1, at: 2_500, until: 2_600)
        #expect(
            story.findings(at: 2_700).violations.first { $0.oracle == .overlap }.map { $0.excuse == nil }
                == true)
    }

    // MARK: Restarts

    /// With a quarantine of 1 s, all nodes lose the key of client 0 at 0.2 s. Client 1 notices at 0.5 s, and is granted
    /// the lock.
    private func overlapAfterRestart(at time: Int64, during fault: Fault?) throws -> Violation {
        var story = HistoryStory()
        story.schedule.options.quarantine = HistoryStory.time(1_000)
        story.schedule.options.connectTimeout = HistoryStory.time(100)
        story.schedule.faults = fault.map { [$0] } ?? []
        story.hold(0, at: 100, until: 2_078)
        for node in 0..<3 {
            story.restart(node, at: 200)
            story.meet(1, node, run: "new", at: 500)
        }
        story.hold(1, at: time, until: time + 100)
        return try #require(story.findings().violations.first { $0.oracle == .overlap })
    }

    private func pause(of client: Int, for milliseconds: Int64 = 2_000) -> Fault {
        Fault(.pauseClient, at: HistoryStory.time(150), clients: [client], for: HistoryStory.time(milliseconds))
    }

    @Test("a restart excuses a second holder only after the quarantine, which begins when a client notices")
    func quarantineFromNotice() throws {
        #expect(try overlapAfterRestart(at: 1_499, during: pause(of: 0)).isBug)
        let excuse = try #require(try overlapAfterRestart(at: 1_500, during: pause(of: 0)).excuse)
        #expect(excuse.assumption == .reclaim)
        for evidence in [
            "nodes 1,2,3 lost the key of client 1", "quarantine ended at 1.5 s", "client 1 paused for 2 s",
        ] {
            #expect(excuse.evidence.contains(evidence))
        }
    }

    @Test("a dial reveals a concealed loss of data only when its answer has arrived", arguments: [false, true])
    func concealedLoss(hasArrived: Bool) {
        var story = HistoryStory()
        for node in 0..<3 {
            story.restart(node, at: 50)
            story.meet(0, node, run: "old", marker: "old 1 empty 0", at: 60)
            let serverInfo = ServerInfo(name: "new", incarnation: "new", clock: .zero, marker: nil)
            story.add(.identified(node: node, to: 0, serverInfo, isDial: true), at: 70)
            if hasArrived { story.add(.met(client: 0, node: node, .server(serverInfo), connection: 9), at: 80) }
        }
        story.hold(0, at: 100, until: 200)
        #expect(story.findings().violations.contains { $0.oracle == .quarantine } == hasArrived)
    }

    @Test("a restart excuses nothing if the holder could have restored its keys")
    func holderCouldReclaim() throws {
        for fault in [nil, pause(of: 1), pause(of: 0, for: 100), pause(of: 0, for: 360)] {
            #expect(try overlapAfterRestart(at: 1_500, during: fault).isBug)
        }
    }

    @Test("a run may be repeated only if a quorum lacks its record", arguments: [1, 2], [false, true])
    func lostRecord(losers: Int, isWrittenBack: Bool) throws {
        var story = Self.stories(of: .once).broken
        func store(_ progress: HistoryRecord.RunProgress, on nodes: Int, at time: Int64) {
            for node in 0..<nodes {
                story.add(
                    .runRecord(node: node, resource: 0, run: 1, progress, isLoss: progress != .succeeded), at: time)
            }
        }
        store(.attempts(0), on: losers, at: 1_000)
        if isWrittenBack { store(.succeeded, on: 3, at: 2_000) }
        let violation = try #require(story.findings().violations.first { $0.oracle == .once })
        #expect(violation.excuse?.assumption == (losers == 2 && !isWrittenBack ? .jobRecords : nil))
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
        let attempt = hold(0, at: 100, until: 2_078, token: first)
        giveBack(0, attempt, at: 200)
        let next = hold(1, at: 300, until: 2_278, token: second)
        giveBack(1, next, at: 340)
    }

    fileprivate mutating func write(of grant: Int, at milliseconds: Int64) {
        add(.writeSent(grant: grant, plannedAt: Self.time(milliseconds), isHeldUp: false), at: milliseconds)
        add(
            .writeArrived(grant: grant, checkedAt: Self.time(milliseconds), isAccepted: true),
            at: milliseconds)
    }
}
