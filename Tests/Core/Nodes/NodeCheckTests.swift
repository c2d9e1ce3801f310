import RedlockTestSupport
import Testing

@testable import RedlockCore

/// The checks of one node. Times are milliseconds.
@Suite(.throttled(.computation))
struct NodeCheckTests {
    private var settings = Settings.standard

    private func instant(_ milliseconds: Int64) -> Instant { Instant(nanoseconds: 0) + .milliseconds(milliseconds) }

    private func at(_ milliseconds: Int64) -> Context {
        Context(now: instant(milliseconds), policy: Policy(settings, nodes: 1), generator: SplitMix64(seed: 1))
    }

    @Test("A slow clock reading ages from its reply, and its offset uses the round trip's midpoint")
    func slowReading() {
        var trust = NodeTrust(node: 0)
        var batch = Batch(context: at(80))
        _ = trust.compareClock(.clock(microseconds: 1_040_000), sentAt: instant(0), into: &batch)
        #expect(trust.clock.answeredAt == instant(80) && trust.clock.offset == .seconds(1))
    }

    @Test("A node is checked only while a lease is held, and not while it is stalled")
    func noChecks() {
        play(nodes: 1, checks: .scripted) { script in
            script.run(for: .seconds(60))
            script.timer()
            #expect(script.operations(0) == [.ask(.clock)])
            script.acquire()
            script.run()
            script.advance(by: .seconds(4))
            #expect(script.unanswered(0).map(\.operation) == [.ask(.clock), .ask(.identity)])
        }
    }

    @Test("Without the clock watch, the clock is read only for the order of waiters, and at most once a second")
    func clockForOrder() {
        play(nodes: 1, checks: .scripted, { $0.watchesClocks = false }) { script in
            let holder = script.acquire()
            script.run(for: .seconds(2))
            #expect(!script.operations(0).contains(.ask(.clock)))
            for _ in 1...3 { script.acquire(wait: .seconds(60)) }
            script.run()
            script.release(holder)
            #expect(script.operations(0).count { $0 == .ask(.clock) } == 1 && script.lastAcquire?.entry?.order != .last)
        }
    }

    // MARK: The clock

    @Test(
        "The drift allowance is exact for clock readings less than a millisecond apart", arguments: [0, 1] as [Int64])
    func allowance(excess: Int64) {
        var watch = ClockWatch()
        let now = instant(0) + .microseconds(500)
        _ = watch.detectGain(wall: .zero, sentAt: instant(0), at: at(0))
        let wall = Nanoseconds(500_000 + 5_051 + 2_000_000 + excess)
        let jump = watch.detectGain(wall: wall, sentAt: now, at: Context(now: now, policy: Policy(settings, nodes: 1)))
        #expect((jump != nil) == (excess > 0))
    }

    @Test("Clock gains are detected only if the clock watch is on", arguments: [false, true])
    mutating func watched(isWatched: Bool) {
        settings.watchesClocks = isWatched
        var trust = NodeTrust(node: 0)
        var batch = Batch(context: at(0))
        _ = trust.compareClock(.clock(.zero), sentAt: instant(0), into: &batch)
        let gain = trust.compareClock(.clock(.seconds(9)), sentAt: instant(0), into: &batch)
        #expect(gain == (isWatched ? .seconds(9) : nil))
    }

}
