import RedlockNodeModel
import RedlockSimulation
import Testing

@testable import RedlockCore

/// Nodes whose wall clocks are set forward or run too fast.
struct ClockWatchTests {
    private static func play(nodes: Int = 3, script: (Script) throws -> Void) rethrows {
        try RedlockCoreTests.play(nodes: nodes, { $0.watchesClocks = true }, script: script)
    }

    /// Answers the first sample, which is sent with the connection.
    private static func settle(_ script: Script) {
        for node in 0..<script.nodeCount { script.serve(node) }
    }

    private static func hold(_ script: Script, ttl: Nanoseconds = .seconds(10)) -> LockID {
        let lock = script.acquire(ttl: ttl)
        settle(script)
        _ = script.news()
        return lock
    }

    // MARK: When clocks are read

    @Test("The guess of a clock begins in the middle of a sample, and moves only as far as a later sample demands")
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
            #expect(script.operations(0).suffix(2) == [.ask(.clock), .verb(.acquire(milliseconds: 10_000))])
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
            #expect(script.unanswered(0) == [Command(asking: .clock)])
            Self.settle(script)
            script.release(lock)
            Self.settle(script)
        }
    }

    // MARK: Consequences of a jump

    @Test("A clock jump that breaks the quorum ends the lease")
    func quorumLost() {
        Self.play { script in
            Self.settle(script)
            let lock = script.acquire()
            script.reply([0, 1], .granted)
            script.reply(2, .refused())
            _ = script.news()
            script.setClock(0, by: .seconds(5))
            script.advance(by: .seconds(1))
            Self.settle(script)
            guard case .lost(_, let loss)? = script.news().first else { return script.complain("not lost") }
            #expect(loss.reason == .clockJumped)
            guard case .failed(.quarantined(let quarantine, _)) = loss.votes[0] else { return script.complain("why?") }
            #expect(quarantine.until == script.now + .seconds(60))
            #expect(loss.votes[1...] == [.granted, .heldByAnother])
            script.release(lock)
            Self.settle(script)
        }
    }

    /// A holder of another resource reads the clocks while an attempt waits for a third vote.
    @Test("A vote is taken back when the node's clock turns out to have jumped", arguments: [false, true])
    func withdrawnVote(isExtension: Bool) {
        RedlockCoreTests.play(
            nodes: 5,
            {
                $0.watchesClocks = true; $0.nodeTimeout = .seconds(3)
            }
        ) { script in
            for node in 0..<5 { script.serve(node) }
            let other = script.acquire("other", ttl: .seconds(50))
            for node in 0..<5 { script.serve(node) }
            let lock = script.acquire(ttl: .seconds(10))
            if isExtension {
                for node in 0..<5 { script.serve(node) }
                script.extend(lock)
            }
            for node in 0..<2 { script.serve(node) }
            _ = script.news()
            script.setClock(0, by: .seconds(30))
            script.advance(by: .milliseconds(1_100))
            for node in 0..<2 { script.serve(node) }
            #expect(script.engine.quarantine(of: 0, at: script.now) != nil)
            script.serve(2)
            #expect(script.news() == [], "three granted, and one of them does not count any more")
            for node in 3..<5 { script.serve(node) }
            #expect(script.news().count == 1)
            script.release(lock)
            script.release(other)
        }
    }

    @Test("A grant with a higher number is taken back too, so no number is raised")
    func withdrawnNumber() {
        RedlockCoreTests.play(nodes: 5, { ($0.watchesClocks, $0.nodeTimeout) = (true, .seconds(3)) }) { script in
            Self.settle(script)
            _ = Self.hold(script, ttl: .seconds(50))
            script.setCounter(9_000, on: 0, key: "fenced")
            script.acquire("fenced", wallClock: 1_000)
            for node in 0..<2 { script.serve(node) }
            script.setClock(0, by: .seconds(30))
            script.advance(by: .milliseconds(1_100))
            for node in 0..<3 { script.serve(node) }
            #expect(script.number(on: 1, key: "fenced") == 1_000)
        }
    }

    @Test("A clock jump that leaves a quorum does not end the lease")
    func quorumLeft() {
        Self.play { script in
            Self.settle(script)
            let lock = Self.hold(script)
            script.setClock(0, by: .seconds(5))
            script.advance(by: .seconds(1))
            Self.settle(script)
            #expect(script.news() == [])
            script.setClock(1, by: .seconds(5))
            script.advance(by: .seconds(1))
            Self.settle(script)
            #expect(script.news().count == 1)
            script.release(lock)
            Self.settle(script)
        }
    }

    @Test("Only the nodes of the last extension count for the quorum")
    func extendedNodes() {
        Self.play { script in
            Self.settle(script)
            let lock = Self.hold(script)
            script.extend(lock)
            script.reply([0, 1], .granted)
            _ = script.news()
            // A late vote adds one more node.
            script.reply(2, .granted)
            script.setClock(0, by: .seconds(5))
            script.advance(by: .seconds(1))
            Self.settle(script)
            #expect(script.news() == [])
            script.release(lock)
            Self.settle(script)
        }
    }

    @Test("A node whose clock jumped since the last lock is quarantined from voting")
    func unseenJump() {
        Self.play { script in
            Self.settle(script)
            script.advance(by: .seconds(30))
            script.setClock(0, by: .seconds(5))
            script.setClock(1, by: .seconds(5))
            script.acquire()
            Self.settle(script)
            guard case .refused(_, let refusal)? = script.news().first else { return script.complain("granted") }
            #expect(refusal.reason == .unavailable)
            Self.settle(script)
            #expect(script.keys(0).isEmpty && script.keys(1).isEmpty, "what was set all the same is released")
        }
    }

    @Test("A small clock jump quarantines the node for a short time")
    func smallJump() throws {
        try Self.play { script in
            Self.settle(script)
            let long = Self.hold(script, ttl: .seconds(20))
            script.setClock(0, by: .milliseconds(52))
            script.advance(by: .seconds(1))
            Self.settle(script)
            // 52 ms, minus the 10 ms that a clock may gain in one second, minus the grain of 2 ms, at 1 %: 4 s. Add the
            // drift of the recovery time, 602 ms.
            let quarantine = try #require(script.engine.quarantine(of: 0, at: script.now))
            #expect(quarantine.until - script.now > .milliseconds(4_500))
            #expect(quarantine.until - script.now < .milliseconds(4_602))
            script.setClock(1, by: .milliseconds(52))
            script.advance(by: .seconds(1))
            Self.settle(script)
            #expect(script.news() == [], "a key of 20 s allows for 202 ms")
            script.release(long)
            Self.settle(script)
        }
    }

    @Test("An extension by a shorter TTL does not change the nodes that a lease depends on")
    func shorterExtension() {
        Self.play { script in
            Self.settle(script)
            let lock = Self.hold(script, ttl: .seconds(10))
            script.extend(lock, ttl: .seconds(60))
            script.serve(0)
            script.serve(1)
            script.disconnect(2)
            script.advance(by: .milliseconds(100))
            script.connected(2)
            script.extend(lock, ttl: .seconds(10))
            script.disconnect(0)
            script.serve(1)
            script.serve(2)
            _ = script.news()
            script.advance(by: .seconds(1))
            script.connected(0)
            script.setClock(0, by: .seconds(70))
            Self.settle(script)
            // The key of node 2 expires after the 10 s. After that, the lease depends on nodes 0 and 1.
            script.advance(by: .seconds(1))
            Self.settle(script)
            guard case .lost(lock, let loss)? = script.news().last else { return script.complain("not lost") }
            #expect(loss.reason == .clockJumped)
            script.release(lock)
            Self.settle(script)
        }
    }

    @Test("A clock that is set back has no consequences")
    func clockSetBack() {
        Self.play { script in
            Self.settle(script)
            let lock = Self.hold(script)
            for node in 0..<3 { script.setClock(node, by: .seconds(-5)) }
            script.advance(by: .seconds(1))
            Self.settle(script)
            #expect(script.news() == [])
            #expect(script.engine.quarantine(of: 0, at: script.now) == nil)
            script.release(lock)
            Self.settle(script)
        }
    }

    @Test("A clock that was set back and is then put right has jumped: keys from the time between end early")
    func clockPutRight() {
        Self.play { script in
            Self.settle(script)
            let lock = Self.hold(script)
            for step: Int64 in [-5, 5] {
                script.setClock(0, by: .seconds(step))
                script.advance(by: .seconds(1))
                Self.settle(script)
            }
            #expect(script.engine.quarantine(of: 0, at: script.now) != nil)
            script.release(lock)
            Self.settle(script)
        }
    }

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

    private static let policy = {
        var parameters = Parameters(nodes: 1)
        parameters.watchesClocks = true
        return Policy(parameters)
    }()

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
            let jump = guardian.detectJump(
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

    /// A clock that runs at the highest allowed rate never makes up for its jump.
    @Test("A single jump ends the quarantine of a node at a fixed time", arguments: [0, 5_000, 10_000] as [Int64])
    func singleJump(gainPerMillion: Int64) {
        var guardian = ClockWatch()
        var until = Instant(nanoseconds: 0)
        for second in Int64(0)...300 {
            let now = Instant(nanoseconds: second * 1_000_000_000)
            let jumped = Nanoseconds.seconds(1_700_000_000 + second + (second >= 10 ? 3_600 : 0))
            let wall = jumped + .microseconds(second * gainPerMillion)
            if let jump = guardian.detectJump(wall: wall, sentAt: now, at: Context(now: now, policy: Self.policy)) {
                until = max(until, now + jump.lasting)
            }
        }
        #expect(until == Instant(nanoseconds: 46_000_000_000))
    }

    @Test("Small clock jumps add up")
    func accumulatedJumps() throws {
        var guardian = ClockWatch()
        func sample(_ second: Int64, _ gain: Nanoseconds) -> ClockWatch.Jump? {
            let now = Instant(nanoseconds: second * 1_000_000_000)
            return guardian.detectJump(
                wall: .seconds(1_700_000_000 + second) + gain, sentAt: now, at: Context(now: now, policy: Self.policy))
        }
        #expect(sample(0, .zero) == nil)
        let first = try #require(sample(1, .milliseconds(62)))
        #expect((5_160...5_362).contains(first.lasting.count / 1_000_000))
        let second = try #require(sample(2, .milliseconds(112)))
        #expect((9_060...9_362).contains(second.lasting.count / 1_000_000))
    }

    @Test(
        "The quarantine after a jump is never longer than the recovery time",
        arguments: [0, 1, 10_000, 500_000] as [Int64])
    func quarantineLength(partsPerMillion: Int64) {
        for gain in [Nanoseconds.milliseconds(3), .seconds(1), .seconds(86_400), Nanoseconds(Int64.max / 4)] {
            let length = Rules.clockQuarantine(
                gainedAtLeast: gain, atMost: gain, partsPerMillion: partsPerMillion, recovery: .seconds(86_400))
            #expect(length! > .zero && length! <= .seconds(86_400))
        }
        #expect(
            Rules.clockQuarantine(
                gainedAtLeast: .milliseconds(2), atMost: .seconds(1), partsPerMillion: partsPerMillion,
                recovery: .seconds(60)) == nil)
    }

    @Test("A second jump during the quarantine prolongs it, and is not reported again")
    func secondJump() throws {
        try Self.play { script in
            Self.settle(script)
            _ = Self.hold(script)
            let ends = try (1...2).map { _ in
                script.setClock(0, by: .seconds(5))
                script.advance(by: .seconds(1))
                Self.settle(script)
                return try #require(script.engine.quarantine(of: 0, at: script.now)).until
            }
            #expect(ends[1] > ends[0])
            #expect(script.reports.count { if case .quarantined = $0 { true } else { false } } == 1)
        }
    }

    @Test("A quarantine for several jumps keeps its start, and names the greatest gain")
    func greatestGain() throws {
        try Self.play { script in
            Self.settle(script)
            _ = Self.hold(script)
            let start = script.now
            for step: Int64 in [5, -2, 5] {
                script.setClock(0, by: .seconds(step))
                script.advance(by: .seconds(1))
                Self.settle(script)
            }
            let quarantine = try #require(script.engine.quarantine(of: 0, at: script.now))
            #expect(quarantine.since == start + .seconds(1))
            // A clock may gain 10.102 ms in each of the three seconds.
            #expect(quarantine.reason == .clockJumped(by: .seconds(8) - .microseconds(3 * 10_102)))
        }
    }

    @Test(
        "The gain that a clock is allowed is drift / (1 − drift), rounded up",
        arguments: [(0, 0), (1, 2), (10_000, 10_102), (200_000, 250_000), (500_000, 1_000_000)] as [(Int64, Int64)])
    func allowedGain(drift: Int64, gain: Int64) {
        #expect(Rules.clockGain(partsPerMillion: drift) == gain)
    }

    @Test(
        "A jump is forgotten after the recovery time, and the same sample can show the next", arguments: [false, true])
    func oldJump(jumpsAgain: Bool) {
        var watch = ClockWatch()
        let policy = Policy(Parameters(nodes: 1))
        func isJump(at seconds: Int64, ahead: Int64) -> Bool {
            let now = Instant(nanoseconds: 0) + .seconds(seconds)
            let wall = Nanoseconds.seconds(seconds + ahead)
            return watch.detectJump(wall: wall, sentAt: now, at: Context(now: now, policy: policy)) != nil
        }
        #expect(!isJump(at: 0, ahead: 0))
        #expect([1, 36].allSatisfy { isJump(at: $0, ahead: 3_600) })
        #expect(isJump(at: 37, ahead: jumpsAgain ? 7_200 : 3_600) == jumpsAgain)
    }

    @Test("A slow answer is no sign of a jump, and a jump quarantines the node from when it is seen")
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
            #expect(script.inQuarantine == [])
            script.setClock(0, by: .seconds(3_600))
            script.advance(by: .seconds(1))
            answerSlowly()
            let quarantine = script.engine.quarantine(of: 0, at: script.now)
            #expect(quarantine?.since == script.now && quarantine?.until == script.now + .seconds(60))
        }
    }
}
