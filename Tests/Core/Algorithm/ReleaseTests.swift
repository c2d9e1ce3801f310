import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct ReleaseTests {
    @Test("A release is over when a quorum has confirmed it", arguments: 1...7)
    func releaseQuorum(nodes: Int) throws {
        let quorum = try #require(quorums[nodes])
        play(nodes: nodes) { script in
            let lock = script.hold()
            script.release(lock)
            script.reply(0..<quorum - 1, .granted)
            #expect(script.takeAnswers() == [])
            script.reply(quorum - 1, .granted)
            #expect(script.takeAnswers() == [.released(lock)])
        }
    }

    @Test("A release is sent to every node that was asked, also to those that did not grant")
    func allNodes() {
        play(nodes: 5) { script in
            let lock = script.acquire()
            script.reply(0...2, .granted)
            script.reply(3, .refused())
            let ownerID = script.sent(0)[0].ownerID
            script.release(lock)
            for node in 0..<5 {
                #expect(script.operations(node).last == .verb(.release()))
                #expect(script.sent(node).last?.ownerID == ownerID)
            }
        }
    }

    @Test("An unreachable majority does not delay the caller")
    func unreachableMajority() {
        play(nodes: 3) { script in
            let lock = script.hold()
            script.disconnect(0)
            script.disconnect(1)
            script.release(lock)
            #expect(script.takeAnswers() == [])
            script.reply(2, .granted)
            #expect(script.takeAnswers() == [.released(lock)])
        }
    }

    @Test("A silent majority delays the caller by at most the late-reply timeout")
    func silentMajority() {
        play(nodes: 3) { script in
            let lock = script.hold()
            script.release(lock)
            script.reply(0, .granted)
            script.advance(by: script.policy.lateReplyTimeout - Nanoseconds(1))
            #expect(script.takeAnswers() == [])
            script.advance(by: Nanoseconds(1))
            #expect(script.takeAnswers() == [.released(lock)])
        }
    }

    @Test("Without any connection, a release ends at once and is owed to all nodes")
    func noConnection() {
        play(nodes: 3) { script in
            let lock = script.hold()
            for node in 0..<3 { script.disconnect(node) }
            script.release(lock)
            #expect(script.takeAnswers() == [.released(lock)])
            for node in 0..<3 { #expect(script.engine.nodes.owedReleases(of: node) == 1) }
        }
    }

    @Test("A release does not wait for a node whose connection is lost")
    func lostConnection() {
        play(nodes: 1) { script in
            let lock = script.hold()
            script.release(lock)
            script.disconnect(0)
            #expect(script.takeAnswers() == [.released(lock)])
        }
    }

    @Test("An error does not confirm a release, but ends the wait for that node")
    func errorReply() {
        play(nodes: 3) { script in
            let lock = script.hold()
            script.release(lock)
            script.reply(0, .error("BUSY"))
            script.reply(1, .granted)
            #expect(script.takeAnswers() == [])
            script.reply(2, .error("BUSY"))
            #expect(script.takeAnswers() == [.released(lock)])
        }
    }

    @Test("A second release does nothing")
    func secondRelease() {
        play(nodes: 1) { script in
            let lock = script.hold()
            script.release(lock)
            script.release(lock)
            #expect(script.operations(0) == [.verb(.acquire(milliseconds: 10_000)), .verb(.release())])
            script.reply(0, .granted)
            #expect(script.takeAnswers() == [.released(lock)])
            script.release(lock)
            #expect(script.takeAnswers() == [])
            #expect(script.operations(0).count == 2)
        }
    }

    enum Circumstance: CaseIterable {
        case none, quarantine, knownLoss, endOfValidity
    }

    @Test(
        "A release that finds the key gone on a quorum reports a loss, unless something else explains that",
        arguments: Circumstance.allCases)
    func foundGone(circumstance: Circumstance) {
        play { script in
            let lock = script.hold()
            if circumstance == .knownLoss { script.advance(by: .seconds(9)) }
            if circumstance == .endOfValidity { script.pause(for: .milliseconds(9_898)) }
            if circumstance == .quarantine {
                script[server: 1].marker = nil
                script.advance(by: script.policy.probeInterval)
                script.reply(0...2, .error("BUSY"))
            }
            let earlierLosses = script.reportCount("lost")
            script.release(lock)
            for node in circumstance == .knownLoss ? [1, 2] : [0, 1, 2] {
                script.reply(node, node == 0 ? .released : .missing)
            }
            let votes = script.reports.compactMap { if case .lost(_, let loss, _) = $0 { loss.votes } else { nil } }
            #expect(Array(votes[earlierLosses...]) == (circumstance == .none ? [[.granted, .missing, .missing]] : []))
            #expect(script.foundGone == (circumstance == .none ? [lock] : []))
        }
    }

    @Test(
        "A release waits for the node that decides whether the lease was lost, unless the holder knows of a loss",
        arguments: [false, true])
    func decidingNode(isLost: Bool) {
        play { script in
            let lock = script.hold()
            if isLost { script.advance(by: .seconds(9)) }
            script.release(lock)
            script.reply(0, .released)
            script.reply(1, .missing)
            #expect(script.told.contains(.released(lock)) == isLost)
        }
    }

    @Test("A release ends once, although one timer makes a node late and also closes its connection")
    func lateAndClosed() {
        play { script in
            let lock = script.hold()
            script.release(lock)
            script.reply(0...1, .error("BUSY"))
            script.pause(for: script.policy.silenceTimeout)
            script.timer()
            #expect(script.takeAnswers() == [.released(lock)])
        }
    }

    @Test("A released lock can be acquired again at once")
    func reacquire() {
        play(nodes: 3) { script in
            let first = script.acquire()
            for node in 0..<3 { script.serve(node) }
            script.release(first)
            let second = script.acquire()
            for node in 0..<3 { script.serve(node) }
            guard case .granted(second, _) = script.takeAnswers().last else {
                Issue.record("not granted")
                return
            }
            #expect(first != second)
        }
    }

    @Test("A released lock's slot is reused, and its stale ID is ignored")
    func reusedSlot() {
        play(nodes: 1) { script in
            let first = script.hold()
            script.release(first)
            script.reply(0, .granted)
            #expect(script.engine.sessions.table.count == 0)
            let second = script.hold()
            #expect(first.index == second.index)
            #expect(first != second)
            _ = script.takeAnswers()
            // Calls for the first lock do not affect the second.
            script.release(first)
            script.cancel(first)
            #expect(script.operations(0).last == .verb(.acquire(milliseconds: 10_000)))
        }
    }

    @Test("A lease is not valid at its end of validity")
    func validity() {
        play { script in
            let machine = script.machine(of: script.hold())
            let end = script.now + .milliseconds(9_898)
            #expect(machine.isValid(at: end - Nanoseconds(1)) && !machine.isValid(at: end))
        }
    }

    @Test("The release of a failed attempt loads its script, so that the next attempt cannot overtake it")
    func failedAttemptLoadsScript() {
        play(nodes: 1) { script in
            script.acquire()
            script.advance(by: script.policy.lateReplyTimeout)
            #expect(script.sent(0).filter(\.isRelease).map(\.scriptMode) == [.loaded])
        }
    }
}
