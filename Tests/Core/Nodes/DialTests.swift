import Testing

@testable import RedlockCore

@Suite("Dials that hang")
struct DialTests {
    private func answerOldest(_ script: Script) {
        script.handle(.connected(node: 0, script.openDials(0)[0], script.handshake(of: 0)))
    }

    @Test("The oldest dial stays open for 30 s, and a fresh one begins every 2 s and stays open for 6 s")
    func lifetimes() {
        play(nodes: 1, connected: false) { script in
            script.advance(by: .milliseconds(1_999))
            #expect(script.openDials(0).map(\.number) == [1])
            script.advance(by: .seconds(28))
            #expect(script.openDials(0).map(\.number) == [1, 13, 14, 15])
            script.advance(by: .milliseconds(1))
            #expect(script.openDials(0).map(\.number) == [13, 14, 15, 16])
        }
    }

    @Test("The first dial that answers becomes the connection, and ends the others", arguments: 0..<3)
    func firstAnswer(position: Int) {
        play(nodes: 1, connected: false) { script in
            script.advance(by: .seconds(5))
            let dials = script.openDials(0)
            for dial in [dials[position]] + dials { script.handle(.connected(node: 0, dial, script.handshake(of: 0))) }
            #expect(script.isUp(0) && script.connection(0) == dials[position] && script.openDials(0).isEmpty)
        }
    }

    @Test(
        "A dial confirms the server as of its start, so a vote after a slow one waits for another", arguments: [2, 3])
    func confirmationDate(seconds: Int64) {
        play(nodes: 1, connected: false, checks: .scripted) { script in
            script[server: 0].followingReplicas = nil
            script.advance(by: .seconds(seconds))
            answerOldest(script)
            script.acquire()
            #expect(script.sent(0).contains(where: \.isAcquire) == (seconds == 2))
        }
    }

    @Test("A fresh dial that is refused leaves the oldest open")
    func refusal() {
        play(nodes: 1, connected: false) { script in
            script.advance(by: .seconds(2))
            script.disconnect(0, kind: .refused)
            answerOldest(script)
            #expect(script.connection(0)?.number == 1)
        }
    }

    @Test("A denial that comes late stays the reason of the outage, although the next dial is late too")
    func lateDenial() {
        play(nodes: 1, connected: false) { script in
            script.advance(by: .seconds(3))
            script.refuse(script.openDials(0)[0], of: 0, kind: .denied)
            script.advance(by: .milliseconds(1_500))
            #expect(script.engine.nodes.denying(at: script.now).contains(0))
        }
    }

    @Test("A silent connection outlives its unanswered dials for 30 s")
    func silence() {
        play(nodes: 1) { script in
            script.adminRequest(.trialWrite)
            script.advance(by: .milliseconds(29_999))
            #expect(script.isUp(0))
            script.advance(by: .milliseconds(1))
            #expect(!script.isUp(0))
        }
    }

    @Test("On PostgreSQL, a dial beside a dead connection takes no commands, so another follows it")
    func postgreSQL() {
        play(nodes: 1, stores: [.postgreSQL]) { script in
            script.advance(by: .seconds(1))
            script.adminRequest(.trialWrite)
            script.advance(by: .seconds(12))
            script.answerConfirmation(0)
            #expect(script.connection(0) == nil)
        }
    }

    @Test(
        "A slow server is dialled when it takes twice as long as last time, and 2 s after its last answer at the latest",
        arguments: [(900, 1_800), (5_000, 2_000)])
    func slowServer(delay: Int64, silence: Int64) {
        play(nodes: 1, checks: .scripted) { script in
            script.run(for: .seconds(1))
            script.adminRequest(.trialWrite)
            script.pause(for: .milliseconds(delay))
            script.run()
            script.adminRequest(.trialWrite)
            script.advance(by: .milliseconds(silence - 1))
            #expect(!script.isConfirming(0))
            script.advance(by: .milliseconds(1))
            #expect(script.isConfirming(0))
        }
    }

    @Test("Health needs a trial write that is answered while a grant would count", arguments: [900, 1_100, 3_100])
    func health(delay: Int64) {
        play(nodes: 1, checks: .scripted) { script in
            script[server: 0].followingReplicas = nil
            script.run(for: .seconds(2))
            let trial = script.adminRequest(.trialWrite)
            script.advance(by: .milliseconds(delay))
            script.serve(0)
            #expect(script.engine.health(at: script.now, trial: script.answers(trial)).hasQuorum == (delay == 900))
        }
    }

    @Test("A holder goes on dialling after a late handshake, although its connection answers")
    func afterLateHandshake() {
        play(nodes: 1, checks: .scripted) { script in
            script[server: 0].followingReplicas = nil
            script.acquire(ttl: .seconds(30))
            for tick in 1...70 {
                script.advance(by: .milliseconds(100))
                script.serve(0)
                if tick == 40 { answerOldest(script) }
            }
            #expect(script.openDials(0).count == 2)
        }
    }
}
