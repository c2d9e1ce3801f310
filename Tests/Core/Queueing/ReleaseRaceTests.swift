import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("Waiters on a store without wait queues", .throttled(.computation))
struct ReleaseRaceTests {
    /// Plays a waiter that has subscribed. Each of its attempts is refused after 2 ms.
    private func playWaiter(seed: UInt64 = 1, _ body: (Script) -> Void) {
        play(nodes: 1, stores: [.postgreSQL], seed: seed) { script in
            script.acquire(wait: .seconds(600))
            refuse(script)
            script.listening(0)
            refuse(script)
            body(script)
        }
    }

    private func refuse(_ script: Script) {
        script.advance(by: .milliseconds(2))
        script.refuseAll()
    }

    /// Another client gets the lock 2 ms after a release. Returns whether the waiter has tried by then.
    @discardableResult
    private func handOver(_ script: Script, isAnnounced: Bool) -> Bool {
        let before = script.asked
        script.tell(0, .free)
        refuse(script)
        let hasTried = script.asked != before
        if isAnnounced { script.tell(0, .taken) }
        for _ in 1...6 { refuse(script) }
        return hasTried
    }

    @Test("Among clients that do not delay, a waiter tries at once, except in a few trials")
    func promptRivals() {
        playWaiter { script in
            let delayed = (1...40).filter { _ in
                script.tell(0, .free)
                defer { for _ in 1...7 { refuse(script) } }
                return script.unanswered(0).first(where: \.isAcquire)?.announcesGrant != false
            }
            #expect(delayed == [2, 8, 32])
        }
    }

    @Test("Among waiters that delay, a waiter makes few attempts")
    func crowd() {
        playWaiter { script in
            for _ in 1...400 { handOver(script, isAnnounced: true) }
            #expect((5..<60).contains(script.asked[0]))
        }
    }

    @Test(
        "If nobody else takes the lock, a delayed waiter tries within five round trips, and announces it",
        arguments: 1...UInt64(20))
    func noRival(seed: UInt64) {
        playWaiter(seed: seed) { script in
            handOver(script, isAnnounced: true)
            script.tell(0, .free)
            script.advance(by: .milliseconds(10))
            #expect(script.unanswered(0).contains { $0.announcesGrant })
        }
    }

    @Test("A waiter that has sat out a race still retries after the fallback delay")
    func fallback() {
        playWaiter { script in
            #expect((1...100).contains { _ in !handOver(script, isAnnounced: true) })
            script.advance(by: .milliseconds(1_500))
            #expect(script.unanswered(0).contains { $0.isAcquire })
        }
    }
}
