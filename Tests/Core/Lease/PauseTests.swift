import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// What a process reports after it did not run for a while.
@Suite(.throttled(.computation))
struct PauseTests {
    private func loss(_ script: Script) -> Loss? {
        for case .lost(_, let loss) in script.told { return loss }
        return nil
    }

    private func refusal(_ script: Script) -> Refusal? {
        for case .refused(_, let refusal) in script.told { return refusal }
        return nil
    }

    private func failedExtension(_ script: Script) -> ExtensionRefusal? {
        for case .notExtended(_, let refusal, _) in script.told { return refusal }
        return nil
    }

    @Test("A loss after a pause names the pause, and has no votes from before it")
    func lossAfterPause() {
        play(nodes: 3) { script in
            _ = script.hold(autoRenew: true)
            script.advance(by: .seconds(2))
            // A probe was due at 3 s.
            script.pause(for: .seconds(9))
            script.timer()
            #expect(loss(script)?.reason == .expired)
            #expect(loss(script)?.pause == .seconds(8))
            #expect(loss(script)?.votes == .counts((.pending, 3)))
        }
    }

    @Test("Replies that arrived during the pause do not count as votes after it")
    func bufferedReplies() {
        play(nodes: 3) { script in
            let lock = script.hold()
            script.advance(by: .seconds(5))
            let caller = script.extend(lock)
            script.pause(for: .seconds(5))
            // A driver handles its sockets before its timer.
            script.reply(0..<3, .granted)
            script.timer()
            var refusal = ExtensionRefusal(reason: .expired, votes: .counts((.pending, 3)))
            refusal.pause = .milliseconds(4_500)
            #expect(script.told.contains(.notExtended(lock, refusal, [caller])))
            #expect(loss(script)?.pause == .milliseconds(4_500))
            #expect(loss(script)?.votes == .counts((.pending, 3)))
        }
    }

    @Test("A loss has no votes of a renewal that began before the pause")
    func renewalBeforePause() {
        play { script in
            script.extend(script.hold())
            script.reply(0, .granted)
            script.pause(for: .seconds(10))
            script.timer()
            #expect(loss(script)?.votes == .counts((.pending, 3)))
        }
    }

    @Test("A loss has the votes that were sent after the pause")
    func votesAfterPause() {
        play(nodes: 3) { script in
            _ = script.hold(autoRenew: true)
            script.pause(for: .milliseconds(8_800))
            script.timer()
            // The extension is sent at once. One node answers, then the loss margin is reached.
            script.reply(0, .error("OOM"))
            script.advance(by: .milliseconds(98))
            #expect(loss(script)?.reason == .notExtended)
            #expect(loss(script)?.pause == .milliseconds(8_800) - script.policy.probeInterval)
            #expect(loss(script)?.votes == [.error("OOM"), .pending, .pending])
        }
    }

    @Test("If a quorum lost the key after a pause, the loss names the pause")
    func missingAfterPause() {
        play(nodes: 3) { script in
            _ = script.hold(autoRenew: true)
            script.pause(for: .milliseconds(8_800))
            script.timer()
            script.reply(0..<2, .missing)
            #expect(loss(script)?.reason == .taken)
            #expect(loss(script)?.pause != nil)
            #expect(loss(script)?.votes == [.missing, .missing, .pending])
        }
    }

    @Test("If a quorum lost the key before the pause, the loss does not name the pause")
    func missingBeforePause() {
        play(nodes: 3) { script in
            let lock = script.hold()
            script.extend(lock)
            script.pause(for: .seconds(5))
            script.reply(0..<2, .missing)
            #expect(loss(script)?.reason == .taken)
            #expect(loss(script)?.pause == nil)
            #expect(loss(script)?.votes == [.missing, .missing, .pending])
        }
    }

    @Test("A successful extension ends the effect of a pause")
    func extendedAfterPause() {
        play(nodes: 3) { script in
            _ = script.hold(autoRenew: true)
            script.pause(for: .seconds(7))
            script.timer()
            script.reply(0..<3, .granted)
            for node in 0..<2 { script.disconnect(node) }
            while loss(script) == nil { script.advance(to: script.nextDeadline) }
            #expect(loss(script)?.pause == nil)
            #expect(loss(script)?.votes.contains { if case .failed = $0 { true } else { false } } == true)
        }
    }

    @Test("Slow nodes do not count as a pause")
    func slowNode() {
        play(nodes: 3) { script in
            _ = script.hold(autoRenew: true)
            for node in 0..<3 { #expect(script.unanswered(node).isEmpty) }
            while loss(script) == nil { script.advance(to: script.nextDeadline) }
            #expect(loss(script)?.reason == .notExtended)
            #expect(loss(script)?.pause == nil)
            #expect(loss(script)?.votes.allSatisfy(\.isFailure) == true)
        }
    }

    @Test("A slightly late timer does not count as a pause")
    func lateTimer() {
        play(nodes: 3) {
            $0.lossMargin = .zero
        } script: { script in
            _ = script.hold(ttl: .milliseconds(200))
            let end = script.now + .milliseconds(196)
            script.pause(until: end + Limits.shortestPause - Nanoseconds(1))
            script.timer()
            #expect(loss(script)?.reason == .expired)
            #expect(loss(script)?.pause == nil)
            #expect(loss(script)?.votes == .counts((.granted, 3)))
        }
    }

    @Test(
        "A loss names a pause of the process that is at least as long as the loss margin",
        arguments: [
            // The margin exists for such delays: a tenth of the TTL, or the configured margin if that is less.
            (nil as Nanoseconds?, Nanoseconds.seconds(1)), (.milliseconds(300), .milliseconds(300)),
            (.seconds(5), .seconds(1)), (.zero, Limits.shortestPause),
        ])
    func shortestPause(margin: Nanoseconds?, shortest: Nanoseconds) {
        for (pause, isNamed) in [(shortest - Nanoseconds(1), false), (shortest, true)] {
            play(nodes: 1) {
                $0.lossMargin = margin
            } script: { script in
                _ = script.hold()
                script.advance(to: script.engine.sessions.deadline - Nanoseconds(1))
                // The loss was due.
                script.pause(until: script.nextDeadline + pause)
                script.timer()
                #expect(loss(script)?.pause == (isNamed ? pause : nil))
            }
        }
    }

    @Test("Repeated pauses add up")
    func repeatedPauses() {
        play(nodes: 1) { script in
            _ = script.hold(autoRenew: true)
            let due = script.nextDeadline
            script.pause(until: due + .milliseconds(400))
            script.timer()
            var total = Nanoseconds.milliseconds(400)
            // The extension is in flight, and times out.
            while loss(script) == nil {
                let due = script.nextDeadline
                script.pause(until: due + .milliseconds(400))
                script.timer()
                total = total + .milliseconds(400)
            }
            let kept = min(total, .milliseconds(400) * Int64(Limits.keptPauses))
            #expect(loss(script)?.pause == kept)
        }
    }

    @Test("An early call does not count as a pause")
    func earlyCall() {
        var pauses = ProcessPauses()
        pauses.detectPause(at: Instant(nanoseconds: 0))
        pauses.expectCall(at: Instant(nanoseconds: 0) + .seconds(10))
        pauses.detectPause(at: Instant(nanoseconds: 0) + .seconds(9))
        pauses.expectCall(at: .distantFuture)
        pauses.detectPause(at: Instant(nanoseconds: 0) + .seconds(3_600))
        #expect(pauses.sum(since: .distantPast, atLeast: .zero) == nil)
    }

    @Test("If an attempt expires during a pause, the refusal names the pause")
    func expiredAttempt() {
        play(nodes: 3) { script in
            script.acquire()
            script.pause(for: .seconds(12))
            script.reply(0..<3, .granted)
            #expect(refusal(script)?.reason == .expired)
            // The node timeout was due.
            #expect(refusal(script)?.pause == .milliseconds(11_500))
            #expect(refusal(script)?.votes == .counts((.pending, 3)))
        }
    }

    @Test("The refusal of an attempt after the pause does not name the pause")
    func laterAttempt() {
        play(nodes: 3) { script in
            script.acquire(wait: .seconds(60))
            script.reply(0..<3, .error("LOADING"))
            script.reply(0..<3, .missing)
            script.pause(for: .seconds(20))
            script.timer()
            script.reply(0..<3, .error("LOADING"))
            for case .refused(_, let refusal, _, _) in script.reports { #expect(refusal.pause == nil) }
        }
    }

    @Test("A refusal because of a holder keeps its votes, and does not name a pause")
    func heldAfterPause() {
        play(nodes: 1) { script in
            script.acquire(attempts: 1)
            script.pause(for: .seconds(2))
            script.refuse(0)
            #expect(refusal(script) == Refusal(reason: .heldByAnother, attempts: 1, votes: [.heldByAnother]))
        }
    }

    @Test("If replies are missing after a pause, the refusal names the pause")
    func missingReplies() {
        play(nodes: 3) { script in
            script.acquire(attempts: 1)
            script.pause(for: .seconds(3))
            script.timer()
            #expect(refusal(script)?.reason == .unavailable)
            #expect(refusal(script)?.pause == .milliseconds(2_500))
        }
    }

    @Test("If an extension fails during a pause, the refusal names the pause")
    func extensionDuringPause() {
        play(nodes: 3) { script in
            let lock = script.hold()
            script.extend(lock)
            script.reply(2, .granted)
            script.pause(for: .seconds(3))
            script.timer()
            #expect(failedExtension(script)?.reason == .notExtended)
            #expect(failedExtension(script)?.pause == .milliseconds(2_500))
            #expect(failedExtension(script)?.votes.map(\.isFailure) == [true, true, false])
        }
    }

    @Test("A loss by maximum hold does not name a pause")
    func unrelatedLoss() {
        play(nodes: 1, { $0.quarantineLength = .covering(.seconds(100)) }) { script in
            let lock = script.hold(ttl: .seconds(100), maximumHold: .seconds(50))
            script.pause(for: .seconds(44))
            script.extend(lock)
            script.reply(0, .error("BUSY"))
            script.advance(by: .seconds(1))
            #expect(loss(script)?.reason == .maximumHold)
            #expect(loss(script)?.pause == nil)
        }
    }

    @Test("The caller of an extension that finds the keys gone after a pause learns of the pause")
    func takenAfterPause() {
        play { script in
            let lock = script.hold(autoRenew: true)
            script.pause(for: .seconds(6))
            script.extend(lock)
            script.reply(0..<3, .missing)
            #expect(failedExtension(script)?.pause == .seconds(6) - script.policy.probeInterval)
        }
    }

    @Test("The end time of summed process pauses is that of the most recent longest pause")
    func sumOfPauses() {
        let origin = Instant(nanoseconds: 0)
        var pauses = ProcessPauses()
        #expect(pauses.sum(since: origin, atLeast: .zero) == nil)
        for (start, length) in [(10, 2), (20, 2), (30, 1)] as [(Int64, Int64)] {
            pauses.expectCall(at: origin + .seconds(start))
            pauses.detectPause(at: origin + .seconds(start + length))
        }
        #expect(
            pauses.sum(since: origin, atLeast: .zero)
                == ProcessPauses.Sum(length: .seconds(5), end: origin + .seconds(22)))
    }
}
