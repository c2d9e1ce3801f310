import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// The quorum of 1 to 7 nodes, written out, so that the tests do not repeat the rule under test.
let quorums = [1: 1, 2: 2, 3: 2, 4: 3, 5: 3, 6: 4, 7: 4]
/// How many nodes must refuse or fail to put the quorum out of reach.
let vetoes = [1: 1, 2: 1, 3: 2, 4: 2, 5: 3, 6: 3, 7: 4]

@Suite(.throttled(.computation))
struct AcquireTests {
    @Test(
        "A reply of the wrong type for an acquire does not grant the lock",
        arguments: [Answer.released, .tooLow(1), .clock(.zero)])
    func otherAnswer(answer: Answer) {
        play(nodes: 1) { script in
            let lock = script.acquire()
            script.reply(0, answer)
            #expect(script.refusal(of: lock)?.reason == .unavailable)
        }
    }

    @Test("The lock is granted as soon as a quorum granted", arguments: 1...7)
    func grant(nodes: Int) throws {
        let quorum = try #require(quorums[nodes])
        play(nodes: nodes) { script in
            let start = script.now
            let lock = script.acquire(ttl: .seconds(10))
            script.reply(0..<quorum - 1, .granted)
            #expect(script.takeAnswers() == [])
            script.reply(quorum - 1, .granted)
            let grant = Grant(
                validUntil: start + .milliseconds(9_898), attempts: 1,
                votes: .counts((.granted, quorum), (.pending, nodes - quorum)))
            #expect(script.takeAnswers() == [.granted(lock, grant)])
        }
    }

    @Test("The lock is refused as soon as a quorum is out of reach", arguments: 1...7)
    func refusal(nodes: Int) throws {
        let vetoes = try #require(vetoes[nodes])
        play(nodes: nodes) { script in
            let lock = script.acquire(attempts: 1)
            script.reply(0..<vetoes - 1, .refused())
            #expect(script.takeAnswers() == [])
            script.reply(vetoes - 1, .refused())
            let refusal = Refusal(
                reason: .heldByAnother, attempts: 1,
                votes: .counts((.heldByAnother, vetoes), (.pending, nodes - vetoes)))
            #expect(script.takeAnswers() == [.refused(lock, refusal)])
        }
    }

    @Test("A minority that refuses or fails does not prevent the grant", arguments: 1...7)
    func minority(nodes: Int) throws {
        let quorum = try #require(quorums[nodes])
        play(nodes: nodes) { script in
            let lock = script.acquire()
            for node in quorum..<nodes { script.reply(node, node.isMultiple(of: 2) ? .refused() : .error("OOM")) }
            script.reply(0..<quorum, .granted)
            guard case .granted(lock, _) = script.takeAnswers().last else {
                Issue.record("not granted")
                return
            }
        }
    }

    @Test("Every node gets the same key, owner ID and TTL")
    func sameCommand() {
        play(nodes: 3) { script in
            script.acquire("invoice:42", ttl: .microseconds(10_500_001))
            let command = script.sent(0)[0]
            #expect(command.operation == .verb(.acquire(milliseconds: 10_501)), "a part of a millisecond counts as one")
            #expect(command.key == [UInt8]("invoice:42".utf8))
            #expect(script.sent(1) == [command])
            #expect(script.sent(2) == [command])
        }
    }

    @Test(
        "Validity is the TTL less one percent and two milliseconds",
        arguments: [
            (Nanoseconds.milliseconds(10), Nanoseconds.microseconds(7_900)),
            (.milliseconds(50), .microseconds(47_500)),
            (.seconds(1), .milliseconds(988)),
            (.seconds(10), .milliseconds(9_898)),
            (.seconds(30), .milliseconds(29_698)),
        ])
    func validity(ttl: Nanoseconds, validity: Nanoseconds) {
        play { script in
            let start = script.now
            let lock = script.acquire(ttl: ttl)
            script.reply(0...1, .granted)
            let grant = Grant(validUntil: start + validity, attempts: 1, votes: [.granted, .granted, .pending])
            #expect(script.takeAnswers() == [.granted(lock, grant)])
        }
    }

    @Test("The configured drift factor is used")
    func driftFactor() {
        play(nodes: 1) {
            $0.driftPartsPerMillion = 0
        } script: { script in
            let start = script.now
            let lock = script.acquire(ttl: .seconds(10))
            script.reply(0, .granted)
            let grant = Grant(validUntil: start + .milliseconds(9_998), attempts: 1, votes: [.granted])
            #expect(script.takeAnswers() == [.granted(lock, grant)])
        }
    }

    @Test("Validity counts from before the commands are sent, not from the replies")
    func validityStart() {
        play { script in
            let start = script.now
            let lock = script.acquire(ttl: .seconds(10))
            script.advance(by: .milliseconds(60))
            script.reply(0, .granted)
            script.advance(by: .milliseconds(30))
            script.reply(1, .granted)
            let grant = Grant(
                validUntil: start + .milliseconds(9_898), attempts: 1, votes: [.granted, .granted, .pending])
            #expect(script.takeAnswers() == [.granted(lock, grant)])
        }
    }

    @Test("A quorum just before the end of validity grants the lock")
    func lastContext() {
        play(nodes: 1) { script in
            let start = script.now
            let lock = script.acquire(ttl: .milliseconds(50))
            script.pause(for: .microseconds(47_500) - Nanoseconds(1))
            script.reply(0, .granted)
            let grant = Grant(validUntil: start + .microseconds(47_500), attempts: 1, votes: [.granted])
            #expect(script.takeAnswers() == [.granted(lock, grant)])
        }
    }

    @Test("A quorum at the end of validity is too late")
    func tooLate() {
        play(nodes: 3) { script in
            let lock = script.acquire(ttl: .milliseconds(50))
            // The process does not run, so the timer that would expire the attempt has not fired yet.
            script.pause(for: .microseconds(47_500))
            script.reply(0...1, .granted)
            let refusal = Refusal(reason: .expired, attempts: 1, votes: [.granted, .granted, .pending])
            #expect(script.takeAnswers() == [.refused(lock, refusal)])
            #expect(script.sent(2).last?.isRelease == true)
        }
    }

    @Test("An undecided attempt ends at the end of its validity")
    func attemptExpiry() {
        play(nodes: 3) { script in
            let lock = script.acquire(ttl: .milliseconds(50))
            script.reply(0, .granted)
            script.advance(by: .microseconds(47_499))
            #expect(script.takeAnswers() == [])
            script.advance(by: .microseconds(1))
            let refusal = Refusal(reason: .expired, attempts: 1, votes: [.granted, .pending, .pending])
            #expect(script.takeAnswers() == [.refused(lock, refusal)])
        }
    }

    @Test("A lock is not granted after its maximum hold")
    func maximumHold() {
        play(nodes: 1) { script in
            let lock = script.acquire(ttl: .seconds(10), maximumHold: .milliseconds(20))
            script.pause(for: .milliseconds(20))
            script.reply(0, .granted)
            #expect(script.takeAnswers() == [.refused(lock, Refusal(reason: .expired, attempts: 1, votes: [.granted]))])
        }
    }

    @Test("A refusal is reported with the time that the request has waited, and only nodes that were asked are counted")
    func waitedForRefusal() {
        play { script in
            script.disconnect(2)
            script.acquire()
            #expect(script.engine.nodes.commands == 2)
            script.advance(by: .milliseconds(5))
            script.refuse(0)
            let times = script.reports.compactMap { if case .refused(_, _, _, let waited) = $0 { waited } else { nil } }
            #expect(times == [.milliseconds(5)])
        }
    }
}
