import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// The life of a connection, as the engine manages it.
@Suite(.throttled(.computation))
struct ConnectionTests {
    private func retryDelay(_ script: Script) -> Nanoseconds? {
        guard script.connection(0) == nil else { return nil }
        let nodes = script.engine.nodes
        return nodes.deadline(of: 0, isHolding: false, policy: script.engine.policy) - script.now
    }

    @Test("Each node is dialled once at the start")
    func firstDial() {
        play(nodes: 3, connected: false) { script in
            for node in 0..<3 { #expect(script.dials(node) == 1) }
            script.start()
            for node in 0..<3 { #expect(script.dials(node) == 1) }
        }
    }

    @Test("A connection that takes too long is abandoned and dialled again")
    func connectTimeout() {
        play(nodes: 1, connected: false) {
            $0.connectTimeout = .milliseconds(700)
        } script: { script in
            let first = script.connection(0)
            script.advance(by: .milliseconds(700) - Nanoseconds(1))
            #expect(script.connection(0) == first)
            script.advance(by: Nanoseconds(1))
            #expect(script.dials(0) == 2)
            #expect(script.connection(0) != first)
        }
    }

    @Test("The pause before a reconnect doubles from 10 ms to 1 s, with a random part")
    func reconnectPause() throws {
        // Each backoff is random, in the upper half of 10, 20, 40 … ms, so that clients do not dial in step.
        let longest: [Int64] = [10, 20, 40, 80, 160, 320, 640, 1_000, 1_000, 1_000, 1_000, 1_000, 1_000]
        var seen = Set<Nanoseconds>()
        for seed in 1...20 as ClosedRange<UInt64> {
            try play(nodes: 1, seed: seed, connected: false) { script in
                for milliseconds in longest {
                    script.disconnect(0, "connection refused")
                    let pause = try #require(retryDelay(script))
                    #expect(pause >= .microseconds(milliseconds * 500))
                    #expect(pause <= .milliseconds(milliseconds))
                    seen.insert(pause)
                    script.advance(by: pause - Nanoseconds(1))
                    #expect(script.connection(0) == nil)
                    script.advance(by: Nanoseconds(1))
                    #expect(script.connection(0) != nil)
                }
            }
        }
        #expect(seen.count > 200, "the pauses are random")
    }

    @Test("an error in answer to the handshake is reported at the connect timeout, not with the next connection")
    func complaint() throws {
        try play(nodes: 1, connected: false) {
            $0.connectTimeout = .milliseconds(700)
        } script: { script in
            let first = try #require(script.connection(0))
            script.handle(.handshakeError(node: 0, first, "PING: ERR no"))
            script.handle(.handshakeError(node: 0, first, "INFO: ERR no"))
            while script.dials(0) < 2 { script.advance(to: script.nextDeadline) }
            script.handle(.handshakeError(node: 0, first, "late"))
            while script.dials(0) < 3 { script.advance(to: script.nextDeadline) }
            let reasons = script.reports.compactMap {
                if case .disconnected(_, let reason, _) = $0 { reason } else { nil }
            }
            let late = "connection timed out"
            #expect(reasons == ["PING: ERR no; \(late)", late])
        }
    }

    @Test("the reconnect delay starts over only after a connection that lasted as long as the longest delay")
    func provenConnection() throws {
        try play(nodes: 1, connected: false) { script in
            for _ in 1...10 {
                script.disconnect(0)
                script.advance(by: .seconds(1))
            }
            // One answer proves nothing, because the node may answer each time and then close.
            script.connected(0)
            script.acquire()
            script.reply(0, .refused())
            script.advance(by: ReconnectBackoff.longestDelay - Nanoseconds(1))
            script.disconnect(0)
            let long = try #require(retryDelay(script))
            #expect(long >= .milliseconds(500))
            script.advance(by: .seconds(1))
            script.connected(0)
            script.advance(by: ReconnectBackoff.longestDelay)
            script.disconnect(0)
            let short = try #require(retryDelay(script))
            #expect(short <= .milliseconds(10))
        }
    }

    @Test("Events of an earlier connection are ignored")
    func earlierConnection() throws {
        try play(nodes: 1) { script in
            let old = try #require(script.connection(0))
            script.disconnect(0)
            script.advance(by: .milliseconds(10))
            script.handle(.connected(node: 0, old, .server(ServerInfo())))
            #expect(!script.isResponsive(0))
            script.connected(0)
            let lock = script.acquire()
            script.handle(.answers(node: 0, old, [.granted]))
            script.handle(.disconnected(node: 0, old, reason: "late"))
            script.handle(.connected(node: 0, old, .server(ServerInfo())))
            #expect(script.takeAnswers() == [])
            #expect(script.isUp(0))
            script.reply(0, .granted)
            guard case .granted(lock, _) = script.takeAnswers().last else {
                Issue.record("not granted")
                return
            }
        }
    }

    @Test("A reply before the end of the handshake is ignored")
    func beforeHandshake() throws {
        try play(nodes: 1, connected: false) { script in
            script.acquire()
            script.handle(.answers(node: 0, try #require(script.connection(0)), [.granted]))
            #expect(script.takeAnswers() == [])
        }
    }

    @Test("A node that sends an unexpected reply is disconnected")
    func unexpectedReply() throws {
        try play(nodes: 1) { script in
            script.handle(.answers(node: 0, try #require(script.connection(0)), [.granted]))
            #expect(script.connection(0) == nil)
            guard case .disconnected(0, let reason, _) = script.reports.last else {
                Issue.record("no report")
                return
            }
            #expect(reason == "the server sent an unexpected reply")
        }
    }

    @Test("Replies that arrive together answer the oldest commands in order")
    func batchedReplies() throws {
        try play(nodes: 1) { script in
            let locks = [script.acquire("one"), script.acquire("two", attempts: 1), script.acquire("three")]
            script.reply(0, together: [.granted, .refused()])
            let news = script.takeAnswers()
            try #require(news.count == 2)
            guard case .granted(locks[0], _) = news[0], case .refused(locks[1], _) = news[1] else {
                Issue.record("\(news)")
                return
            }
            script.reply(0, .granted)
            guard case .granted(locks[2], _) = script.takeAnswers().first else {
                Issue.record("not granted")
                return
            }
        }
    }

    @Test("The replies before an unexpected one count")
    func tooManyReplies() throws {
        try play(nodes: 1) { script in
            let lock = script.acquire()
            script.handle(.answers(node: 0, try #require(script.connection(0)), [.granted, .granted, .granted]))
            guard case .granted(lock, _) = script.takeAnswers().first else {
                Issue.record("not granted")
                return
            }
            #expect(script.connection(0) == nil)
        }
    }

    @Test("A refusal names all unreachable nodes")
    func allUnreachable() {
        play(nodes: 5) { script in
            for node in 0..<5 { script.disconnect(node, "reset") }
            script.acquire(attempts: 1)
            let refusal = Refusal(
                reason: .unavailable, attempts: 1, votes: .counts((.failed(.unreachable("reset")), 5)))
            guard case .refused(_, refusal)? = script.takeAnswers().last else {
                return script.complain("another refusal")
            }
        }
    }

    @Test("A failed extension names all unreachable nodes")
    func extensionUnreachable() {
        play(nodes: 3) { script in
            let lock = script.hold()
            for node in 0..<3 { script.disconnect(node, "reset") }
            let caller = script.extend(lock)
            let refusal = ExtensionRefusal(
                reason: .notExtended, votes: .counts((.failed(.unreachable("reset")), 3)))
            #expect(script.takeAnswers() == [.notExtended(lock, refusal, [caller])])
        }
    }

    @Test("Open commands fail when the connection is lost")
    func lostConnection() {
        play(nodes: 3) { script in
            let lock = script.acquire(attempts: 1)
            script.disconnect(0, "reset")
            script.disconnect(1, "reset")
            let refusal = Refusal(
                reason: .unavailable, attempts: 1, votes: .counts((.failed(.connectionLost("reset")), 2), (.pending, 1))
            )
            #expect(script.takeAnswers() == [.refused(lock, refusal)])
        }
    }

    @Test("A node that has become read-only is disconnected, but not by an admin request", arguments: [false, true])
    func readOnly(isAdmin: Bool) {
        play(nodes: 1) { script in
            if isAdmin { script.adminRequest(.trialWrite) } else { script.acquire() }
            script.reply(0, .error("READONLY"))
            #expect(script.isUp(0) == isAdmin)
        }
    }

    @Test("The reply to a release that was deferred until a reconnect does not count toward the quorum")
    func owedRelease() {
        play { script in
            let lock = script.hold()
            script.disconnect(0)
            script.release(lock)
            script.advance(by: .milliseconds(10))
            script.connected(0)
            script.reply(0..<2, .granted)
            #expect(script.takeAnswers() == [])
            script.reply(2, .granted)
            #expect(script.takeAnswers() == [.released(lock)])
        }
    }

    @Test("The timeout of a resent command starts when it is actually written")
    func lateResend() {
        play(nodes: 1) { script in
            script.extend(script.hold())
            script.pause(for: .milliseconds(10))
            let start = script.now
            script.reply(0, .error("NOSCRIPT"))
            script.pause(for: .milliseconds(50))
            script.wroteLate(since: start)
            #expect(script.nextDeadline == script.now + script.policy.nodeTimeout)
        }
    }

    @Test("A delayed write does not reset the silence timeout of a node with older pending commands")
    func silentBesideLateWrite() {
        play(nodes: 1) { script in
            script.acquire()
            script.advance(by: script.policy.silenceTimeout - .milliseconds(500))
            script.wroteLate(since: script.now)
            script.advance(by: .milliseconds(500))
            #expect(!script.isUp(0))
        }
    }

    @Test("A node is not silent while this process has not written its command")
    func longLateWrite() {
        play(nodes: 1) { script in
            let start = script.now
            script.adminRequest(.trialWrite)
            script.pause(for: script.policy.silenceTimeout)
            script.wroteLate(since: start)
            script.timer()
            #expect(script.isUp(0))
        }
    }
}

// MARK: - Reports of an outage

@Suite(.throttled(.computation))
struct OutageTests {
    /// What was reported about node 0: the reasons of its outages, and "connected".
    private func told(_ script: Script) -> [String] {
        script.reports.compactMap { report in
            switch report {
            case .connected(node: 0): "connected"
            case .disconnected(node: 0, let reason, _): reason
            default: nil
            }
        }
    }

    private func fail(_ script: Script, _ reason: String, kind: Outage = .unreachable) {
        script.disconnect(0, reason, kind: kind)
        script.advance(to: script.nextDeadline)
    }

    @Test("A node that stays away is reported once")
    func reportedOnce() {
        play(nodes: 1) { script in
            fail(script, "closed")
            let dials = script.dials(0)
            for _ in 1...10 {
                fail(script, "refused", kind: .refused)
                fail(script, "no route")
            }
            #expect(script.dials(0) == dials + 20, "it is dialled all the time")
            #expect(told(script) == ["connected", "closed"])
            script.connected(0)
            #expect(told(script) == ["connected", "closed", "connected"])
        }
    }

    @Test("A node that is away from the start is reported once")
    func awayFromStart() {
        play(nodes: 1, connected: false) { script in
            for _ in 1...10 { fail(script, "refused") }
            #expect(told(script) == ["refused"])
            // The engine's own timeouts are not news either.
            script.advance(by: .seconds(10))
            #expect(told(script) == ["refused"])
        }
    }

    @Test("An outage is reported again if its cause changes")
    func otherCause() {
        play(nodes: 1, connected: false) { script in
            for _ in 1...3 { fail(script, "refused") }
            for _ in 1...3 { fail(script, "loading", kind: .notReady) }
            for _ in 1...3 { fail(script, "wrong password", kind: .turnedAway) }
            for _ in 1...3 { fail(script, "refused") }
            #expect(told(script) == ["refused", "loading", "wrong password", "refused"])
        }
    }

    @Test("Each new outage is reported, even if the cause is the same")
    func nextOutage() {
        play(nodes: 1) { script in
            for _ in 1...3 {
                fail(script, "closed")
                script.connected(0)
            }
            #expect(told(script) == ["connected", "closed", "connected", "closed", "connected", "closed", "connected"])
        }
    }

    @Test("A vote has the latest reason of an outage, and the event has the first")
    func latestReason() {
        play(nodes: 1, connected: false) { script in
            script.disconnect(0, "refused")
            script.advance(by: .seconds(1))
            script.disconnect(0, "no route")
            let lock = script.acquire()
            let refusal = Refusal(reason: .unavailable, attempts: 1, votes: [.failed(.unreachable("no route"))])
            #expect(script.takeAnswers() == [.refused(lock, refusal)])
            #expect(told(script) == ["refused"])
        }
    }
}

// MARK: - Before the connection is up

@Suite(.throttled(.computation))
struct QueuedCommandTests {
    @Test("Commands wait for a connection that is being established")
    func waitForConnection() {
        play(nodes: 1, connected: false) { script in
            let start = script.now
            let lock = script.acquire()
            #expect(script.sent(0) == [])
            script.advance(by: .milliseconds(50))
            script.connected(0)
            #expect(script.operations(0) == [.verb(.acquire(milliseconds: 10_000))])
            // The command is sent only now, but the node timeout and the validity still count from the start.
            script.advance(by: .milliseconds(49))
            #expect(script.takeAnswers() == [])
            script.reply(0, .granted)
            let grant = Grant(validUntil: start + .milliseconds(9_898), attempts: 1, votes: [.granted])
            #expect(script.takeAnswers() == [.granted(lock, grant)])
        }
    }

    @Test("A node fails its vote at once during a redial, so a split attempt releases its keys at once")
    func redial() {
        play { script in
            script.disconnect(2)
            script.advance(by: ReconnectBackoff.firstDelay)
            let lock = script.acquire(attempts: 1)
            script.reply(0, .granted)
            script.refuse(1)
            #expect(script.refusal(of: lock)?.votes == [.granted, .heldByAnother, .failed(.unreachable("reset"))])
            #expect(script.operations(0).last == .verb(.release()))
            script.connected(2)
            #expect(!script.sent(2).contains { $0.isAcquire })
        }
    }

    @Test("A waiting command fails if the connection cannot be established")
    func waitFailed() {
        play(nodes: 1, connected: false) { script in
            let lock = script.acquire()
            script.disconnect(0, "connection refused")
            let refusal = Refusal(
                reason: .unavailable, attempts: 1, votes: [.failed(.unreachable("connection refused"))])
            #expect(script.takeAnswers() == [.refused(lock, refusal)])
        }
    }

    @Test("A waiting acquire is neither sent nor released if the attempt has failed meanwhile")
    func decidedAttempt() {
        play(nodes: 3, connected: false) { script in
            script.connected(0)
            script.connected(1)
            script.acquire(attempts: 1)
            script.reply(0...1, .refused())
            script.connected(2)
            #expect(script.operations(2) == [])
        }
    }

    @Test("A waiting acquire is sent if the lock was granted meanwhile")
    func wonAttempt() {
        play(nodes: 3, connected: false) { script in
            script.connected(0)
            script.connected(1)
            let lock = script.acquire()
            script.reply(0...1, .granted)
            script.connected(2)
            #expect(script.operations(2) == [.verb(.acquire(milliseconds: 10_000))])
            script.reply(2, .granted)
            script.release(lock)
            #expect(script.operations(2) == [.verb(.acquire(milliseconds: 10_000)), .verb(.release())])
        }
    }

    @Test("A waiting acquire is not sent if the lease was released meanwhile")
    func releasedLease() {
        play(nodes: 3, connected: false) { script in
            script.connected(0)
            script.connected(1)
            let lock = script.acquire()
            script.reply(0...1, .granted)
            script.release(lock)
            script.connected(2)
            #expect(script.operations(2) == [.verb(.release())])
            script.serve(2)
            #expect(!script.hasKey(2))
        }
    }

    @Test("A waiting extension is not sent if it has failed meanwhile")
    func failedExtension() {
        play(nodes: 3, connected: false) { script in
            for node in 0...1 { script.connected(node) }
            let lock = script.acquire()
            script.reply(0...1, .granted)
            script.extend(lock)
            script.reply(0...1, .error("ERR busy"))
            script.extend(lock, ttl: .seconds(20))
            script.connected(2)
            #expect(script.sent(2).filter(\.isExtension).map(\.verb) == [.extend(milliseconds: 20_000)])
        }
    }

    @Test("A waiting extension that succeeded meanwhile is sent, unless a later one replaces it")
    func wonExtension() {
        play(nodes: 3, connected: false) {
            $0.nodeTimeout = .seconds(1)
        } script: { script in
            for node in 0...1 { script.connected(node) }
            let lock = script.acquire()
            script.reply(0...1, .granted)
            for ttl in [10, 20] {
                script.extend(lock, ttl: .seconds(Int64(ttl)))
                script.reply(0...1, .granted)
            }
            script.connected(2)
            #expect(script.sent(2).filter(\.isExtension).map(\.verb) == [.extend(milliseconds: 20_000)])
        }
    }

    @Test("The acquire command of an earlier attempt, or of a cancelled request, is obsolete")
    func cancelledTake() {
        play(nodes: 1, connected: false) { script in
            let lock = script.acquire()
            #expect(script.engine.sessions.table.wants(.attempt(lock, number: 1)))
            #expect(!script.engine.sessions.table.wants(.attempt(lock, number: 0)))
            script.cancel(lock)
            #expect(!script.engine.sessions.table.wants(.attempt(lock, number: 1)))
        }
    }
}

// MARK: - Slow and silent nodes

@Suite(.throttled(.computation))
struct StalledNodeTests {
    @Test("A stalled node is not asked again until it answers")
    func stalledNode() {
        play(nodes: 3) { script in
            let first = script.acquire("first")
            script.reply(0...1, .granted)
            script.advance(by: script.policy.nodeTimeout)
            let second = script.acquire("second")
            script.reply(0...1, .granted)
            #expect(script.sent(2).count == 1)
            let votes: [Vote] = [.granted, .granted, .failed(.stalled)]
            guard case .granted(second, let grant) = script.takeAnswers().last else {
                Issue.record("not granted")
                return
            }
            #expect(grant.tally.votes == votes)

            script.reply(2, .granted)
            script.acquire("third")
            #expect(script.sent(2).count == 2, "it answered, late, and so it is asked again")
            _ = first
        }
    }

    @Test("A stall and its end are each reported once")
    func stallReports() {
        play(nodes: 1) { script in
            script.acquire("first", wait: .seconds(1), attempts: 1)
            script.acquire("second", attempts: 1)
            script.advance(by: script.policy.nodeTimeout)
            script.reply(0, .refused())
            script.reply(0, .refused())
            script.run(for: Policy(nodes: 1).silenceTimeout)
            script.acquire("third")
            script.run()
            let kinds = script.reports.compactMap { report in
                switch report {
                case .stalled: "stalled"
                case .answersAgain: "answers again"
                default: nil
                }
            }
            #expect(kinds == ["stalled", "answers again"])
        }
    }

    @Test("A stalled node still gets releases")
    func releaseToStalled() {
        play(nodes: 3) { script in
            let lock = script.acquire()
            script.reply(0...1, .granted)
            script.advance(by: script.policy.nodeTimeout)
            script.release(lock)
            #expect(script.operations(2) == [.verb(.acquire(milliseconds: 10_000)), .verb(.release())])
            script.serve(2)
            #expect(!script.hasKey(2))
        }
    }

    @Test("A connection that is silent for a second is replaced if a new one answers")
    func replaced() {
        play(nodes: 1) { script in
            script.advance(by: .seconds(60))
            let lock = script.acquire()
            script.advance(by: .milliseconds(1_010))
            let dial = script.openDials(0).last
            script.answerPrimaryCheck(0)
            #expect(script.connection(0) == dial)
            script.run(for: .milliseconds(500))
            #expect(script.wasGranted(lock) && script.dials(0) == 1)
        }
    }

    @Test("A replacement that stalls too is kept for 5 s, so that clients do not flood a server whose writes are slow")
    func slowWrites() {
        play(nodes: 1) { script in
            script.advance(by: .seconds(60))
            script.acquire()
            script.advance(by: .milliseconds(1_010))
            script.answerPrimaryCheck(0)
            let second = script.connection(0)
            let start = script.now
            while script.connection(0) == second {
                script.advance(to: script.nextDeadline)
                if script.isConfirming(0) { script.answerPrimaryCheck(0) }
            }
            #expect(script.isUp(0) && script.now - start == .seconds(5))
        }
    }

    @Test("A stalled connection is kept if it has answered anything during the new dial", arguments: [1, 2])
    func answeredMeanwhile(answers: Int) {
        play(nodes: 1) { script in
            script.advance(by: .seconds(60))
            for name in ["first", "second"] { script.acquire(name) }
            script.advance(by: .milliseconds(1_010))
            for _ in 1...answers { script.reply(0, .granted) }
            if script.isConfirming(0) { script.answerPrimaryCheck(0) }
            #expect(script.isUp(0))
        }
    }

    @Test("A stalled connection is kept if the new dial fails, and the next dial follows after a pause")
    func noReplacement() {
        play(nodes: 1) { script in
            script.advance(by: .seconds(60))
            script.acquire()
            script.advance(by: .milliseconds(1_000))
            script.refusePrimaryCheck(0)
            script.advance(by: .milliseconds(499))
            #expect(script.isUp(0) && !script.isConfirming(0))
            script.advance(by: .milliseconds(1))
            #expect(script.isConfirming(0))
        }
    }

    @Test("A connection that stays silent is closed")
    func silence() {
        play(nodes: 1) {
            script in
            script.acquire(attempts: 1)
            script.advance(by: script.policy.silenceTimeout - Nanoseconds(1))
            #expect(script.isUp(0))
            script.advance(by: Nanoseconds(1))
            #expect(!script.isUp(0))
            guard case .disconnected(0, let reason, _) = script.reports.last else {
                Issue.record("no report")
                return
            }
            #expect(reason == "the server stopped responding")
        }
    }

    @Test("A reply restarts the silence timeout")
    func brokenSilence() {
        play(nodes: 1) {
            script in
            script.acquire("first")
            script.acquire("second")
            script.advance(by: script.policy.silenceTimeout - .milliseconds(100))
            script.reply(0, .refused())
            script.advance(by: script.policy.silenceTimeout - .milliseconds(100))
            #expect(script.isUp(0))
            script.advance(by: .milliseconds(100))
            #expect(!script.isUp(0))
        }
    }

    @Test("An idle connection may be silent")
    func idleConnection() {
        play(nodes: 1) { script in
            let connection = script.connection(0)
            script.advance(by: .seconds(86_400))
            #expect(script.connection(0) == connection)
            #expect(script.isUp(0))
        }
    }
}

// MARK: - Owed releases

@Suite(.throttled(.computation))
struct OwedReleaseTests {
    @Test("Unsent releases go first on the next connection")
    func owedReleases() {
        play(nodes: 3) { script in
            let lock = script.hold()
            let ownerID = script.sent(0)[0].ownerID
            script.disconnect(0)
            script.release(lock)
            script.advance(by: .milliseconds(10))
            script.connected(0)
            script.acquire("another")
            #expect(
                script.unanswered(0).map(\.operation) == [.verb(.release()), .verb(.acquire(milliseconds: 10_000))])
            #expect(script.unanswered(0).first?.ownerID == ownerID)
            #expect(script.engine.nodes.owedReleases(of: 0) == 0)
        }
    }

    @Test("Unconfirmed releases are sent again on the next connection")
    func unconfirmedRelease() {
        play(nodes: 1) { script in
            let lock = script.hold()
            script.release(lock)
            for _ in 1...3 {
                script.disconnect(0)
                #expect(script.engine.nodes.owedReleases(of: 0) == 1)
                script.advance(by: .milliseconds(1_000))
                script.connected(0)
                #expect(script.unanswered(0).map(\.operation) == [.verb(.release())])
            }
            script.reply(0, .granted)
            script.disconnect(0)
            #expect(script.engine.nodes.owedReleases(of: 0) == 0)
        }
    }

    @Test("A release that timed out is sent again on the next connection")
    func timedOutRelease() {
        play(nodes: 1) { script in
            let lock = script.hold()
            script.release(lock)
            script.advance(by: script.policy.lateReplyTimeout)
            #expect(script.takeAnswers() == [.released(lock)])
            script.disconnect(0)
            script.advance(by: .milliseconds(10))
            script.connected(0)
            #expect(script.unanswered(0).map(\.operation) == [.verb(.release())])
        }
    }

    @Test("Unanswered acquires are released on the next connection")
    func unansweredAcquire() {
        play(nodes: 3) { script in
            let lock = script.acquire(attempts: 1)
            let ownerID = script.sent(0)[0].ownerID
            for node in 0..<3 { script.disconnect(node) }
            guard case .refused(lock, _) = script.takeAnswers().last else {
                Issue.record("not refused")
                return
            }
            script.advance(by: .milliseconds(10))
            for node in 0..<3 {
                script.connected(node)
                #expect(script.unanswered(node).map(\.operation) == [.verb(.release())])
                #expect(script.unanswered(node).first?.ownerID == ownerID)
            }
        }
    }

    @Test("An owed release is sent even after the TTL")
    func lateRelease() {
        play(nodes: 1) { script in
            let lock = script.hold(ttl: .seconds(10))
            script.disconnect(0)
            script.release(lock)
            script.advance(by: .milliseconds(10))
            // A hung node may apply its SET whenever it resumes, however late that is.
            script.pause(until: script.now + .seconds(3_600))
            script.connected(0)
            #expect(script.unanswered(0).map(\.operation) == [.verb(.release())])
        }
    }

    @Test("Each node gets only its own owed releases")
    func separateNodes() {
        play(nodes: 2) { script in
            let lock = script.hold()
            script.disconnect(0)
            script.disconnect(1)
            script.release(lock)
            script.advance(by: .milliseconds(10))
            script.connected(0)
            #expect(script.engine.nodes.owedReleases(of: 0) == 0)
            #expect(script.engine.nodes.owedReleases(of: 1) == 1)
        }
    }

    @Test("An engine that has ended owes no releases")
    func nothingOwedAtEnd() {
        play(nodes: 1) { script in
            let lock = script.hold()
            script.disconnect(0)
            script.release(lock)
            #expect(script.engine.nodes.owedReleases(of: 0) == 1)
            script.finish()
            #expect(script.engine.nodes.owedReleases(of: 0) == 0)
        }
    }

}

// MARK: - Scripts that a node does not know

@Suite(.throttled(.computation))
struct UnknownScriptTests {
    private let unknown = Answer.error("NOSCRIPT No matching script. Please use EVAL.")

    @Test("A node that does not know a script gets its source")
    func unknownScript() throws {
        try play(nodes: 1) { script in
            let lock = script.hold()
            script.release(lock)
            var command = try #require(script.sent(0).last)
            #expect(command.scriptMode == .digest)
            script.reply(0, unknown)
            command.scriptMode = .source
            #expect(script.unanswered(0) == [command])
            #expect(script.takeAnswers() == [])
            script.reply(0, .granted)
            #expect(script.takeAnswers() == [.released(lock)])
        }
    }

    @Test("If the source is also answered with NOSCRIPT, the vote fails")
    func unknownSource() {
        play(nodes: 1) { script in
            let lock = script.hold()
            let caller = script.extend(lock)
            script.reply(0, unknown)
            script.reply(0, unknown)
            let refusal = ExtensionRefusal(
                reason: .notExtended, votes: [.error("NOSCRIPT No matching script. Please use EVAL.")])
            #expect(script.takeAnswers() == [.notExtended(lock, refusal, [caller])])
            #expect(script.unanswered(0) == [])
        }
    }

    @Test("The command with the source is awaited until the late-reply timeout ends")
    func secondTimeout() {
        play(nodes: 1) { script in
            let lock = script.hold()
            script.release(lock)
            script.advance(by: .milliseconds(90))
            script.reply(0, unknown)
            script.advance(by: .milliseconds(2_909))
            #expect(script.takeAnswers() == [])
            script.advance(by: .milliseconds(1))
            #expect(script.takeAnswers() == [.released(lock)])
        }
    }

    @Test("The source of a release is sent even if NOSCRIPT arrives after the time-out")
    func lateNoScript() {
        play(nodes: 1) { script in
            let lock = script.hold()
            script.release(lock)
            script.advance(by: .milliseconds(3_050))
            #expect(script.takeAnswers() == [.released(lock)])
            script.reply(0, unknown)
            #expect(script.unanswered(0).map(\.scriptMode) == [.source])
            script.advance(by: .milliseconds(750))
            script.reply(0, .granted)
        }
    }
}
