import RedlockSimulation
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// The session and the clock watch of one node, without an engine. Times are milliseconds.
@Suite(.throttled(.computation))
struct SessionStateTests {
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
        _ = session.dialer.beginDial(Self.connection, timeout: .seconds(1), at: at(0))
        session.connected(Self.connection, server(), at: at(0))
        return session
    }

    private func disconnect(_ session: inout NodeSession) {
        var now = at(0)
        _ = session.endConnection(reason: "reset", kind: .unreachable, at: &now)
    }

    // MARK: Slow answers

    @Test("After the first connect, the clock reading and each queued command get a full node timeout")
    mutating func deadlinesAfterDial() {
        parameters.watchesClocks = true
        var session = NodeSession()
        _ = session.dialer.beginDial(Self.connection, timeout: .seconds(1), at: at(20))
        for time: Int64 in [20, 30] { _ = session.submit(entry(at: time)) }
        session.connected(Self.connection, server(), at: at(50))
        #expect((0..<3).map { _ in session.takeAnswered(at: at(60)).deadline } == [150, 150, 150].map(instant))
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

    @Test("A slow clock reading ages from its reply, and its offset uses the round trip's midpoint")
    func slowReading() {
        var session = connected()
        var batch = Batch(context: at(80))
        _ = session.trust.compareClock(.clock(microseconds: 1_040_000), sentAt: instant(0), into: &batch)
        #expect(session.trust.clock.answeredAt == instant(80) && session.trust.clock.offset == .seconds(1))
    }

    // MARK: The session

    @Test("A new connection begins with the minimum in-flight limit")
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

    @Test("A node is not probed while it is unreachable, stalled or overloaded, or while no lease is held")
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

    @Test(
        "The drift allowance is exact for clock readings less than a millisecond apart", arguments: [0, 1] as [Int64])
    func allowance(excess: Int64) {
        var watch = ClockWatch()
        let now = instant(0) + .microseconds(500)
        _ = watch.detectGain(wall: .zero, sentAt: instant(0), at: at(0))
        let wall = Nanoseconds(500_000 + 5_051 + 2_000_000 + excess)
        let jump = watch.detectGain(wall: wall, sentAt: now, at: Context(now: now, policy: Policy(parameters)))
        #expect((jump != nil) == (excess > 0))
    }

    @Test("Clock gains are detected only if the clock watch is on", arguments: [false, true])
    mutating func watched(isWatched: Bool) {
        parameters.watchesClocks = isWatched
        var trust = NodeTrust(node: 0)
        var batch = Batch(context: at(0))
        _ = trust.compareClock(.clock(.zero), sentAt: instant(0), into: &batch)
        let gain = trust.compareClock(.clock(.seconds(9)), sentAt: instant(0), into: &batch)
        #expect(gain == (isWatched ? .seconds(9) : nil))
    }

    @Test("A stalled node is sent no identity probe", arguments: [false, true])
    mutating func noProbeWhileStalled(isStalled: Bool) {
        parameters.quarantines = true
        var session = connected()
        _ = session.submit(entry())
        if isStalled { _ = session.handleTimer(at: at(100), isHolding: false) }
        #expect((session.probeIfDue(at: at(1_000)) == nil) == isStalled)
    }

    @Test(
        "A node is stalled once a command has timed out, but not while its answer may be unread",
        arguments: [99, 100] as [Int64])
    func stalledAtTimeout(receivedUntil: Int64) {
        var session = connected()
        _ = session.submit(entry())
        _ = session.handleTimer(at: at(900), isHolding: false, receivedUntil: instant(receivedUntil))
        #expect(session.isStalled == (receivedUntil == 100))
    }
}
