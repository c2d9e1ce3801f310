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

    // MARK: Slow answers

    /// Dials at one time, and is greeted at another.
    private func greet(_ session: inout NodeSession, _ greeting: Greeting, dialled: Int64, greeted: Int64) {
        _ = session.connect(Self.connection, at: at(dialled))
        _ = session.connected(Self.connection, greeting, at: at(greeted)) { _ in true }
    }

    @Test(
        "A server is known to have run when it was last asked, and not when its answer came",
        arguments: [(99, .replaced), (100, .started)] as [(Int64, Quarantine.Reason)])
    mutating func aliveWhenAsked(otherStart: Int64, reason: Quarantine.Reason) {
        parameters.quarantine = .seconds(60)
        var session = NodeSession()
        greet(&session, server(), dialled: 100, greeted: 900)
        session.memory.heard(fromAfter: instant(50))
        // An uptime of 11 s proves 9,898 ms.
        let now = otherStart + 9_898
        _ = session.memory.met(server("b", up: 11), dialledAt: instant(now), at: at(now))
        let quarantine = session.memory.quarantine(at: instant(now))
        #expect(quarantine?.reason == reason)
        #expect(quarantine?.since == instant(reason == .started ? otherStart : now))
    }

    @Test(
        "A gap in the record of durability counts from the last dial, and not from its result",
        arguments: [false, true], [3_000, 3_001] as [Int64])
    mutating func gapAfterDial(isRefused: Bool, gap: Int64) {
        parameters.quarantine = .seconds(60)
        var session = NodeSession()
        greet(&session, server("a", .everyWrite), dialled: 0, greeted: 900)
        disconnect(&session)
        if isRefused {
            _ = session.connect(Self.connection, at: at(2_000))
            var later = at(2_900)
            _ = session.disconnected(Self.connection, reason: "refused", kind: .refused, at: &later)
        }
        let now = (isRefused ? 2_000 : 0) + gap
        greet(&session, server("b", up: 0, .everyWrite), dialled: now, greeted: now)
        #expect(session.memory.quarantineEnd == instant((gap == 3_000 ? 900 : now) + 60_000))
    }

    @Test("A quarantine that is over when a slow greeting arrives is no news")
    mutating func overAtGreeting() {
        var facts = NodeFacts(runID: "a", uptime: .seconds(1), durability: .no)
        facts.provenance = Provenance(name: "data", position: 0, positionAtStart: 0, gap: .zero, sinceTakeover: .zero)
        parameters.quarantine = .zero
        for greeting in [Greeting.server(facts), .unknown("denied"), .malformed("no uptime")] {
            var memory = NodeMemory()
            #expect(memory.met(greeting, dialledAt: instant(0), at: at(900)) == [])
        }
    }

    @Test("A quarantine at first sight counts from the greeting, and a vote says what is left of it")
    mutating func firstSight() throws {
        parameters.quarantine = .seconds(60)
        var session = NodeSession()
        greet(&session, server(up: 0), dialled: 0, greeted: 900)
        let quarantine = try #require(
            Quarantine.atFirstSight(of: server(up: 0), dialledAt: instant(0), at: instant(900), parameters))
        #expect(quarantine.until == instant(60_900))
        #expect(session.quarantineFailure(at: instant(1_000)) == .quarantined(quarantine, at: instant(1_000)))
    }

    @Test("Data that was taken over, or has a gap, is judged by the quarantine, and not by the longest ttl")
    mutating func quarantineBeyondTTL() {
        (parameters.quarantine, parameters.trustsDurableNodes) = (.seconds(90), true)
        var facts = NodeFacts(runID: "a", uptime: .zero, durability: .everyWrite)
        facts.provenance = Provenance(
            name: "data", position: 0, positionAtStart: 0, gap: .seconds(90), sinceTakeover: .seconds(11))
        #expect(Policy(parameters).believesDurability(of: facts))
        var memory = NodeMemory()
        _ = memory.met(.server(facts), dialledAt: instant(9_898), at: at(9_898))
        #expect(
            memory.quarantine(at: instant(9_898)) == Quarantine(.replaced, since: instant(0), until: instant(90_000)))
    }

    @Test("After a connection is made, each command keeps its own deadline, and a sample gets a whole node timeout")
    mutating func ownDeadlines() {
        parameters.watchesClocks = true
        var session = connected()
        #expect(session.answered(at: at(1)).deadline == instant(100))
        disconnect(&session)
        _ = session.connect(Self.connection, at: at(20))
        for time: Int64 in [20, 30] { _ = session.submit(entry(at: time)) }
        _ = session.connected(Self.connection, server(), at: at(50)) { _ in true }
        #expect((0..<3).map { _ in session.answered(at: at(60)).deadline } == [120, 120, 130].map(instant))
    }

    @Test(
        "The window does not grow by an answer that took a quarter of the node timeout", arguments: [24, 25] as [Int64])
    func slowAnswerAndWindow(delay: Int64) {
        var session = connected()
        for _ in 0..<2 { _ = session.submit(entry()) }
        for time in [0, delay] { _ = session.answered(at: at(time)) }
        #expect(session.window.size == (delay < 25 ? 3 : 2))
    }

    @Test("A node counts as slow from when its time-out is noticed")
    func slowFromNow() {
        var session = connected()
        _ = session.submit(entry())
        _ = session.onTimer(at: at(900), isHolding: false, heardUntil: instant(100))
        #expect(session.slowUntil == instant(900) + Limits.slowAfterTimeout)
    }

    @Test("A slow reading of a clock is fresh from its answer, and counts as made half-way")
    func slowReading() {
        var session = connected()
        var batch = Batch(moment: at(80))
        _ = session.compareClock(.clock(microseconds: 1_040_000), of: 0, sentAt: instant(0), &batch)
        #expect(session.clock.answeredAt == instant(80) && session.clock.offset == .seconds(1))
    }

    @Test("A small jump that later samples still show bars the node anew, because younger keys may end early too")
    func jumpShownAgain() {
        var watch = ClockWatch()
        // The clock gains as much as it may.
        func lasting(at time: Int64, ahead: Int64) -> Nanoseconds? {
            watch.detectJump(wall: .milliseconds(time * 100 / 99 + ahead), sentAt: instant(time), at: at(time))?.lasting
        }
        let lengths = [lasting(at: 0, ahead: 0), lasting(at: 990, ahead: 100), lasting(at: 4_950, ahead: 100)]
        #expect(lengths.map { $0.map { $0.count / 1_000_000_000 } } == [nil, 10, 10])
    }

    @Test("A jump is news again if the quarantine for the last one ended while the sample was under way")
    mutating func jumpAfterQuarantine() {
        parameters.watchesClocks = true
        var session = NodeSession()
        var batch = Batch(moment: at(0))
        _ = session.compareClock(.clock(microseconds: 0), of: 0, sentAt: instant(0), &batch)
        _ = session.memory.extendQuarantine(
            Quarantine(.clockJumped(by: .seconds(9)), since: instant(0), until: instant(50)), at: instant(0))
        batch = Batch(moment: at(80))
        let quarantine = session.compareClock(.clock(microseconds: 5_000_000), of: 0, sentAt: instant(10), &batch)
        #expect(quarantine?.since == instant(80))
    }

    @Test("No jump bars a node for more than the longest ttl")
    func longestBar() {
        let gain = Nanoseconds.milliseconds(3) - Nanoseconds(1)
        let length = Rules().clockQuarantine(
            gainedAtLeast: gain, atMost: gain, partsPerMillion: 10_000, longestTTL: .milliseconds(100))
        #expect(length == .milliseconds(100))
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

    @Test("A stalled node is not asked what it is", arguments: [false, true])
    mutating func noLookWhileStalled(isStalled: Bool) {
        (parameters.looksAgain, parameters.quarantine) = (true, .seconds(60))
        var session = connected()
        _ = session.submit(entry())
        if isStalled { _ = session.onTimer(at: at(100), isHolding: false) }
        #expect((session.lookIfDue(at: at(1_000)) == nil) == isStalled)
    }
}
