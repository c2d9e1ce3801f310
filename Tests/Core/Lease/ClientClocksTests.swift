import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// A client whose wall clock gains on its boot clock.
@Suite(.throttled(.computation))
struct ClientClocksTests {
    private static func play(_ script: (Script, SessionID) throws -> Void, autoRenew: Bool = false) rethrows {
        try RedlockCoreTests.play(nodes: 3) { stage in
            stage.wallLead = .seconds(1_700_000_000)
            for node in 0..<3 { stage.serve(node) }
            let lock = stage.acquire(ttl: .seconds(10), autoRenew: autoRenew)
            for node in 0..<3 { stage.serve(node) }
            _ = stage.takeAnswers()
            stage.advance(by: .seconds(1))
            for node in 0..<3 { stage.serve(node) }
            try script(stage, lock)
            stage.release(lock)
        }
    }

    private static func gain(_ script: Script, _ amount: Nanoseconds) {
        script.wallLead = script.wallLead! + amount
        script.timer()
    }

    @Test("A lease that may have expired is invalid until an immediate extension succeeds")
    func doubtfulLease() {
        Self.play { script, lock in
            Self.gain(script, .seconds(20))
            #expect(script.unconfirmedLeases == [script.now])
            #expect(script.unanswered(0).map(\.operation) == [.verb(.extend(milliseconds: 9_000))])
            // The wall clock was only set; the nodes still have the keys.
            for node in 0..<3 { script.serve(node) }
            guard case .extended(lock, let end, [])? = script.takeAnswers().last else {
                return script.complain("not extended")
            }
            #expect(end > script.now + .milliseconds(8_890))
        }
    }

    @Test("If no quorum confirms the lease, it is lost because of the clock gain")
    func unconfirmed() {
        Self.play { script, lock in
            Self.gain(script, .seconds(20))
            script.serve(0)
            for node in 1...2 { script.disconnect(node) }
            guard case .lost(lock, let loss)? = script.takeAnswers().dropLast().last else {
                return script.complain("not lost")
            }
            #expect(loss.reason == .clockGained && loss.clockGain == .seconds(20))
        }
    }

    @Test("If a forward clock jump ends a lease, a request that arrives with the jump is not refused for it")
    func requestWithGain() {
        Self.play { script, lock in
            script.cancel(script.acquire(wait: .seconds(60)))
            for node in 1...2 { script.disconnect(node) }
            script.wallLead = script.wallLead! + .seconds(20)
            let next = script.acquire()
            #expect(!script.machine(of: lock).isHeld && script.refusal(of: next) == nil)
            script.cancel(next)
        }
    }

    @Test("If the keys are gone, the loss names the clock gain")
    func missingKeys() {
        Self.play { script, lock in
            for node in 0..<3 { script.expireKeys(on: node) }
            Self.gain(script, .seconds(20))
            for node in 0..<3 { script.serve(node) }
            guard case .lost(lock, let loss)? = script.takeAnswers().dropLast().last else {
                return script.complain("not lost")
            }
            #expect(loss.reason == .taken && loss.clockGain == .seconds(20))
        }
    }

    @Test("A lease that is still valid is shortened by the gain until it is extended")
    func shortenedLease() {
        Self.play { script, lock in
            Self.gain(script, .seconds(3))
            // 8,898 ms are left; subtract the 3 s that the clock gained.
            #expect(script.unconfirmedLeases == [script.now + .milliseconds(5_898)])
            for node in 0..<3 { script.serve(node) }
            guard case .extended(lock, let end, [])? = script.takeAnswers().last else {
                return script.complain("not extended")
            }
            #expect(end > script.now + .milliseconds(8_890))
        }
    }

    @Test("A gain of exactly the validity leaves none, but a renewal can still save the lease")
    func wholeValidity() {
        Self.play { script, _ in
            Self.gain(script, .milliseconds(8_898))
            script.run()
            #expect(script.losses == [])
        }
    }

    @Test("A gain does not renew a lease that is lost")
    func lostLease() {
        Self.play { script, _ in
            script.advance(by: .seconds(8))
            Self.gain(script, .milliseconds(100))
            #expect(script.unconfirmedLeases.isEmpty && script.unanswered(0).isEmpty)
        }
    }

    @Test(
        "After a gain, a holder reclaims only once the renewal that checks its lease has been decided",
        arguments: [nil, Answer.granted, .error("BUSY")])
    func reclaim(answer: Answer?) {
        Self.play { script, _ in
            Self.gain(script, .seconds(1))
            if let answer { script.reply(0..<3, answer) }
            // The renewal stays open if the other nodes do not answer it.
            script.disconnect(0)
            script[server: 0] = Script.Server(name: "restarted")
            script.awaitDial(0)
            script.connected(0)
            #expect(script.sent(0).contains(where: \.isRepair) == (answer != nil))
        }
    }

    @Test("An extension that began before the gain does not confirm the lease")
    func earlierExtension() {
        Self.play { script, lock in
            script.advance(by: .milliseconds(100))
            let caller = script.extend(lock)
            Self.gain(script, .seconds(20))
            script.reply(0..<3, .granted)
            #expect(!script.takeAnswers().contains { if case .extended = $0 { true } else { false } })
            for node in 0..<3 { script.serve(node) }
            #expect(script.takeAnswers().contains { if case .extended(lock, _, [caller]) = $0 { true } else { false } })
        }
    }

    @Test("An attempt that may have expired is abandoned")
    func oldAttempt() {
        Self.play { script, _ in
            let lock = script.acquire("other", ttl: .seconds(10))
            Self.gain(script, .seconds(20))
            guard case .refused(lock, let refusal)? = script.takeAnswers().last else {
                return script.complain("not refused")
            }
            #expect(refusal.reason == .expired)
            for node in 0..<3 { script.serve(node) }
        }
    }

    @Test(
        "A clock that is set back, or gains less than the drift allows, changes nothing",
        arguments: [Nanoseconds.milliseconds(2), .milliseconds(-5_000), .zero])
    func ordinaryClock(amount: Nanoseconds) {
        Self.play { script, _ in
            script.advance(by: .milliseconds(900))
            Self.gain(script, amount)
            #expect(script.unconfirmedLeases.isEmpty)
        }
    }

    @Test("Without the clock watch, client clocks are not compared")
    func guardOff() {
        RedlockCoreTests.play({ $0.watchesClocks = false }) { script in
            script.wallLead = .zero
            let lock = script.hold()
            Self.gain(script, .seconds(100))
            #expect(script.unconfirmedLeases.isEmpty)
            script.release(lock)
        }
    }

    @Test("A gain is measured exactly after a long time without a reading")
    func exactGain() {
        var clocks = ClientClocks()
        let (policy, start) = (Policy(nodes: 1), Instant(nanoseconds: 0))
        _ = clocks.detectGain(wall: 0, at: Context(now: start, policy: policy))
        let gain = clocks.detectGain(wall: 120_000_000, at: Context(now: start + .seconds(100), policy: policy))
        #expect(gain == .seconds(20))
    }

    @Test("After a second, small gain, a lease is valid only if it was valid after the first", arguments: [1, 20])
    func twoGains(first: Int) {
        Self.play { script, _ in
            let end = script.now + .milliseconds(8_898)
            Self.gain(script, .seconds(Int64(first)))
            Self.gain(script, .seconds(1))
            #expect(script.unconfirmedLeases.last == (first == 1 ? end - .seconds(2) : script.now))
        }
    }

    @Test("A client's wall clock may gain exactly the drift", arguments: [12_000, 12_001] as [Int64])
    func clientGain(gain: Int64) {
        let origin = Instant(nanoseconds: 0)
        var clocks = ClientClocks()
        let policy = Policy(nodes: 1)
        _ = clocks.detectGain(wall: 0, at: Context(now: origin, policy: policy))
        let found = clocks.detectGain(wall: 1_000_000 + gain, at: Context(now: origin + .seconds(1), policy: policy))
        #expect((found != nil) == (gain > 12_000))
    }
}
