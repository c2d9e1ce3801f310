import RedlockTestSupport
import Testing

@testable import RedlockCore

/// The subscription connection of one node.
@Suite(.throttled(.computation))
struct ListenerTests {

    @Test("A confirmation never answers a subscription of an earlier connection")
    func earlierSubscription() {
        play(nodes: 1) { script in
            script.acquire("a", wait: .seconds(60))
            for _ in 1...3 { script.refuseAll() }
            script.listening(0, confirming: false)
            script.dropSubscriber(0)
            script.acquire("b", wait: .seconds(60))
            for _ in 1...3 { script.refuseAll() }
            script.advance(by: ReconnectBackoff.firstDelay)
            script.listening(0)
            #expect(script.unanswered(0).filter(\.isAcquire).count == 2, "each waiter asks again once it is subscribed")
        }
    }

    @Test("The pause before a dial grows with each failure, and starts over when a lasting connection is closed")
    func pauses() {
        playWaiter { script, _ in
            func pause(afterConnectionOf length: Nanoseconds) -> Nanoseconds {
                script.listening(0, confirming: false)
                script.advance(by: length)
                script.dropSubscriber(0)
                let start = script.now
                while !script.isBeingListenedTo(0) { script.advance(to: script.nextDeadline) }
                return script.now - start
            }
            for _ in 1...20 { #expect(pause(afterConnectionOf: .zero) <= .seconds(1)) }
            #expect(pause(afterConnectionOf: .seconds(1) - Nanoseconds(1)) >= .milliseconds(500))
            #expect(pause(afterConnectionOf: .seconds(1)) <= .milliseconds(10))
        }
    }

    @Test("A dial for subscriptions stays open for 30 s, and no other begins beside it")
    func slowDial() {
        playWaiter(listening: 0..<4) { script, _ in
            let first = script.listener(4)
            for _ in 1..<300 {
                script.advance(by: .milliseconds(100))
                script.refuseAll()
            }
            #expect(first != nil && script.listener(4) == first)
            script.advance(by: .milliseconds(100))
            #expect(script.listener(4) != first)
        }
    }
}
