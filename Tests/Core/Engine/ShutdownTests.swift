import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct ShutdownTests {
    @Test("After the shutdown, no lease is detached")
    func detachAfterwards() {
        play(nodes: 1) { script in
            let lock = script.hold()
            script.release(lock)
            script.serve(0)
            script.shutdown()
            guard case .answer(.detached(lock, wasHeld: false))? = script.handle(.detach(lock)).first else {
                return script.complain("detached")
            }
        }
    }

    @Test("An idle engine closes at once")
    func idle() {
        play(nodes: 3) { script in
            script.shutdown()
            #expect(script.takeAnswers() == [.closed])
            for node in 0..<3 { #expect(script.connection(node) == nil) }
            #expect(script.nextDeadline == .distantFuture)
        }
    }

    @Test("Shutdown closes unfinished connections, and stops reconnects")
    func connecting() {
        play(nodes: 3, connected: false) { script in
            script.connected(0)
            script.disconnect(1)
            script.shutdown()
            #expect(script.takeAnswers() == [.closed])
            for node in 0..<3 { #expect(script.connection(node) == nil) }
            script.advance(by: .seconds(10))
            #expect(script.dials(1) == 1)
        }
    }

    @Test("Shutdown refuses open requests, and releases their attempts")
    func waitingRequests() {
        play(nodes: 1) { script in
            let waiting = script.acquire("waiting", wait: .seconds(60))
            script.reply(0, .failed(.other, "OOM"))
            script.reply(0, .missing)
            let voting = script.acquire("voting", wait: .seconds(60))
            script.shutdown()
            #expect(
                script.takeAnswers() == [
                    .refused(waiting, Refusal(reason: .shutDown, attempts: 1, votes: [.error("OOM")])),
                    .refused(voting, Refusal(reason: .shutDown, attempts: 1, votes: [.pending])),
                ])
            script.serve(0)
            #expect(script.takeAnswers() == [.closed])
            #expect(!script.hasKey(0, "voting"))
        }
    }

    @Test("Holders get a loss, and keep their keys until they release")
    func holders() {
        play(nodes: 3) { script in
            let end = script.now + .milliseconds(9_898)
            let lock = script.hold()
            script.shutdown()
            let votes: [Vote] = [.granted, .granted, .granted]
            #expect(script.takeAnswers() == [.lost(lock, Loss(reason: .shutDown, validUntil: end, votes: votes))])
            // The holder may still be working, so no other client may get the lock yet.
            #expect(script.unanswered(0).map(\.operation) == [])
            script.release(lock)
            script.reply(0...1, .granted)
            #expect(script.takeAnswers() == [.released(lock)], "the last node is still being waited for")
            script.reply(2, .granted)
            #expect(script.takeAnswers() == [.closed])
        }
    }

    @Test("Shutdown waits for an unreleased lease until its validity ends")
    func unreleasedLease() {
        play(nodes: 1) { script in
            let end = script.now + .milliseconds(9_898)
            let lock = script.hold()
            script.shutdown()
            _ = script.takeAnswers()
            script.advance(to: end - Nanoseconds(1))
            #expect(script.unanswered(0).map(\.operation) == [])
            script.advance(to: end)
            #expect(script.unanswered(0).map(\.operation) == [.verb(.release())])
            script.serve(0)
            #expect(script.takeAnswers() == [.released(lock), .closed])
        }
    }

    @Test("Silent nodes delay the shutdown by at most the late-reply timeout")
    func silentNodes() {
        play(nodes: 3) { script in
            let lock = script.hold()
            script.shutdown()
            script.release(lock)
            _ = script.takeAnswers()
            script.reply(0, .granted)
            script.advance(by: script.policy.lateReplyTimeout - Nanoseconds(1))
            #expect(script.takeAnswers() == [])
            script.advance(by: Nanoseconds(1))
            #expect(script.takeAnswers() == [.released(lock), .closed])
        }
    }

    @Test("Shutdown waits for open releases")
    func openReleases() {
        play(nodes: 1) { script in
            let lock = script.hold()
            script.release(lock)
            script.shutdown()
            #expect(script.takeAnswers() == [])
            script.reply(0, .granted)
            #expect(script.takeAnswers() == [.released(lock), .closed])
        }
    }

    @Test("Shutdown does not report a second loss")
    func lostLease() {
        play(nodes: 1) { script in
            let lock = script.hold()
            script.advance(by: .seconds(9))
            _ = script.takeAnswers()
            script.shutdown()
            #expect(script.takeAnswers() == [])
            script.advance(by: .seconds(1))
            script.serve(0)
            #expect(script.takeAnswers() == [.released(lock), .closed])
        }
    }

    @Test("Shutdown answers open extensions")
    func openExtensions() {
        play(nodes: 1) { script in
            let lock = script.hold()
            let first = script.extend(lock)
            let second = script.extend(lock)
            script.shutdown()
            let refusal = ExtensionRefusal(reason: .lost, votes: [.granted])
            #expect(script.takeAnswers().dropFirst().first == .notExtended(lock, refusal, [first, second]))
        }
    }

    @Test("Calls during the shutdown are refused")
    func duringShutdown() {
        play(nodes: 1) { script in
            let lock = script.hold()
            script.shutdown()
            _ = script.takeAnswers()
            let late = script.acquire("late", wait: .seconds(60))
            #expect(
                script.takeAnswers() == [.refused(late, Refusal(reason: .shutDown, attempts: 0, votes: [.notAsked]))])
            let caller = script.extend(lock)
            #expect(
                script.takeAnswers() == [
                    .notExtended(lock, ExtensionRefusal(reason: .lost, votes: [.granted]), [caller])
                ])
        }
    }

    @Test("Calls after the shutdown are refused")
    func afterShutdown() {
        play(nodes: 2) { script in
            let lock = script.hold()
            script.shutdown()
            script.release(lock)
            for node in 0..<2 { script.serve(node) }
            _ = script.takeAnswers()
            let late = script.acquire("late", wait: .seconds(60))
            let votes: [Vote] = .counts((.failed(.unreachable("shut down")), 2))
            #expect(script.takeAnswers() == [.refused(late, Refusal(reason: .shutDown, attempts: 0, votes: votes))])
            let caller = script.extend(lock)
            #expect(
                script.takeAnswers() == [.notExtended(lock, ExtensionRefusal(reason: .released, votes: []), [caller])])
        }
    }

    @Test("A request after the shutdown frees its slot in the lock table")
    func freedSlot() {
        play(nodes: 1) { script in
            script.shutdown()
            let locks = (1...10).map { _ in script.acquire() }
            #expect(Set(locks).count == 10 && Set(locks.map(\.index)).count == 1)
            #expect(script.engine.sessions.table.count == 0)
        }
    }

    @Test("A request in the same batch as the shutdown is refused")
    func sameBatch() {
        play(nodes: 3) { script in
            script.together {
                script.shutdown()
                script.acquire()
            }
            let news = script.takeAnswers()
            guard news.count == 2, news.last == .closed, case .refused(_, let refusal) = news[0] else {
                Issue.record("\(news)")
                return
            }
            #expect(refusal.reason == .shutDown)
        }
    }

    @Test("Repeated shutdowns close the engine once")
    func repeatedShutdown() {
        play { script in
            let lock = script.hold()
            script.shutdown()
            script.shutdown()
            script.release(lock)
            script.reply(0...1, .released)
            #expect(script.handle(.shutdown).isEmpty, "the driver already waits for the last vote")
            script.serve(2)
            script.shutdown()
            #expect(script.told.count { $0 == .closed } == 1)
        }
    }

    @Test("Events after the shutdown have no effect")
    func eventsAfterShutdown() throws {
        try play(nodes: 1) { script in
            let connection = try #require(script.connection(0))
            let lock = script.hold()
            script.shutdown()
            script.release(lock)
            script.serve(0)
            _ = script.takeAnswers()
            script.handle(.connected(node: 0, connection, .server(ServerInfo())))
            script.handle(.answers(node: 0, connection, [.granted]))
            script.handle(.disconnected(node: 0, connection, reason: "late"))
            script.start()
            script.timer()
            script.release(lock)
            script.cancel(lock)
            #expect(script.takeAnswers() == [])
            #expect(script.dials(0) == 1)
        }
    }

    @Test("Shutdown is possible before the start")
    func beforeStart() {
        let script = Script(Policy(nodes: 1), seed: 1, at: #_sourceLocation)
        script.timer()
        script.shutdown()
        #expect(script.takeAnswers() == [.closed])
        script.start()
        #expect(script.dials(0) == 0)
    }

    @Test("A connection that ends in the batch of the shutdown is not reported")
    func endInSameBatch() {
        play { script in
            _ = script.hold()
            script.together {
                script.shutdown()
                script.disconnect(0)
            }
            #expect(!script.reports.contains { if case .disconnected = $0 { true } else { false } })
        }
    }

    @Test(
        "A shutdown waits for a late release only on an unpipelined connection, and for one dial and the late-reply timeout at most",
        arguments: [false, true], [false, true])
    func lateRelease(isPipelined: Bool, answers: Bool) {
        play(nodes: 1, stores: [isPipelined ? .redis : .mariaDB]) { script in
            script.advance(by: .seconds(1))
            script.acquire()
            script.advance(by: script.policy.nodeTimeout)
            script.shutdown()
            script.advance(by: script.policy.nodeTimeout)
            #expect(script.isClosed == isPipelined)
            guard !isPipelined else { return }
            let first = script.connection(0)
            while script.connection(0) == first {
                if script.isConfirming(0) {
                    script.answerPrimaryCheck(0)
                } else {
                    script.advance(to: script.nextDeadline)
                }
            }
            #expect(script.unanswered(0).map(\.isRelease) == [true] && !script.isClosed)
            // The SET on the first connection may still arrive, so an answered release is repeated three times.
            if answers { script.run(for: .seconds(7)) } else { script.advance(by: script.policy.quorumWait) }
            #expect(script.isClosed)
        }
    }

    @Test("A shutdown finishes even if two nodes keep reconnecting and hanging in turn")
    func hangsInTurn() {
        play(nodes: 2, stores: [.mariaDB]) { script in
            script.acquire()
            script.advance(by: .milliseconds(500))
            script.disconnect(0)
            script.shutdown()
            let end = script.now + script.policy.quorumWait
            while !script.isClosed, script.now < end {
                script.advance(to: script.nextDeadline)
                for node in 0..<2 where script.connection(node) != nil && !script.isUp(node) { script.connected(node) }
            }
            #expect(script.isClosed)
        }
    }

    @Test("A shutdown does not wait for a late minority")
    func lateMinority() {
        play(nodes: 3, stores: [.mariaDB]) { script in
            let lock = script.acquire()
            for node in 1...2 { script.serve(node) }
            script.release(lock)
            for node in 1...2 { script.serve(node) }
            script.shutdown()
            script.advance(by: script.policy.nodeTimeout)
            #expect(script.isClosed)
        }
    }

    @Test(
        "A shutdown does not wait for a node that it never reached, or that refuses the next dial",
        arguments: [false, true], [Capabilities.redis, .mariaDB])
    func unreachable(wasConnected: Bool, store: Capabilities) {
        play(nodes: 1, stores: [store], connected: wasConnected) { script in
            script.acquire()
            script.disconnect(0)
            script.shutdown()
            #expect(script.isClosed != wasConnected)
            guard wasConnected else { return }
            script.advance(by: ReconnectBackoff.firstDelay)
            script.disconnect(0)
            #expect(script.isClosed)
        }
    }

    @Test("A release that is unanswered at the end is sent again with its script")
    func releaseInFull() {
        play(nodes: 1) { script in
            script.acquire()
            script.advance(by: script.policy.nodeTimeout)
            script.shutdown()
            script.advance(by: script.policy.nodeTimeout)
            #expect(script.sent(0).map(\.scriptMode) == [.digest, .loaded, .source], "the acquire is not sent again")
        }
    }

    @Test("A release that was sent with its script is not sent again at the end")
    func minimumHold() {
        play(nodes: 1) { script in
            let lock = script.acquire(minimumHold: .seconds(1))
            script.serve(0)
            script.keepMinimumHold(lock)
            script.release(lock)
            script.finish()
            #expect(script.sent(0).count(where: \.isRelease) == 1)
        }
    }

    @Test("A shutdown does not wait for a first dial that no request needs any more")
    func firstDial() {
        play(connected: false) { script in
            for node in 0...1 { script.connected(node) }
            let lock = script.acquire()
            for node in 0...1 { script.serve(node) }
            script.release(lock)
            for node in 0...1 { script.serve(node) }
            script.shutdown()
            #expect(script.isClosed)
        }
    }

    @Test("A shutdown repeats a release that fails as its last vote")
    func lastVoteFails() {
        play(nodes: 1) { script in
            script.acquire()
            script.shutdown()
            script.reply(0, script.execute(script.unanswered(0)[0], on: 0))
            script.reply(0, .error("BUSY"))
            script.run(for: .seconds(1))
            #expect(script.isClosed && !script.hasKey(0))
        }
    }

    @Test("A call that comes while the driver waits for the last votes is answered before the end")
    func lastCall() {
        play(nodes: 2, connected: false) { script in
            script.connected(0)
            script.adminRequest(.trialWrite)
            script.shutdown()
            let request = script.adminRequest(.trialWrite)
            #expect(script.handle(.votesEnded).last.map { "\($0)" } == "closed" && script.answers(request) != nil)
        }
    }

    @Test("A shutdown does not wait for a node that is owed nothing, and for at most 5 s for one that keeps closing")
    func flappingNode() {
        play(nodes: 1) { script in
            script.disconnect(0)
            script.shutdown()
            #expect(script.isClosed)
        }
        play(nodes: 1) { script in
            script.acquire()
            script.disconnect(0)
            script.shutdown()
            let end = script.now + script.policy.quorumWait
            while script.now < end {
                script.advance(to: script.nextDeadline)
                guard script.connection(0) != nil else { continue }
                script.connected(0)
                script.disconnect(0)
            }
            #expect(script.isClosed && script.now == end)
        }
    }

    @Test("A shutdown does not wait for a node that requests have given up")
    func longHang() {
        play(nodes: 1, stores: [.mariaDB]) { script in
            script.acquire(attempts: 1)
            script.advance(by: script.policy.outageWindow)
            script.shutdown()
            #expect(script.isClosed)
        }
    }
}
