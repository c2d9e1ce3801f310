import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("Requests that wait for several names", .throttled(.computation))
struct SeveralNamesTests {
    private static let wait = Nanoseconds.seconds(600)

    private func held(_ position: UInt8, isReserved: Bool = false) -> Answer {
        .refused(.name(position, isReserved: isReserved), milliseconds: 60_000, ahead: isReserved ? 1 : 0)
    }

    /// Refuses all attempts, until the client has subscribed and sends no more.
    private func refuse(with answer: Answer, _ script: Script) {
        for _ in 1...2 {
            while !script.unanswered(0).isEmpty { script.refuseAll { _ in answer } }
            script.listening(0)
            script.confirm(0)
        }
        while !script.unanswered(0).isEmpty { script.refuseAll { _ in answer } }
    }

    private func lastNames(_ script: Script) -> [String]? {
        script.lastAcquire?.names.map { String(decoding: $0, as: UTF8.self) }
    }

    @Test("Only the first of 1,000 requests retries for a common name", arguments: [false, true])
    func commonName(isReserved: Bool) {
        play(nodes: 1) { script in
            for customer in 0..<1_000 { script.acquire(wait: Self.wait, names: ["customer\(customer)", "shop"]) }
            refuse(with: held(1, isReserved: isReserved), script)
            #expect(script.asked[0] < 1_010)
            #expect(script.subscriptions(0) == ["customer0", "shop"])
            let before = script.asked[0]
            for _ in 1...80 {
                script.advance(by: .milliseconds(100))
                refuse(with: held(1, isReserved: isReserved), script)
            }
            #expect((5...8).contains(script.asked[0] - before))
            #expect(lastNames(script) == ["customer0", "shop"])
        }
    }

    /// Plays two requests that `shop` has blocked. The second sleeps behind the first.
    private func playTwo(_ body: (Script, _ first: SessionID, _ second: SessionID) -> Void) {
        play(nodes: 1) { script in
            let first = script.acquire(wait: Self.wait, names: ["a", "shop"])
            script.advance(by: .milliseconds(1))
            let second = script.acquire(wait: .seconds(5), names: ["b", "shop"])
            refuse(with: held(1), script)
            body(script, first, second)
        }
    }

    @Test("The next request gets its turn as soon as the first has released the lock")
    func handOver() {
        playTwo { script, first, second in
            script.run(for: .seconds(2))
            #expect(script.isGranted(first) && !script.isGranted(second))
            script.release(first)
            script.run()
            #expect(script.isGranted(second))
        }
    }

    @Test(
        "The next request is woken if the first fails for another name, or with an error",
        arguments: [Answer.refused(.name(0), milliseconds: 60_000), .failed(.denied, "NOPERM")])
    func otherCause(answer: Answer) {
        playTwo { script, _, _ in
            while script.unanswered(0).isEmpty { script.advance(by: .milliseconds(100)) }
            script.reply(0, answer)
            #expect(script.unanswered(0).contains { $0.isAcquire && $0.names[0] == Array("b".utf8) })
        }
    }

    @Test("A sleeping request reserves nothing on the nodes, and makes its own last attempt")
    func lastAttempt() {
        playTwo { script, _, second in
            let order = script.session(of: second).queue?.entry.order
            #expect(script.sent(0).last { $0.entry?.order == order }?.entry?.leavesQueue ?? true)
            for _ in 1...51 {
                script.advance(by: .milliseconds(100))
                refuse(with: held(1), script)
            }
            #expect(script.refusal(of: second)?.attempts == 2)
        }
    }
}
