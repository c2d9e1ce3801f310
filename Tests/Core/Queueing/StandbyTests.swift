import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("A waiter that only renews its queue entry", .throttled(.computation))
struct StandbyTests {
    private static let holder = OwnerID(number: 7)
    private static let successor = OwnerID(number: 8)
    private static let held = Answer.refused(milliseconds: 30_000, owner: holder)

    /// Plays a waiter that has subscribed, and has just been refused by three nodes.
    private func standingBy(refusal: Answer = held, attempts: Int? = nil, _ body: (Script) -> Void) {
        play(nodes: 3) { script in
            script.acquire(wait: .seconds(600), attempts: attempts)
            for _ in 1...3 { script.refuseAll { _ in refusal } }
            for node in 0..<3 { script.listening(node) }
            for _ in 1...4 { script.refuseAll { _ in refusal } }
            body(script)
        }
    }

    /// Lets time pass, and returns the number of attempts. Attempts find the first holder.
    private func attempts(
        in script: Script, during milliseconds: Int,
        renewals: (_ node: Int) -> Answer = { _ in .refused(owner: holder) }
    ) -> Int {
        let before = script.asked[0]
        for _ in 0..<milliseconds / 10 {
            script.advance(by: .milliseconds(10))
            for node in 0..<3 {
                for command in script.unanswered(node) {
                    let other = command.isAcquire ? Self.held : script.execute(command, on: node)
                    script.reply(node, command.operation == .keepPlace ? renewals(node) : other)
                }
            }
        }
        return script.asked[0] - before
    }

    @Test("It renews within each lifetime, and makes an attempt when the holder's keys can have expired")
    func quiet() {
        standingBy { script in
            #expect(attempts(in: script, during: 29_900) == 0)
            let renewals = script.sent(0).filter { $0.operation == .keepPlace }
            #expect((19...20).contains(renewals.count))
            #expect(renewals.allSatisfy { $0.entry == script.lastAcquire?.entry })
            #expect(attempts(in: script, during: 200) == 1)
        }
    }

    @Test("A waiter sends no release to the nodes that have refused it")
    func noRelease() {
        standingBy { script in
            let before = (0..<3).map { script.sent($0).count(where: \.isRelease) }
            script.tell(0)
            script.reply(0, .granted)
            script.reply(1...2, Self.held)
            #expect((0..<3).map { script.sent($0).count(where: \.isRelease) - before[$0] } == [1, 0, 0])
        }
    }

    @Test(
        "A free lock, a lost entry or an error causes an attempt", arguments: [Answer.missing, .failed(.other, "ERR")])
    func change(answer: Answer) {
        standingBy { script in
            #expect(attempts(in: script, during: 1_600) { $0 == 0 ? answer : .refused(owner: Self.holder) } == 1)
        }
    }

    @Test("A node that has not blocked the request causes no attempt")
    func otherNode() {
        standingBy { script in
            #expect(attempts(in: script, during: 5_000) { $0 == 2 ? .missing : .refused(owner: Self.holder) } == 0)
        }
    }

    @Test("A notification causes an attempt, and not a renewal")
    func notified() {
        standingBy { script in
            script.tell(0)
            #expect(script.unanswered(0).contains { $0.isAcquire })
        }
    }

    @Test("Another holder causes an attempt only if it is still there at the next renewal", arguments: [false, true])
    func otherHolder(stays: Bool) {
        standingBy { script in
            #expect(attempts(in: script, during: 1_600) { _ in .refused(owner: Self.successor) } == 0)
            let next = stays ? Self.successor : OwnerID(number: 9)
            #expect(attempts(in: script, during: 1_500) { _ in .refused(owner: next) } == (stays ? 1 : 0))
        }
    }

    @Test(
        "Attempts go on unless the expiry of a single holder is known and final",
        arguments: [
            Answer.refused(owner: holder), .refused(milliseconds: 30_000),
            .refused(milliseconds: 30_000, owner: holder.withHoldMark),
        ])
    func noStandby(refusal: Answer) {
        standingBy(refusal: refusal) { #expect(attempts(in: $0, during: 1_600) == 1) }
    }

    @Test("A request with a limit on its attempts goes on making them")
    func limitedAttempts() {
        standingBy(attempts: 100) { #expect(attempts(in: $0, during: 3_100) >= 2) }
    }
}
