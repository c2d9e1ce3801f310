import RedlockTestSupport
import Testing

@testable import RedlockCore

/// Requests that arrive before the first connection.
@Suite(.throttled(.computation))
struct FirstConnectionTests {
    @Test(
        "The first attempt waits for the first connection, and the node timeout begins then", arguments: [false, true])
    func firstConnection(answers: Bool) {
        play(nodes: 1, connected: false) { script in
            let lock = script.acquire(attempts: 1)
            script.advance(by: .milliseconds(900))
            script.connected(0)
            script.advance(by: script.policy.nodeTimeout - Nanoseconds(1))
            #expect(script.machine(of: lock).attempt.tally.votes == [.pending])
            if answers { script.serve(0) } else { script.advance(by: .seconds(2)) }
            switch script.takeAnswers().first {
            case .granted(lock, let grant) where answers:
                #expect(grant.validUntil < script.now + .seconds(9), "the validity counts from before the connection")
                script.release(lock)
                script.serve(0)
            case .refused(lock, let refusal) where !answers: #expect(refusal.votes == [.failed(.timedOut)])
            case let other: Issue.record("\(String(describing: other))")
            }
        }
    }

    @Test("The first attempt ends with the connect timeout, and no attempt waits for a later dial")
    func laterConnections() {
        play(nodes: 1, connected: false) { script in
            script.acquire(attempts: 1)
            script.advance(by: .seconds(2) - Nanoseconds(1))
            #expect(script.takeAnswers().isEmpty)
            script.advance(by: Nanoseconds(1))
            #expect(script.takeAnswers().count == 1 && script.dials(0) == 2)
            #expect(script.refusal(of: script.acquire(attempts: 1))?.reason == .unavailable)
        }
    }

    @Test("A first request beyond the in-flight limit waits for the first connection too")
    func beyondInFlightLimit() {
        play(nodes: 1, connected: false) {
            $0.inFlightLimit = 1...1
        } script: { script in
            let locks = ["a", "b"].map { script.acquire($0, attempts: 1) }
            script.advance(by: .milliseconds(1_900))
            script.connected(0)
            script.advance(by: .milliseconds(200))
            for _ in locks { script.serve(0) }
            #expect(script.takeAnswers().count { if case .granted = $0 { true } else { false } } == 2)
        }
    }
}
