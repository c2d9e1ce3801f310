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
        while !script.unanswered(0).isEmpty { script.refuseAll() }
    }

    /// Another client gets the lock 2 ms after a release. Returns whether the waiter has tried.
    @discardableResult
    private func handOver(_ script: Script) -> Bool {
        let before = script.asked
        script.tell(0, .free)
        refuse(script)
        script.tell(0, .taken)
        script.advance(by: .milliseconds(20))
        return script.asked != before
    }

    @Test("A waiter tries at once, until it has lost a race")
    func firstRace() {
        playWaiter { script in
            script.tell(0, .free)
            #expect(script.unanswered(0).contains { $0.isAcquire })
        }
    }

    @Test("After a lost race, a waiter joins few of the next races, but is never left out for long")
    func laterRaces() {
        playWaiter { script in
            let tries = (0..<400).filter { _ in handOver(script) }
            #expect(tries.count < 60)
            #expect(zip(tries, tries.dropFirst() + [400]).allSatisfy { $1 - $0 <= Limits.delayedRaces + 1 })
        }
    }

    @Test("If nobody else takes the lock, a delayed waiter tries within five round trips", arguments: 1...UInt64(20))
    func noRival(seed: UInt64) {
        playWaiter(seed: seed) { script in
            handOver(script)
            script.tell(0, .free)
            script.advance(by: .milliseconds(10))
            #expect(script.unanswered(0).contains { $0.isAcquire })
        }
    }

    @Test("A waiter that never hears of a grant does not delay")
    func silentStore() {
        playWaiter { script in
            for _ in 1...5 {
                script.tell(0, .free)
                #expect(script.unanswered(0).contains { $0.isAcquire })
                refuse(script)
            }
        }
    }

    @Test("After a long hold, a waiter tries at once again")
    func longHold() {
        playWaiter { script in
            handOver(script)
            for _ in 1...600 { refuse(script) }
            script.tell(0, .free)
            #expect(script.unanswered(0).contains { $0.isAcquire })
        }
    }

    @Test("A waiter that has sat out a race still retries after the fallback delay")
    func fallback() {
        playWaiter { script in
            #expect((1...100).contains { _ in !handOver(script) })
            script.advance(by: .milliseconds(1_500))
            #expect(script.unanswered(0).contains { $0.isAcquire })
        }
    }
}
