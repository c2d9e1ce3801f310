import RedlockSimulation
import Testing

@testable import RedlockCore

/// The session and the clock watch of one node, without an engine. Times are milliseconds.
@Suite struct SessionStateTests {
    private static let connection = ConnectionID(number: 1)
    private var parameters = Parameters(nodes: 1)

    private func instant(_ milliseconds: Int64) -> Instant { Instant(nanoseconds: 0) + .milliseconds(milliseconds) }

    private func at(_ milliseconds: Int64) -> Context {
        Context(now: instant(milliseconds), policy: Policy(parameters), generator: SplitMix64(seed: 1))
    }

    private func server() -> NodeFacts { NodeFacts("a") }

    private func entry(_ verb: Verb = .acquire(milliseconds: 1), at time: Int64 = 0) -> PendingCommand {
        PendingCommand(Command(.verb(verb), key: [1], ownerID: OwnerID(number: 1)), at: at(time))
    }

    private func connected() -> NodeSession {
        var session = NodeSession(inFlightLimit: InFlightLimit(1...4))
        _ = session.dialer.beginDial(Self.connection, at: at(0))
        session.connected(Self.connection, server(), at: at(0))
        return session
    }

    private func disconnect(_ session: inout NodeSession) {
        var now = at(0)
        _ = session.endConnection(reason: "reset", kind: .unreachable, at: &now)
    }

    // MARK: Slow answers

    @Test("After a connection is made, each command keeps its own deadline, and a sample gets a whole node timeout")
    mutating func ownDeadlines() {
        parameters.watchesClocks = true
        var session = connected()
        #expect(session.takeAnswered(at: at(1)).deadline == instant(100))
        disconnect(&session)
        _ = session.dialer.beginDial(Self.connection, at: at(20))
        for time: Int64 in [20, 30] { _ = session.submit(entry(at: time)) }
        session.connected(Self.connection, server(), at: at(50))
        #expect((0..<3).map { _ in session.takeAnswered(at: at(60)).deadline } == [120, 120, 130].map(instant))
    }

    @Test(
        "The in-flight limit does not grow by an answer that took a quarter of the node timeout",
        arguments: [24, 25] as [Int64])
    func slowAnswerAndInFlightLimit(delay: Int64) {
        var session = connected()
        for _ in 0..<2 { _ = session.submit(entry()) }
        for time in [0, delay] { _ = session.takeAnswered(at: at(time)) }
        #expect(session.inFlight.limit.size == (delay < 25 ? 3 : 2))
    }

    @Test("A node counts as slow from when its time-out is noticed")
    func slowFromNow() {
        var session = connected()
        _ = session.submit(entry())
        _ = session.handleTimer(at: at(900), isHolding: false, receivedUntil: instant(100))
    }

    @Test("A slow reading of a clock is fresh from its answer, and counts as made half-way")
    func slowReading() {
        var session = connected()
        var batch = Batch(context: at(80))
        _ = session.trust.compareClock(.clock(microseconds: 1_040_000), sentAt: instant(0), into: &batch)
        #expect(session.trust.clock.answeredAt == instant(80) && session.trust.clock.offset == .seconds(1))
    }

    @Test(
        "A small jump that later samples still show quarantines the node anew, because younger keys may end early too")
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
        var batch = Batch(context: at(0))
        _ = session.trust.compareClock(.clock(microseconds: 0), sentAt: instant(0), into: &batch)
        _ = session.trust.distrust(
            Quarantine(.clockJumped(by: .seconds(9)), since: instant(0), until: instant(50)), at: instant(0))
        batch = Batch(context: at(80))
        let quarantine = session.trust.compareClock(.clock(microseconds: 5_000_000), sentAt: instant(10), into: &batch)
        #expect(quarantine?.since == instant(80))
    }

    @Test("No jump quarantines a node for more than the recovery time")
    func longestBar() {
        let gain = Nanoseconds.milliseconds(3) - Nanoseconds(1)
        let length = Rules.clockQuarantine(
            gainedAtLeast: gain, atMost: gain, partsPerMillion: 10_000, recovery: .milliseconds(100))
        #expect(length == .milliseconds(100))
    }

    // MARK: The session

    @Test("What goes out ahead of a queued command times out with it", arguments: [false, true])
    mutating func queuedDeadline(watchesClocks: Bool) {
        parameters.watchesClocks = watchesClocks
        var session = connected()
        disconnect(&session)
        _ = session.submit(entry(.release()))
        _ = session.dialer.beginDial(Self.connection, at: at(20))
        _ = session.submit(entry(at: 20))
        let early = session.handleTimer(at: at(30), isHolding: false)
        session.connected(Self.connection, server(), at: at(50))
        #expect(early == nil)
        while !session.inFlight.all.isEmpty {
            let entry = session.takeAnswered(at: at(60))
            #expect(entry.deadline == instant(120) && entry.sentAt == instant(50))
        }
    }

    @Test("A new connection begins with the least in-flight limit")
    func inFlightLimitOfNewConnection() {
        var session = connected()
        _ = session.submit(entry())
        _ = session.takeAnswered(at: at(0))
        let grown = session.inFlight.limit.size
        disconnect(&session)
        #expect(grown == 2 && session.inFlight.limit.size == 1)
    }

    @Test("A shutdown waits only for releases, and repeats only those that were sent as a digest")
    func releasesAtShutdown() {
        var session = connected()
        _ = session.submit(entry())
        #expect(!session.awaitsReleases(includingLate: true))
        for keptKey in [KeptKey.nothing, .lock(milliseconds: 1)] {
            _ = session.submit(entry(.release(keeping: keptKey)))
        }
        #expect(session.releasesWithSource.map(\.verb) == [.release()])
    }

    @Test("A node gets no question while it is away, stalled or full, or while no lease is held")
    mutating func noQuestions() {
        (parameters.watchesClocks, parameters.quarantines) = (true, true)
        let policy = Policy(parameters)
        var (away, stalled, full, idle) = (NodeSession(), connected(), connected(), connected())
        _ = stalled.handleTimer(at: at(100), isHolding: false)
        let take = entry()
        while full.waitingCount < Limits.commandsPerNode { _ = full.submit(take) }
        _ = idle.takeAnswered(at: at(0))
        let questions = [away.sampleForOrder(at: at(0)), stalled.probeIfDue(at: at(1_000))]
        let step = idle.handleTimer(at: at(1_000), isHolding: false)
        #expect(questions == [nil, nil] && step == nil)
        let probe = full.probeIfDue(at: at(1_000))
        #expect(full.sampleDeadline(policy) == .distantFuture && probe == nil)
    }

    // MARK: The clock

    /// For how long the last of these samples quarantines a node. Each is its clock's lead in milliseconds, a second after the one before.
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
        #expect(lengths == [.seconds(36), .seconds(36), .seconds(35)])
    }

    @Test("A clock may gain its allowance also within a millisecond", arguments: [0, 1] as [Int64])
    func allowance(excess: Int64) {
        var watch = ClockWatch()
        let now = instant(0) + .microseconds(500)
        _ = watch.detectJump(wall: .zero, sentAt: instant(0), at: at(0))
        let wall = Nanoseconds(500_000 + 5_051 + 2_000_000 + excess)
        let jump = watch.detectJump(wall: wall, sentAt: now, at: Context(now: now, policy: Policy(parameters)))
        #expect((jump != nil) == (excess > 0))
    }

    /// Compares these readings in seconds, all at one moment. Returns the last quarantine, and the number of reports.
    private func compare(_ readings: [Int64], _ session: NodeSession = NodeSession()) -> (Quarantine?, reports: Int) {
        var (session, last) = (session, Quarantine?.none)
        var batch = Batch(context: at(0), reports: true)
        for reading in readings {
            last = session.trust.compareClock(.clock(.seconds(reading)), sentAt: instant(0), into: &batch)
        }
        return (last, batch.directives.count)
    }

    @Test("A jump bars only a watched clock, by its greatest gain, and is no news within a longer quarantine")
    mutating func reportedJump() {
        #expect(compare([0, 9]).0 == nil)
        parameters.watchesClocks = true
        #expect(compare([0, 9, 5]).0?.reason == .clockJumped(by: .seconds(9)))
        var inQuarantine = NodeSession()
        _ = inQuarantine.trust.distrust(
            Quarantine(.keyGone(early: .zero), since: instant(0), until: instant(99_000)), at: instant(0))
        #expect(compare([0, 9], inQuarantine).reports == 0)
    }

    @Test("A stalled node is not asked what it is", arguments: [false, true])
    mutating func noProbeWhileStalled(isStalled: Bool) {
        parameters.quarantines = true
        var session = connected()
        _ = session.submit(entry())
        if isStalled { _ = session.handleTimer(at: at(100), isHolding: false) }
        #expect((session.probeIfDue(at: at(1_000)) == nil) == isStalled)
    }
}
