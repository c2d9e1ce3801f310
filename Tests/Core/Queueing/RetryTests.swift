import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct RetryTests {
    /// The time of the next attempt in the latest refusal report; nil if that refusal was final.
    private func announced(_ script: Script) -> Instant? {
        for report in script.reports.reversed() {
            if case .refused(_, _, let again, _) = report { return again }
        }
        return nil
    }

    private func retry(_ script: Script) throws -> Instant {
        try #require(announced(script), "no further attempt was announced")
    }

    @Test(
        "The pause before a retry is between the delay and the delay with its jitter",
        arguments: 1...50 as ClosedRange<UInt64>)
    func retryDelay(seed: UInt64) throws {
        try play(nodes: 1, seed: seed) {
            $0.retryDelay = .milliseconds(30)
            $0.retryJitter = .milliseconds(5)
        } script: { script in
            script.acquire(wait: .seconds(10))
            script.reply(0, .error("OOM"))
            let pause = try retry(script) - script.now
            #expect(pause >= .milliseconds(30))
            #expect(pause <= .milliseconds(35))
            script.advance(by: pause - Nanoseconds(1))
            #expect(script.operations(0).count == 2)
            script.advance(by: Nanoseconds(1))
            #expect(script.operations(0).count == 3)
        }
    }

    @Test("The pauses between attempts are random")
    func jitter() throws {
        var pauses = Set<Nanoseconds>()
        for seed in 1...20 as ClosedRange<UInt64> {
            try play(nodes: 1, seed: seed) { script in
                script.acquire(wait: .seconds(10))
                script.reply(0, .error("OOM"))
                pauses.insert(try retry(script) - script.now)
            }
        }
        #expect(pauses.count > 15)
    }

    @Test("Even without a retry delay, the timer begins the attempts in an outage, so that they use no stack")
    func noDelay() {
        play(nodes: 1, { ($0.retryDelay, $0.retryJitter) = (.zero, .zero) }) { script in
            script.disconnect(0)
            let lock = script.acquire(attempts: 3)
            #expect(script.refusal(of: lock) == nil)
        }
    }

    @Test("A later attempt can succeed")
    func laterGrant() throws {
        try play(nodes: 3) { script in
            let lock = script.acquire(wait: .seconds(10))
            script.refuse(0...1)
            script.reply(2, .granted)
            for node in 0..<3 { script.reply(node, node == 2 ? .granted : .missing) }
            script.advance(to: try retry(script))
            let start = script.now
            script.advance(by: .milliseconds(1))
            script.reply(0...1, .granted)
            let grant = Grant(
                validUntil: start + .milliseconds(9_898), attempts: 2, votes: [.granted, .granted, .pending])
            #expect(script.takeAnswers() == [.granted(lock, grant)])
        }
    }

    @Test("Every attempt has its own owner ID")
    func freshToken() throws {
        try play(nodes: 1) { script in
            script.acquire(wait: .seconds(60))
            for _ in 1...5 {
                script.refuse(0)
                script.answerReleases([0])
                script.advance(to: try retry(script))
            }
            let ownerIDs = script.sent(0).filter { !$0.isRelease }.map(\.ownerID)
            #expect(ownerIDs.count == 6)
            #expect(Set(ownerIDs).count == 6)
            let released = script.sent(0).filter(\.isRelease).map(\.ownerID)
            #expect(released == [ownerIDs[0]], "a waiter releases nothing that was refused")
        }
    }

    @Test("A vote on an earlier attempt does not count for a later one")
    func earlierVote() {
        play(nodes: 3) {
            $0.retryDelay = .milliseconds(10)
            $0.retryJitter = .zero
        } script: { script in
            let lock = script.acquire(wait: .seconds(10))
            script.refuse(0...1)
            script.reply(0...1, .missing)
            script.advance(by: .milliseconds(10))
            script.reply(0, .granted)
            // Node 2 is slow: it grants the first attempt now, then releases it, then grants the second.
            script.reply(2, .granted)
            #expect(script.takeAnswers() == [])
            script.reply(2, .granted)
            #expect(script.takeAnswers() == [])
            script.reply(2, .granted)
            guard case .granted(lock, _) = script.takeAnswers().last else {
                Issue.record("not granted")
                return
            }
        }
    }

    @Test("The last attempt is made at the deadline")
    func lastAttempt() {
        play(nodes: 1) {
            $0.retryJitter = .zero
        } script: { script in
            let deadline = script.now + .milliseconds(250)
            let lock = script.acquire(wait: .milliseconds(250))
            var starts = [script.now]
            while script.takeAnswers().isEmpty {
                script.reply(0, .error("OOM"))
                script.reply(0, .missing)
                guard let again = announced(script) else { break }
                script.advance(to: again)
                starts.append(script.now)
            }
            #expect(starts.map { $0 - starts[0] } == [0, 100, 200, 250].map { .milliseconds($0) })
            #expect(script.now == deadline)
            #expect(
                script.told == [.refused(lock, Refusal(reason: .unavailable, attempts: 4, votes: [.error("OOM")]))])
        }
    }

    @Test("No attempt starts after the deadline, but an open one is finished")
    func afterDeadline() {
        play(nodes: 1) { script in
            let lock = script.acquire(wait: .milliseconds(50))
            script.advance(by: .milliseconds(60))
            script.reply(0, .error("OOM"))
            let refusal = Refusal(reason: .unavailable, attempts: 1, votes: [.error("OOM")])
            #expect(script.takeAnswers() == [.refused(lock, refusal)])
        }
    }

    @Test("The number of attempts is limited")
    func maximumAttempts() throws {
        try play(nodes: 1) { script in
            let lock = script.acquire(wait: .seconds(3_600), attempts: 3)
            for _ in 1...2 {
                script.refuse(0)
                script.answerReleases([0])
                #expect(script.takeAnswers() == [])
                script.advance(to: try retry(script))
            }
            script.refuse(0)
            let refusal = Refusal(reason: .heldByAnother, attempts: 3, votes: [.heldByAnother])
            #expect(script.takeAnswers() == [.refused(lock, refusal)])
        }
    }

    @Test("An expired attempt is repeated")
    func expiredAttempt() throws {
        try play(nodes: 1) { script in
            let lock = script.acquire(ttl: .milliseconds(50), wait: .seconds(1))
            script.advance(by: .milliseconds(48))
            #expect(script.operations(0) == [.verb(.acquire(milliseconds: 50)), .verb(.release())])
            script.serve(0)
            script.advance(to: try retry(script))
            script.serve(0)
            guard case .granted(lock, let grant) = script.takeAnswers().last else {
                Issue.record("not granted")
                return
            }
            #expect(grant.attempts == 2)
        }
    }

    @Test("A request survives an outage that ends before its deadline")
    func outage() {
        play(nodes: 3, connected: false) { script in
            for node in 0..<3 { script.disconnect(node) }
            let lock = script.acquire(wait: .seconds(5))
            #expect(script.takeAnswers() == [])
            script.advance(by: .milliseconds(10))
            for node in 0..<3 { script.connected(node) }
            script.advance(by: .milliseconds(190))
            script.reply(0...1, .granted)
            guard case .granted(lock, _) = script.takeAnswers().last else {
                Issue.record("not granted")
                return
            }
        }
    }

    @Test("A request can wait without a limit")
    func endlessWait() {
        play(nodes: 1) { script in
            let lock = script.acquire(wait: .forever)
            script.reply(0, .error("OOM"))
            script.reply(0, .missing)
            script.advance(by: .milliseconds(200))
            script.reply(0, .granted)
            guard case .granted(lock, _) = script.takeAnswers().last else {
                Issue.record("not granted")
                return
            }
        }
    }

}
