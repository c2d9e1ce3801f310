import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct LossTests {
    @Test(
        "A loss is reported ahead of the end of validity, by the loss margin",
        arguments: [
            (nil as Nanoseconds?, Nanoseconds.seconds(1)),
            (.milliseconds(300), .milliseconds(300)),
            (.zero, .zero),
            // At most half of the TTL, which leaves room for extensions.
            (.seconds(60), .seconds(5)),
        ])
    func lossMargin(configured: Nanoseconds?, margin: Nanoseconds) {
        play(nodes: 1) {
            $0.lossMargin = configured
        } script: { script in
            let lock = script.hold(ttl: .seconds(10))
            let end = script.now + .milliseconds(9_898)
            script.advance(to: end - margin - Nanoseconds(1))
            #expect(script.takeAnswers() == [])
            script.advance(by: Nanoseconds(1))
            let reason: Loss.Reason = margin == .zero ? .expired : .notExtended
            #expect(script.takeAnswers() == [.lost(lock, Loss(reason: reason, validUntil: end, votes: [.granted]))])
        }
    }

    @Test("After a pause beyond the end of validity, the lease is lost as expired")
    func wokeTooLate() {
        play(nodes: 1) { script in
            let lock = script.hold(ttl: .seconds(10), autoRenew: true)
            let end = script.now + .milliseconds(9_898)
            script.pause(for: .seconds(3_600))
            script.timer()
            var loss = Loss(reason: .expired, validUntil: end, votes: [.pending])

            loss.pause = .seconds(3_600) - script.policy.probeInterval
            #expect(script.takeAnswers() == [.lost(lock, loss)])
            #expect(script.operations(0) == [.verb(.acquire(milliseconds: 10_000))], "it does not extend what is over")
        }
    }

    @Test("After a pause into the loss margin, the lease is lost as not extended")
    func wokeWithinMargin() {
        play(nodes: 1) { script in
            let lock = script.hold(ttl: .seconds(10), autoRenew: true)
            let end = script.now + .milliseconds(9_898)
            script.pause(until: end - Nanoseconds(1))
            let pause = script.now - (end - .milliseconds(9_898)) - script.policy.probeInterval
            script.timer()
            let loss = Loss(reason: .notExtended, validUntil: end, votes: [.pending], pause: pause)
            #expect(script.takeAnswers() == [.lost(lock, loss)])
        }
    }

    @Test(
        "A lease whose key is missing or replaced on a quorum of nodes is lost", arguments: [1, 3, 5, 7],
        [Answer.missing, .refused()])
    func takenLease(nodes: Int, answer: Answer) throws {
        let quorum = try #require(quorums[nodes])
        let vote: Vote = answer == .missing ? .missing : .heldByAnother
        play(nodes: nodes) { script in
            let lock = script.hold()
            let end = script.now + .milliseconds(9_898)
            let caller = script.extend(lock)
            script.reply(0..<quorum - 1, answer)
            #expect(script.takeAnswers() == [], "what is still open could make it a loss")
            script.reply(quorum - 1, answer)
            let votes: [Vote] = .counts((vote, quorum), (.pending, nodes - quorum))
            #expect(
                script.takeAnswers() == [
                    .lost(lock, Loss(reason: .taken, validUntil: end, votes: votes)),
                    .notExtended(lock, ExtensionRefusal(reason: .lost, votes: votes), [caller]),
                ])
        }
    }

    @Test("Extensions that wait for the next round fail with the loss")
    func waitingExtensions() {
        play(nodes: 1) { script in
            let lock = script.hold()
            let end = script.now + .milliseconds(9_898)
            let first = script.extend(lock)
            let second = script.extend(lock)
            script.reply(0, .missing)
            let refusal = ExtensionRefusal(reason: .lost, votes: [.missing])
            #expect(
                script.takeAnswers() == [
                    .lost(lock, Loss(reason: .taken, validUntil: end, votes: [.missing])),
                    .notExtended(lock, refusal, [second]), .notExtended(lock, refusal, [first]),
                ])
        }
    }

    @Test("A key that is missing on a minority does not end the lease")
    func missingOnMinority() {
        play(nodes: 5) { script in
            let lock = script.hold()
            let caller = script.extend(lock)
            script.reply(0...1, .missing)
            script.reply(2...4, .granted)
            #expect(script.takeAnswers() == [.extended(lock, until: script.now + .milliseconds(9_898), [caller])])
        }
    }

    @Test("An outage does not end the lease before its validity ends")
    func outage() {
        play(nodes: 3) { script in
            let lock = script.hold()
            let caller = script.extend(lock)
            script.reply(0, .missing)
            script.advance(by: script.policy.lateReplyTimeout)
            let votes: [Vote] = [.missing, .timedOut, .timedOut]
            #expect(
                script.takeAnswers() == [
                    .notExtended(lock, ExtensionRefusal(reason: .notExtended, votes: votes), [caller])
                ])
        }
    }

    @Test("Without the clock watch, an extension that can no longer succeed still detects that a quorum lost the key")
    func missingOnQuorum() {
        play(nodes: 4, { $0.watchesClocks = false }) { script in
            let lock = script.hold()
            let end = script.now + .milliseconds(9_898)
            let caller = script.extend(lock)
            script.reply(0...1, .missing)
            #expect(script.takeAnswers() == [], "it cannot be extended any more, but it may be lost")
            script.reply(2, .missing)
            let votes: [Vote] = [.missing, .missing, .missing, .pending]
            #expect(
                script.takeAnswers() == [
                    .lost(lock, Loss(reason: .taken, validUntil: end, votes: votes)),
                    .notExtended(lock, ExtensionRefusal(reason: .lost, votes: votes), [caller]),
                ])
        }
    }

    @Test("A loss at the end of the maximum hold has that reason")
    func maximumHold() {
        play(nodes: 1) { script in
            let start = script.now
            let lock = script.hold(ttl: .seconds(10), maximumHold: .seconds(5))
            script.advance(by: .milliseconds(4_500))
            let loss = Loss(reason: .maximumHold, validUntil: start + .seconds(5), votes: [.granted])
            #expect(script.takeAnswers() == [.lost(lock, loss)])
        }
    }

    @Test("The loss margin is a tenth of a maximum hold that is shorter than the TTL")
    func shortMaximumHold() {
        play(nodes: 1) { script in
            let start = script.now
            // A tenth of this TTL would be more than the whole hold.
            let lock = script.hold(ttl: .seconds(100), maximumHold: .seconds(2))
            script.advance(by: .milliseconds(1_799))
            #expect(script.takeAnswers() == [])
            script.advance(by: .milliseconds(1))
            let loss = Loss(reason: .maximumHold, validUntil: start + .seconds(2), votes: [.granted])
            #expect(script.takeAnswers() == [.lost(lock, loss)])
        }
    }

    @Test("A key that was deleted on a quorum is reported as a loss, and not also as an early expiry")
    func deletedKey() {
        play(nodes: 1) { script in
            script.extend(script.hold())
            script.reply(0, .missing)
            #expect(script.losses == [.taken] && script.earlyExpiries == [])
        }
    }

    @Test("A loss is reported once")
    func reportedOnce() {
        play(nodes: 1) { script in
            let lock = script.hold(ttl: .seconds(10), autoRenew: true)
            script.advance(by: .seconds(100))
            script.timer()
            #expect(script.told.count { if case .lost(lock, _) = $0 { true } else { false } } == 1)
        }
    }

    @Test("A loss sends no release before the holder releases")
    func noRelease() {
        play(nodes: 3) { script in
            let lock = script.hold(ttl: .seconds(10))
            script.advance(by: .seconds(9))
            for node in 0..<3 { #expect(script.operations(node) == [.verb(.acquire(milliseconds: 10_000))]) }
            _ = script.takeAnswers()
            script.release(lock)
            for node in 0..<3 { #expect(script.operations(node).last == .verb(.release())) }
            script.reply(0...1, .granted)
            #expect(script.takeAnswers() == [.released(lock)])
        }
    }

    @Test("A released lease cannot be lost")
    func afterRelease() {
        play(nodes: 1) { script in
            let lock = script.hold(ttl: .seconds(10), autoRenew: true)
            script.release(lock)
            script.advance(by: .seconds(100))
            #expect(script.takeAnswers() == [.released(lock)])
        }
    }

    @Test("A lease whose key has vanished from half of the nodes is lost, and the loss names those nodes")
    func missingOnHalf() {
        play(nodes: 4) { script in
            let lock = script.hold()
            script.extend(lock)
            script.reply(0...1, .missing)
            let votes: [Vote] = [.missing, .missing, .pending, .pending]
            let loss = Loss(reason: .keyGone, validUntil: script.now + .milliseconds(9_898), votes: votes)
            #expect(script.takeAnswers().first == .lost(lock, loss))
        }
    }
}
