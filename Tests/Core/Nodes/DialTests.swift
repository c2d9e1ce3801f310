import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("Dials that hang", .throttled(.computation))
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
        play(nodes: 1, connected: false, checks: .scripted) { script in
            script.advance(by: .seconds(5))
            let dials = script.openDials(0)
            for dial in [dials[position]] + dials {
                script.handle(.connected(node: 0, dial, script.handshake(of: 0)))
                #expect(script.isUp(0) && script.connection(0) == dials[position] && script.openDials(0).isEmpty)
            }
        }
    }

    @Test(
        "A dial confirms the server as of its start, so a vote after a slow one waits for another", arguments: [2, 3])
    func confirmationDate(seconds: Int64) {
        play(nodes: 1, connected: false, checks: .scripted) { script in
            script[server: 0].replicas = .lagging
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

    @Test("A dial stays open for a connect timeout of more than 30 s")
    func longTimeout() {
        play(nodes: 1, connected: false, { $0.connectTimeout = .seconds(60) }) { script in
            script.advance(by: .seconds(59))
            #expect(script.openDials(0).map(\.number) == [1])
        }
    }

    @Test("A holder does not dial etcd beside a healthy connection, even if its answers are still unread")
    func etcd() {
        play(nodes: 1, stores: [.etcd], Settings.coverLongTTLs) { script in
            let lock = script.hold(ttl: .seconds(600))
            script.advance(by: .seconds(60))
            script.extend(lock)
            let receivedUntil = script.now
            script.pause(for: .seconds(10))
            script.handle(.timer(receivedUntil: receivedUntil))
            #expect(script.primaryChecks == 0 && script.openDials(0).isEmpty)
        }
    }

    @Test(
        "A dial replaces the connection if it shows another name or marker, but not if it shows no identity",
        arguments: [
            (ServerInfo("a"), ServerInfo(name: "copy", incarnation: "a"), true),
            (ServerInfo("a"), ServerInfo(name: "a", incarnation: "a", clock: .zero), true),
            (ServerInfo("a"), ServerInfo(), false),
        ])
    func otherServer(first: ServerInfo, second: ServerInfo, isReplaced: Bool) {
        play(nodes: 1, connected: false, checks: .scripted) { script in
            script.connected(0, .server(first))
            script.run(for: .seconds(20))
            let connection = script.connection(0)
            script.acquire()
            script.answerPrimaryCheck(0, .server(second))
            #expect((script.connection(0) != connection) == isReplaced)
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
            script[server: 0].replicas = .lagging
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
            script[server: 0].replicas = .lagging
            script.acquire(ttl: .seconds(30))
            for tick in 1...70 {
                script.advance(by: .milliseconds(100))
                script.serve(0)
                if tick == 40 { answerOldest(script) }
            }
            #expect(script.openDials(0).count == 2)
        }
    }

    @Test("A late denial is forgotten once a dial has been silent for 30 s")
    func silenceAfterLateDenial() {
        play(nodes: 1, connected: false) { script in
            script.advance(by: .seconds(3))
            script.refuse(script.openDials(0)[0], of: 0, kind: .denied)
            script.advance(by: .seconds(32))
            #expect(script.engine.nodes.denying(at: script.now).isEmpty)
        }
    }

    @Test("The refusal of an old dial begins no other while the latest is not late")
    func refusalOfOldest() {
        play(nodes: 1, connected: false) { script in
            script.advance(by: .milliseconds(2_500))
            script.refuse(script.openDials(0)[0], of: 0, kind: .refused)
            script.advance(by: .seconds(1))
            #expect(script.openDials(0).map(\.number) == [2])
        }
    }

    @Test("Primary checks of a slow server are 500 ms apart, even with a shorter connect timeout")
    func pauseAfterLateDial() {
        play(nodes: 1, checks: .scripted) {
            $0.connectTimeout = .milliseconds(100)
        } script: { script in
            script[server: 0].replicas = .lagging
            script.acquire(ttl: .seconds(30))
            script.run(for: .seconds(1))
            func serve(ticks: Int) {
                for _ in 0..<ticks {
                    script.advance(by: .milliseconds(100))
                    script.serve(0)
                }
            }
            for _ in 1...30 where !script.isConfirming(0) { serve(ticks: 1) }
            serve(ticks: 2)
            answerOldest(script)
            for _ in 1...30 where !script.isConfirming(0) { serve(ticks: 1) }
            serve(ticks: 3)
            #expect(script.openDials(0).count == 1)
        }
    }

    @Test("A request that waits for a primary check ends although a slow server's dials hang")
    func queuedBehindLateDial() {
        play(nodes: 1, connected: false, checks: .scripted) { script in
            script[server: 0].replicas = .lagging
            script.advance(by: .seconds(3))
            answerOldest(script)
            let lock = script.acquire(ttl: .seconds(30))
            for _ in 1...100 {
                script.serve(0)
                script.advance(by: .milliseconds(100))
            }
            #expect(script.refusal(of: lock)?.reason == .unavailable)
        }
    }

    @Test("A waiter listens again when a dial has replaced the connection")
    func listenerAfterReplacement() {
        playWaiter { script, _ in
            let old = script.connection(0)
            script.adminRequest(.trialWrite)
            script.advance(by: .seconds(8))
            script.answerPrimaryCheck(0)
            #expect(script.connection(0) != old && script.isBeingListenedTo(0))
        }
    }

    @Test("A refused dial for subscriptions is repeated only after a pause")
    func refusedListener() {
        playWaiter(listening: 0..<4) { script, _ in
            script.dropSubscriber(4)
            script.advance(by: .milliseconds(1))
            #expect(!script.isBeingListenedTo(4))
            script.advance(by: ReconnectBackoff.firstDelay)
            #expect(script.isBeingListenedTo(4))
        }
    }

    @Test("Health counts a late minority, for which the trial write has not waited")
    func healthWithLateMinority() {
        play { script in
            let trial = script.adminRequest(.trialWrite)
            for node in 0..<2 { script.serve(node) }
            script.advance(by: .milliseconds(600))
            #expect(script.answers(trial) != nil)
            #expect(script.engine.health(at: script.now, trial: script.answers(trial)).voting.count == 3)
        }
    }
}
