import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// The conditions under which a round waits for a late node, and under which its answer still counts.
@Suite(.throttled(.computation))
struct LateVoteTests {
    private let error = Answer.error("OOM")

    // MARK: Attempts

    @Test("A late grant counts only within a quarantine of the server's last primary check", arguments: [false, true])
    func primaryCheck(isInTime: Bool) {
        play(nodes: 1, connected: false, checks: .scripted) { script in
            script[server: 0].replicas = .lagging
            let end = script.now + script.policy.longestAttempt
            script.run(for: .seconds(2))
            let lock = script.acquire(attempts: 1)
            script.advance(to: end - Nanoseconds(isInTime ? 1 : 0))
            script.serve(0)
            #expect(isInTime ? script.isGranted(lock) : script.refusal(of: lock)?.reason == .expired)
        }
    }

    @Test("An attempt waits for late nodes after a refusal, as long as no majority has answered")
    func refusalOfMinority() {
        play { script in
            let lock = script.acquire(attempts: 1)
            script.refuse(0)
            script.advance(by: .seconds(1))
            #expect(script.machine(of: lock).isAcquiring)
        }
    }

    @Test("An attempt does not wait for a late node once that node cannot make a quorum")
    func hopeless() {
        play { script in
            let lock = script.acquire(attempts: 1)
            script.advance(by: .seconds(1))
            script.reply(0...1, error)
            #expect(script.refusal(of: lock)?.reason == .unavailable)
        }
    }

    @Test("A late-reply timeout that is shorter than the quarantine ends an attempt")
    func shortPatience() {
        play(nodes: 1, { $0.nodeTimeout = .milliseconds(100) }) { script in
            let lock = script.acquire(attempts: 1)
            script.advance(by: .milliseconds(599))
            #expect(script.refusal(of: lock) == nil)
            script.advance(by: .milliseconds(1))
            #expect(script.refusal(of: lock)?.reason == .unavailable)
        }
    }

    @Test("The grant of an unconfirmed server does not count, and does no harm", arguments: [2, 3])
    func unconfirmedMinority(grants: Int) {
        let context = Context(now: Instant(nanoseconds: 0), policy: Policy(nodes: 3))
        var machine = LockMachine(LockTerms(ttl: .seconds(10), maximumHold: nil, autoRenew: false))
        machine.beginAttempt(as: OwnerID(number: 1), at: context)
        for node in 0..<grants { _ = machine.recordVote(.granted, from: node, unconfirmed: NodeSet(0), at: context) }
        #expect(machine.isHeld == (grants == 3))
    }

    // MARK: Renewals

    @Test("After a gain of the client's clock, a renewal does not wait for late nodes")
    func clockGain() {
        play(nodes: 1) { script in
            script.wallLead = .zero
            let lock = script.hold()
            script.wallLead = .seconds(60)
            script.timer()
            script.advance(by: script.policy.nodeTimeout)
            #expect(script.machine(of: lock).state == .lost(.clockGained))
        }
    }

    @Test("All callers of extend give up after the late-reply timeout, and the late answers reach none of them")
    func overdueCallers() {
        play(nodes: 1) { script in
            let lock = script.hold()
            let callers = [script.extend(lock), script.extend(lock)]
            script.advance(by: script.policy.lateReplyTimeout)
            let refusal = ExtensionRefusal(reason: .notExtended, votes: [.timedOut])
            #expect(script.takeAnswers() == [.notExtended(lock, refusal, callers)])
            for _ in callers { script.reply(0, .granted) }
            #expect(
                script.takeAnswers().map { if case .extended(_, _, []) = $0 { true } else { false } } == [true, true])
        }
    }

    @Test("A reclaim that fails while the renewal waits for a late node is repeated after that renewal is won")
    func extraRenewal() {
        play { script in
            _ = script.hold()
            script.expireKeys(on: 0)
            script[server: 0].marker = nil
            script.advance(by: script.policy.probeInterval)
            script.reply(1, .granted)
            script.reply(0, error)
            script.advance(by: .milliseconds(200))
            script.reply(2, .granted)
            #expect(script.unanswered(1).map(\.isExtension) == [true])
        }
    }

    @Test("A renewal that waits for a late node asks only the failed nodes again")
    func failedNodes() {
        play { script in
            script.extend(script.hold())
            script.reply(0, .granted)
            script.reply(1, error)
            script.advance(by: .milliseconds(900))
            script.reply(2, error)
            #expect((0..<3).map { script.sent($0).count(where: \.isExtension) } == [1, 2, 1])
        }
    }

    @Test(
        "An open renewal asks a node again whose clock has gained, unless its answer is still to come",
        arguments: [false, true])
    func gainDuringRenewal(hasAnswered: Bool) {
        play { script in
            let lock = script.hold()
            script.setClock(0, by: .seconds(1))
            if !hasAnswered { script.pause(for: .seconds(1)) }
            script.extend(lock)
            if hasAnswered {
                script.reply(0, .granted)
                script.advance(by: .seconds(1))
            }
            #expect(script.unanswered(0).count(where: \.isExtension) == 1)
            script.reply(1, .granted)
            #expect(script.takeAnswers() == [], "a grant from before the gain does not count")
        }
    }

    @Test("A renewal that no caller has asked for does not prolong the late-reply timeout of a caller")
    func patienceOfCaller() {
        play { script in
            script.extend(script.hold())
            script.reply(0, .granted)
            script.setClock(0, by: .seconds(1))
            script.advance(by: script.policy.lateReplyTimeout)
            #expect(script.takeAnswers().count == 1)
        }
    }

    @Test(
        "The late-reply timeout of an extension or a release does not end while the answer may be unread",
        arguments: [false, true])
    func unread(isRelease: Bool) {
        play(nodes: 1) { script in
            let lock = script.hold()
            if isRelease { script.release(lock) } else { script.extend(lock) }
            let receivedUntil = script.now
            script.pause(for: script.policy.lateReplyTimeout)
            script.handle(.timer(receivedUntil: receivedUntil))
            #expect(script.takeAnswers() == [])
        }
    }

    // MARK: Releases and admin requests

    @Test("A release does not wait for a late node once a quorum lacks the key")
    func release() {
        play { script in
            let lock = script.hold()
            script.release(lock)
            script.reply(0, .released)
            script.reply(1, .missing)
            script.advance(by: script.policy.nodeTimeout)
            #expect(script.takeAnswers() == [.released(lock)])
        }
    }

    @Test(
        "After a quorum has answered, an admin request waits for a first dial, but not for a late node",
        arguments: [false, true])
    func adminRequest(isLate: Bool) {
        play(connected: false) { script in
            for node in 0..<(isLate ? 3 : 2) { script.connected(node) }
            let request = script.adminRequest(.read([[1]]))
            for node in 0...1 { script.serve(node) }
            script.advance(by: script.policy.nodeTimeout)
            #expect((script.answers(request) != nil) == isLate)
        }
    }
}
