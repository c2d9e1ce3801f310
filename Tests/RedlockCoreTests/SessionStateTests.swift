import SeededRandom
import Testing

@testable import RedlockCore

/// The session, the memory and the clock watch of one node, without an engine. Times are milliseconds.
@Suite struct SessionStateTests {
    private static let connection = ConnectionID(number: 1)
    private var parameters = Parameters(nodes: 1)

    private func instant(_ milliseconds: Int64) -> Instant { Instant(nanoseconds: 0) + .milliseconds(milliseconds) }

    private func at(_ milliseconds: Int64) -> Moment {
        Moment(now: instant(milliseconds), policy: Policy(parameters), generator: SplitMix64(seed: 1))
    }

    private func server(_ name: String = "a", up seconds: Int64 = 86_400, _ durability: NodeFacts.Durability = .no)
        -> Greeting
    {
        QuarantineTests.facts(name, up: .seconds(seconds), durability)
    }

    private func entry(_ verb: Verb = .take(milliseconds: 1), at time: Int64 = 0) -> NodeSession.Entry {
        NodeSession.Entry(Command(.verb(verb), key: [1], token: Token(number: 1)), at: at(time))
    }

    private func connected() -> NodeSession {
        var session = NodeSession(window: Window(1...4))
        _ = session.connect(Self.connection, at: at(0))
        _ = session.connected(Self.connection, server(), at: at(0)) { _ in true }
        return session
    }

    private func disconnect(_ session: inout NodeSession) {
        var now = at(0)
        _ = session.disconnected(Self.connection, reason: "reset", kind: .unreachable, at: &now)
    }

    // MARK: The session

    @Test("What goes out ahead of a queued command times out with it", arguments: [false, true])
    mutating func queuedDeadline(watchesClocks: Bool) {
        parameters.watchesClocks = watchesClocks
        var session = connected()
        disconnect(&session)
        _ = session.submit(entry(.release()))
        _ = session.connect(Self.connection, at: at(20))
        _ = session.submit(entry(at: 20))
        let early = session.onTimer(at: at(30), isHolding: false)
        _ = session.connected(Self.connection, server(), at: at(50)) { _ in true }
        #expect(early == nil)
        while session.isAsked {
            let entry = session.answered(at: at(60))
            #expect(entry.deadline == instant(120) && entry.sentAt == instant(50))
        }
    }

    @Test("A new connection begins with the least window")
    func windowOfNewConnection() {
        var session = connected()
        _ = session.submit(entry())
        _ = session.answered(at: at(0))
        let grown = session.window.size
        disconnect(&session)
        #expect(grown == 2 && session.window.size == 1)
    }

    @Test("A shutdown waits only for releases, and repeats only those that were sent as a digest")
    func releasesAtShutdown() {
        var session = connected()
        _ = session.submit(entry())
        #expect(!session.awaitsReleases(includingLate: true))
        for remains in [Remains.nothing, .marker(milliseconds: 1)] {
            _ = session.submit(entry(.release(leaving: remains)))
        }
        #expect(session.releasesInFull.map(\.verb) == [.release()])
    }

    @Test("A node gets no question while it is away, stalled or full, or while no lease is held")
    mutating func noQuestions() {
        (parameters.watchesClocks, parameters.looksAgain, parameters.quarantine) = (true, true, .seconds(1))
        let policy = Policy(parameters)
        var (away, stalled, full, idle) = (NodeSession(), connected(), connected(), connected())
        _ = stalled.onTimer(at: at(100), isHolding: false)
        let take = entry()
        while full.waitingCount < Limits.commandsPerNode { _ = full.submit(take) }
        _ = idle.answered(at: at(0))
        let questions = [away.sampleForRank(at: at(0)), stalled.lookIfDue(at: at(1_000))]
        let step = idle.onTimer(at: at(1_000), isHolding: false)
        #expect(questions == [nil, nil] && step == nil)
        #expect([full.sampleDeadline(policy), full.lookDeadline(policy)] == [.distantFuture, .distantFuture])
    }

    // MARK: The memory

    /// The quarantine after these greetings, one in each second.
    private mutating func quarantine(after greetings: [Greeting], step: Int64 = 1_000) -> Quarantine? {
        parameters.quarantine = .seconds(60)
        var memory = NodeMemory()
        for (index, greeting) in greetings.enumerated() {
            _ = memory.met(greeting, dialledAt: instant(Int64(index) * step), at: at(Int64(index) * step))
        }
        return memory.quarantine(at: instant(Int64(greetings.count) * step))
    }

    @Test("The record of durability begins anew after a greeting that names no server")
    mutating func recordAfterUnknown() {
        let greetings = [
            server("a", .everyWrite), .unknown("denied"), server("a", .everyWrite), server("b", up: 0, .everyWrite),
        ]
        let end = quarantine(after: greetings)?.until
        #expect(end == instant(62_000))
    }

    @Test("A server that can have started as the last one answered is a restart")
    mutating func startedAtOnce() {
        let reason = quarantine(after: [server("a"), server("b", up: 0)], step: 0)?.reason
        #expect(reason == .started)
    }

    @Test("A takeover bars only a server that this client has not met")
    mutating func knownTakeover() {
        var facts = NodeFacts(runID: "a", uptime: .seconds(86_400), durability: .no)
        facts.provenance = Provenance(name: "a", position: 1, positionAtStart: 1, sinceTakeover: .zero)
        let found = quarantine(after: [server("a"), .server(facts)])
        #expect(found == nil)
    }

    // MARK: The clock

    @Test("Only a negative uptime shows a clock that was set back, and a new connection is no new run")
    func greetings() {
        var watch = ClockWatch()
        let news = [Greeting.unknown("denied"), server(up: 0), server(up: 0)].enumerated().map {
            watch.met($1, at: instant(Int64($0)))
        }
        #expect(news == [false, false, false] && watch.isSameRun(as: instant(1)))
    }

    /// For how long the last of these samples bars a node. Each is its clock's lead in milliseconds, a second after the one before.
    private mutating func lasting(after leads: [Int64]) -> Nanoseconds? {
        parameters.driftPartsPerMillion = 0
        var (watch, jump) = (ClockWatch(), ClockWatch.Jump?.none)
        for (index, lead) in leads.enumerated() {
            let time = Int64(index) * 1_000
            jump = watch.detectJump(wall: .milliseconds(time + lead), sentAt: instant(time), at: at(time))
        }
        return jump?.lasting
    }

    @Test("A jump counts anew if the clock was right in between, or has gained more than 2 ms since")
    mutating func secondJump() {
        let lengths = [[0, 100, 0, 100], [0, 100, 103], [0, 100, 102]].map { lasting(after: $0) }
        #expect(lengths == [.seconds(60), .seconds(60), .seconds(59)])
    }

    @Test("A clock may gain its allowance also within a millisecond", arguments: [0, 1] as [Int64])
    func allowance(excess: Int64) {
        var watch = ClockWatch()
        let now = instant(0) + .microseconds(500)
        _ = watch.detectJump(wall: .zero, sentAt: instant(0), at: at(0))
        let wall = Nanoseconds(500_000 + 5_051 + 2_000_000 + excess)
        let jump = watch.detectJump(wall: wall, sentAt: now, at: Moment(now: now, policy: Policy(parameters)))
        #expect((jump != nil) == (excess > 0))
    }

    /// Compares these readings in seconds, all at one moment. Returns the last quarantine, and the number of reports.
    private func compare(_ readings: [Int64], _ session: NodeSession = NodeSession()) -> (Quarantine?, reports: Int) {
        var (session, last) = (session, Quarantine?.none)
        var batch = Batch(moment: at(0), reports: true)
        for reading in readings {
            last = session.compareClock(.clock(.seconds(reading)), of: 0, sentAt: instant(0), &batch)
        }
        return (last, batch.directives.count)
    }

    @Test("A jump bars only a watched clock, by its greatest gain, and is no news within a longer quarantine")
    mutating func reportedJump() {
        #expect(compare([0, 9]).0 == nil)
        parameters.watchesClocks = true
        #expect(compare([0, 9, 5]).0?.reason == .clockJumped(by: .seconds(9)))
        var barred = NodeSession()
        _ = barred.memory.extendQuarantine(
            Quarantine(.started, since: instant(0), until: instant(99_000)), at: instant(0))
        #expect(compare([0, 9], barred).reports == 0)
    }
}
