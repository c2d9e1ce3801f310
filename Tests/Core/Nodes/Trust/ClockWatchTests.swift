import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// Nodes whose wall clocks are set forward or run too fast.
@Suite(.throttled(.computation))
struct ClockWatchTests {
    private static func play(nodes: Int = 3, script: (Script) throws -> Void) rethrows {
        try RedlockCoreTests.play(nodes: nodes, checks: .scripted, script: script)
    }

    /// Answers the first sample, which is sent with the connection.
    private static func settle(_ script: Script) {
        for node in 0..<script.nodeCount { script.serve(node) }
    }

    private static func hold(_ script: Script, ttl: Nanoseconds = .seconds(10)) -> SessionID {
        let lock = script.acquire(ttl: ttl)
        settle(script)
        _ = script.takeAnswers()
        return lock
    }

    // MARK: When clocks are read

    @Test("The clock offset estimate starts at the round trip's midpoint, and moves only as samples require")
    func estimate() {
        var watch = ClockWatch()
        func offset(_ wall: Int64, from start: Int64, to end: Int64) -> Int64? {
            watch.estimate(wall: Nanoseconds(wall), sentAt: Instant(nanoseconds: start), at: Instant(nanoseconds: end))
            return watch.offset?.count
        }
        #expect(offset(1_000, from: 0, to: 60) == 970)
        #expect(offset(1_100, from: 100, to: 900) == 970)
        #expect(offset(2_000, from: 1_050, to: 1_060) == 950)
        #expect(offset(3_000, from: 2_000, to: 2_010) == 990)
    }

    @Test("The clock is read on connecting, and then only when needed")
    func firstReading() {
        Self.play { script in
            #expect(script.operations(0) == [.ask(.clock)])
            Self.settle(script)
            script.advance(by: .seconds(100))
            #expect(script.operations(0) == [.ask(.clock)])
        }
    }

    @Test("An acquire reads the clock before its own command, at most once a second")
    func acquire() {
        Self.play { script in
            Self.settle(script)
            for _ in 1...5 {
                script.release(Self.hold(script))
                Self.settle(script)
                script.advance(by: .milliseconds(10))
            }
            #expect(script.operations(0).count { $0 == .ask(.clock) } == 1)
            script.advance(by: .seconds(1))
            let lock = Self.hold(script)
            #expect(
                script.operations(0).suffix(3) == [
                    .ask(.clock), .ask(.identity), .verb(.acquire(milliseconds: 10_000)),
                ])
            script.release(lock)
            Self.settle(script)
        }
    }

    @Test("The clock is read once a second while a lease is held")
    func heldLease() {
        Self.play { script in
            Self.settle(script)
            let lock = Self.hold(script)
            for _ in 1...5 {
                script.advance(by: .seconds(1))
                Self.settle(script)
            }
            #expect(script.operations(0).count { $0 == .ask(.clock) } == 6)
            script.release(lock)
            Self.settle(script)
            script.advance(by: .seconds(5))
            #expect(script.operations(0).count { $0 == .ask(.clock) } == 6)
        }
    }

    @Test("A silent node is not asked for its clock again")
    func silentNode() {
        Self.play { script in
            Self.settle(script)
            let lock = Self.hold(script)
            script.advance(by: .milliseconds(2_500))
            #expect(script.unanswered(0).count { $0.operation == .ask(.clock) } == 1)
            Self.settle(script)
            script.release(lock)
            Self.settle(script)
        }
    }

    // MARK: Clocks that cannot be read

    @Test("A clock that may not be read is reported once")
    func deniedReading() {
        Self.play { script in
            for _ in 1...3 {
                script.reply(0, .error("NOPERM this user has no permissions to run the 'time' command"))
                script.disconnect(0)
                script.advance(by: .seconds(2))
                script.connected(0)
            }
            script.serve(1)
            script.serve(2)
            script.serve(0)
            let told = script.reports.count { if case .unverified(node: 0, _) = $0 { true } else { false } }
            #expect(told == 1)
        }
    }

    @Test("A clock without a valid time is reported")
    func invalidTime() {
        Self.play(nodes: 1) { script in
            script.reply(0, .clock(microseconds: -1))
            let told = script.reports.contains { if case .unverified(node: 0, _) = $0 { true } else { false } }
            #expect(told)
        }
    }

    @Test("A server that fails for a time is not reported as one whose clock cannot be read")
    func failedReading() {
        Self.play(nodes: 1) { script in
            script.reply(0, .failed(.other, "LOADING"))
            #expect(script.unverified == [])
        }
    }

    // MARK: The arithmetic

    private static let policy = Policy(nodes: 1)

    /// Samples a clock that gains this much, once a second for a minute, with random answer times. Returns the second
    /// in which the watch notices, or nil.
    private static func secondsUntilNoticed(
        gainPerMillion: Int64, seconds: Int64 = 60, slowest: Int64 = 20_000_000, seed: UInt64
    ) -> Int64? {
        var guardian = ClockWatch()
        var random = SplitMix64(seed: seed)
        for second in 0..<seconds {
            let sent = second * 1_000_000_000
            let read = sent + Int64(random.next() % UInt64(slowest))
            let received = read + Int64(random.next() % UInt64(slowest))
            let wall = 1_700_000_000_000_000_000 + read + read / 1_000_000 * gainPerMillion
            let jump = guardian.detectGain(
                wall: Nanoseconds(wall / 1_000 * 1_000), sentAt: Instant(nanoseconds: sent),
                at: Context(now: Instant(nanoseconds: received), policy: policy))
            if jump != nil { return second }
        }
        return nil
    }

    @Test("A clock within the allowed drift is never suspected", arguments: 1...200 as ClosedRange<UInt64>)
    func driftingClock(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        let gain = Int64(random.next() % 20_001) - 10_000
        #expect(Self.secondsUntilNoticed(gainPerMillion: gain, seed: seed) == nil)
        #expect(Self.secondsUntilNoticed(gainPerMillion: 10_000, seed: seed) == nil)
    }

    @Test("A clock that runs slightly too fast is noticed within seconds", arguments: 1...20 as ClosedRange<UInt64>)
    func fastClock(seed: UInt64) throws {
        // 1 ms a second beyond the drift is less than the grain of each sample, but it adds up.
        let noticed = try #require(
            Self.secondsUntilNoticed(gainPerMillion: 11_000, slowest: 1_000_000, seed: seed))
        #expect((2...8).contains(noticed))
    }

    @Test("Each clock gain is detected once, small gains add up, and undoing a backward step is a gain")
    func gains() {
        var watch = ClockWatch()
        let now = Instant(nanoseconds: 0)
        let gains = [0, 100, 100, 102, 103, 50, 103].map { (wall: Int64) in
            watch.detectGain(wall: .milliseconds(wall), sentAt: now, at: Context(now: now, policy: Self.policy))
        }
        #expect(gains.map { $0?.millisecondsRoundedUp } == [nil, 100, nil, nil, 3, nil, 53])
    }

    @Test(
        "The gain that a clock is allowed is drift / (1 − drift), rounded up",
        arguments: [(0, 0), (1, 2), (10_000, 10_102), (200_000, 250_000), (500_000, 1_000_000)] as [(Int64, Int64)])
    func allowedGain(drift: Int64, gain: Int64) {
        #expect(Rules.clockGain(partsPerMillion: drift) == gain)
    }

    @Test("A slow answer is no sign of a gain, and does not hide a jump")
    func slowSamples() {
        Self.play(nodes: 1) { script in
            // The node reads its clock at once, and the answer is slow.
            func answerSlowly() {
                let answer = script.execute(Command(asking: .clock), on: 0)
                script.advance(by: .milliseconds(90))
                script.reply(0, answer)
            }
            answerSlowly()
            _ = Self.hold(script)
            script.advance(by: .milliseconds(910))
            script.serve(0)
            #expect(script.earlyExpiries == [])
            script.setClock(0, by: .seconds(3_600))
            script.advance(by: .seconds(1))
            answerSlowly()
            #expect(script.earlyExpiries == [0])
        }
    }
}
