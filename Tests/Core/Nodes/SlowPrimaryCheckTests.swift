import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// Votes that wait for a primary check that is slow, or fails.
@Suite(.throttled(.computation))
struct SlowPrimaryCheckTests {
    /// Only a new connection can confirm the server, and the last one is too old.
    private func play(_ change: (inout Settings) -> Void = { _ in }, script: (Script) -> Void) {
        RedlockCoreTests.play(nodes: 1, connected: false, checks: .scripted, change) { stage in
            stage[server: 0].replicas = .lagging
            stage.run(for: .seconds(10))
            script(stage)
        }
    }

    @Test("A queued vote is late as soon as its node stalls")
    func lateInQueue() {
        play { script in
            let lock = script.acquire()
            script.advance(by: script.policy.nodeTimeout)
            #expect(script.machine(of: lock).attempt.tally.votes == [.timedOut])
        }
    }

    @Test("On a slow server, a queued vote survives a failed dial", arguments: [false, true])
    func failedDial(hasCaughtUp: Bool) {
        play { script in
            let lock = script.acquire(attempts: 1)
            script.advance(by: .milliseconds(600))
            if hasCaughtUp { script.serve(0) }
            script.refusePrimaryCheck(0)
            script.run(for: .seconds(1))
            #expect(script.isGranted(lock))
        }
    }

    @Test("While no node is late, an attempt waits for a primary check beyond the late-reply timeout")
    func beyondPatience() {
        play({ $0.nodeTimeout = .milliseconds(100) }) { script in
            let lock = script.acquire(attempts: 1)
            script.serve(0)
            script.advance(by: .milliseconds(900))
            script.run()
            #expect(script.isGranted(lock))
        }
    }

    @Test("The backlog admits no attempt while another waits for a primary check")
    func backlog() {
        play({ $0.inFlightLimit = 3...3 }) { script in
            let locks = ["a", "b"].map { script.acquire($0) }
            script.serve(0)
            #expect(locks.map { script.machine(of: $0).isAcquiring } == [true, false])
        }
    }

    @Test("After a failed primary check, requests wait for a later stall again")
    func recovered() {
        play { script in
            script.acquire("a", attempts: 1)
            script.serve(0)
            script.refusePrimaryCheck(0)
            script.acquire("b", ttl: .seconds(60))
            script.run(for: .seconds(20))
            script.advance(by: .milliseconds(1_500))
            #expect(script.refusal(of: script.acquire("c")) == nil)
        }
    }

    enum Sequel: CaseIterable {
        case probe, probeWithEvidence, dial
    }

    @Test(
        "A denied primary check counts as a denial of the node until the server is confirmed",
        arguments: Sequel.allCases
    )
    func denied(sequel: Sequel) {
        play { script in
            script.acquire(attempts: 1)
            script.serve(0)
            script.refusePrimaryCheck(0, kind: .denied)
            #expect(script.engine.nodes.denying(at: script.now).isEmpty, "the node has accepted this client before")
            if sequel == .probeWithEvidence { script[server: 0].replicas = .init(following: 1) }
            script.advance(by: sequel == .dial ? script.policy.dialSpacing : script.policy.probeInterval)
            script.acquire()
            if sequel == .dial { script.answerPrimaryCheck(0) } else { script.serve(0) }
            #expect(script.engine.nodes.denying(at: script.now + Denial.grace).isEmpty == (sequel != .probe))
        }
    }

    @Test("A denied dial that no vote waits for is no denial of the node")
    func deniedWithoutVote() {
        play { script in
            script.acquire()
            script.run(for: .seconds(1))
            script.advance(by: .milliseconds(500))
            script.refusePrimaryCheck(0, kind: .denied)
            #expect(script.engine.nodes.denying(at: script.now + Denial.grace).isEmpty)
        }
    }

    @Test("A request without a wait survives a failed primary check")
    func failedOnce() {
        play { script in
            let lock = script.acquire()
            script.serve(0)
            script.refusePrimaryCheck(0)
            script.run(for: .seconds(1))
            #expect(script.isGranted(lock))
        }
    }

    @Test("An attempt that was sent is released, although a later one still waits for a primary check")
    func partlySent() {
        play({ $0.connectTimeout = .seconds(10) }) { script in
            let first = script.acquire("a")
            script.serve(0)
            script.pause(for: .milliseconds(2_600))
            script.acquire("b")
            script.answerPrimaryCheck(0)
            script.cancel(first)
            #expect(script.sent(0).filter { $0.verb != nil }.map(\.isRelease) == [false, true])
        }
    }

    @Test("A node that denies an acquire and then accepts one no longer counts as denying")
    func deniedThenAccepted() {
        RedlockCoreTests.play(nodes: 1) { script in
            script.acquire()
            script.reply(0, .failed(.denied, "NOPERM"))
            #expect(script.isGranted() && script.engine.nodes.denying(at: script.now).isEmpty)
        }
    }

    @Test("A node that has denied an acquire no longer counts as denying once it is down")
    func deniedThenDown() {
        RedlockCoreTests.play(nodes: 1) { script in
            script.acquire()
            script.reply(0, .failed(.denied, "NOPERM"))
            #expect(script.engine.nodes.denying(at: script.now) == NodeSet(0))
            script.disconnect(0)
            #expect(script.engine.nodes.denying(at: script.now).isEmpty)
        }
    }
}
