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
            #expect(script.asked[0] < 100)
            #expect(script.subscriptions(0) == ["shop"])
            let before = script.asked[0]
            for _ in 1...80 {
                script.advance(by: .milliseconds(100))
                refuse(with: held(1, isReserved: isReserved), script)
            }
            #expect((5...8).contains(script.asked[0] - before))
            #expect(lastNames(script) == ["customer0", "shop"])
        }
    }

    @Test("A request that waits for one name lets other requests have its other names")
    func otherNames() {
        play(nodes: 1) { script in
            script.acquire(wait: Self.wait, names: ["a", "b"])
            let single = script.acquire("a")
            script.reply(0, held(1))
            while let command = script.unanswered(0).first {
                script.reply(0, command.mode == .several && command.isAcquire ? held(1) : .granted)
            }
            #expect(script.isGranted(single))
        }
    }

    @Test("A final refusal for one name does not refuse the requests that are queued for another")
    func finalRefusal() {
        play(nodes: 1) { script in
            let first = script.acquire(names: ["a", "b"])
            let second = script.acquire(names: ["a", "c"])
            script.reply(0, held(1))
            script.serve(0)
            #expect(script.refusal(of: first)?.takenName == 1 && script.isGranted(second))
        }
    }

    @Test("A request that times out behind a holder of this process names the resource")
    func behindHolder() {
        play(nodes: 1) { script in
            _ = script.hold()
            let request = script.acquire(names: ["a", "resource"])
            #expect(script.refusal(of: request)?.takenName == 1 && script.asked == [1])
        }
    }

    @Test("A request that moves behind another one leaves the node's queue, and goes before later requests")
    func moves() throws {
        try play(nodes: 1) { script in
            let old = script.acquire(wait: Self.wait, names: ["a", "resource"])
            refuse(with: held(0), script)
            let order = try #require(script.lastAcquire?.entry?.order)
            let holder = script.hold()
            script.advance(by: .milliseconds(1))
            let new = script.acquire(wait: Self.wait)
            script.tell(0, .turn(order), key: "a")
            #expect(script.unanswered(0).map(\.entry) == [WaitQueue.Entry(order: order)])
            script.release(holder)
            script.serve(0)
            #expect(script.isGranted(old) && !script.isGranted(new))
        }
    }
}
