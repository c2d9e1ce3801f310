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

    @Test("Only the first few of 1,000 requests retry for a common name", arguments: [false, true])
    func commonName(isReserved: Bool) {
        play(nodes: 1) { script in
            script.sharesChannels = true
            for customer in 0..<1_000 { script.acquire(wait: Self.wait, names: ["customer\(customer)", "shop"]) }
            refuse(with: held(1, isReserved: isReserved), script)
            #expect(script.asked[0] < 1_100)
            let before = script.asked[0]
            for _ in 1...80 {
                script.advance(by: .milliseconds(100))
                refuse(with: held(1, isReserved: isReserved), script)
            }
            #expect((5...8).contains((script.asked[0] - before) / NameQueues.awakeLimit))
        }
    }

    @Test("Requests of one instant have different places in the nodes' queues")
    func burst() {
        play(nodes: 1) { script in
            script.sharesChannels = true
            script.acquire(wait: Self.wait, names: ["a", "shop"])
            refuse(with: held(1), script)
            let requests = (0..<500).map { script.acquire(wait: Self.wait, names: ["customer\($0)", "shop"]) }
            refuse(with: held(1), script)
            #expect(Set(requests.map { script.session(of: $0).queue?.entry.order }).count == 500)
        }
    }

    /// Plays requests that `shop` has blocked. The last, for `[b, shop]`, is asleep.
    private func playSleeper(_ body: (Script, _ first: SessionID, _ sleeper: SessionID) -> Void) {
        play(nodes: 1) { script in
            script.sharesChannels = true
            let awake = (0..<NameQueues.awakeLimit).map { script.acquire(wait: Self.wait, names: ["a\($0)", "shop"]) }
            refuse(with: held(1), script)
            let sleeper = script.acquire(wait: .seconds(5), names: ["b", "shop"])
            refuse(with: held(1), script)
            #expect(script.session(of: sleeper).wait == .asleep)
            body(script, awake[0], sleeper)
        }
    }

    private func isSleeperAsking(_ script: Script) -> Bool {
        script.unanswered(0).contains { $0.isAcquire && $0.names[0] == Array("b".utf8) }
    }

    @Test("A request that moves to another queue ranks there by its arrival", arguments: [0, 20])
    func movesAhead(earlier: Int) {
        var queues = NameQueues()
        let shop = ResourceKey(bytes: [1])
        queues.join(earlier, for: ResourceKey(bytes: [0]), arrival: Instant(nanoseconds: Int64(earlier)))
        for index in Array(0..<40).filter({ $0 != earlier }) + [earlier] {
            queues.join(index, for: shop, arrival: Instant(nanoseconds: Int64(index)))
        }
        #expect((0..<40).filter { !queues.maySleep($0) } == Array(0..<NameQueues.awakeLimit))
        for index in 0..<40 { queues.leave(index) }
        #expect(Array(AnyIterator { queues.nextWoken() }) == Array(NameQueues.awakeLimit..<40))
    }

    @Test("A sleeper is woken when a request before it ends")
    func movesUp() {
        playSleeper { script, first, _ in
            script.cancel(first)
            #expect(isSleeperAsking(script))
        }
    }

    @Test(
        "A sleeper is woken when a request before it fails for another name, or with an error",
        arguments: [Answer.refused(.name(0), milliseconds: 60_000), .failed(.denied, "NOPERM")])
    func otherCause(answer: Answer) {
        playSleeper { script, _, _ in
            while script.unanswered(0).isEmpty { script.advance(by: .milliseconds(100)) }
            script.reply(0, answer)
            #expect(isSleeperAsking(script))
        }
    }

    @Test("A request that times out behind a sleeper gets its answer at once")
    func overdue() {
        playSleeper { script, _, _ in
            let impatient = script.acquire(names: ["b", "shop"])
            script.advance(by: .zero)
            refuse(with: held(1), script)
            #expect(script.refusal(of: impatient)?.reason == .heldByAnother)
        }
    }

    @Test("A sleeper reserves nothing on the nodes, and makes its own last attempt")
    func lastAttempt() {
        playSleeper { script, _, sleeper in
            let order = script.session(of: sleeper).queue?.entry.order
            #expect(script.sent(0).last { $0.entry?.order == order }?.entry?.leavesQueue == true)
            for _ in 1...51 {
                script.advance(by: .milliseconds(100))
                refuse(with: held(1), script)
            }
            #expect(script.refusal(of: sleeper)?.attempts == 2)
        }
    }
}
