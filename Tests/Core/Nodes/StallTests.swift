import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// When a node is stalled, what it is sent meanwhile, and for how long requests wait for it.
@Suite(.throttled(.computation))
struct StallTests {
    private let read = AdminRequest.read([[1]])
    private let release = AdminRequest.release(key: [1], ownerID: OwnerID(number: 1))

    @Test(
        "A late vote stalls a node. A late release does so only if the node is silent", arguments: [false, true],
        [false, true])
    func cause(isRelease: Bool, isSilent: Bool) {
        play(nodes: 1) { script in
            script.adminRequest(release)
            script.adminRequest(isRelease ? release : read)
            script.advance(by: .milliseconds(1))
            if !isSilent { script.reply(0, .missing) }
            script.advance(by: script.policy.nodeTimeout)
            #expect(script.isResponsive(0) == (isRelease && !isSilent))
        }
    }

    @Test("A command that waits behind a stall is sent only when all late commands are answered")
    func queue() {
        play(nodes: 1) { script in
            for _ in 1...2 { script.adminRequest(read) }
            script.advance(by: script.policy.nodeTimeout)
            script.adminRequest(read)
            script.reply(0, .missing)
            #expect(script.sent(0).count == 2)
            script.reply(0, .missing)
            #expect(script.sent(0).count == 3)
        }
    }

    @Test("A command that waits behind a stall is late, also on a later connection")
    func lateInQueue() {
        play(nodes: 1) { script in
            for count in [2, 1] {
                script.adminRequest(read)
                script.advance(by: script.policy.nodeTimeout)
                let requests = (1...count).map { _ in script.adminRequest(read) }
                script.advance(by: script.policy.lateReplyTimeout)
                #expect(requests.allSatisfy { script.answers($0)?[0].failure == .timedOut })
                script.disconnect(0)
                script.run(for: .seconds(1))
            }
            #expect(script.reportCount("stalled") == 2)
        }
    }

    @Test("A node that answers late is not reported as answering again")
    func stillSlow() {
        play(nodes: 1) { script in
            script.adminRequest(read)
            script.advance(by: .seconds(6))
            script.serve(0)
            #expect(script.reportCount("answersAgain") == 0)
        }
    }

    @Test("After a stall, a probe goes out before the commands that have waited")
    func probeAfterStall() {
        play(nodes: 1, checks: .scripted) { script in
            script.adminRequest(read)
            script.advance(by: .seconds(1))
            script.adminRequest(read)
            script.serve(0)
            #expect(script.operations(0).suffix(2) == [.ask(.identity), .ask(.key)])
        }
    }

    @Test("A stalled node gets no repair")
    func repair() {
        play { script in
            script.acquire()
            script.reply(0...1, .granted)
            script.advance(by: .seconds(2))
            #expect(script.asked[2] == 1)
        }
    }

    @Test(
        "A connection to MySQL is replaced only after a silence of the whole late-reply timeout",
        arguments: [false, true])
    func replacement(isMySQL: Bool) {
        play(nodes: 1, stores: [isMySQL ? .mariaDB : .postgreSQL], { $0.nodeTimeout = .milliseconds(100) }) { script in
            script.advance(by: .milliseconds(1))
            script.adminRequest(read)
            script.advance(by: .milliseconds(1_700))
            let silent = script.connection(0)
            script.answerPrimaryCheck(0)
            #expect((script.connection(0) == silent) == isMySQL)
        }
    }

    // MARK: Requests

    @Test(
        "Requests wait for a stalled node from its first late command, even if its connection then ends",
        arguments: [false, true])
    func wait(disconnects: Bool) {
        play(nodes: 1) { script in
            let end = script.now + script.policy.outageWindow
            for _ in 1...3 {
                script.adminRequest(read)
                script.advance(by: .milliseconds(400))
            }
            if disconnects { script.disconnect(0) }
            script.advance(to: end - .seconds(1))
            #expect(script.session(of: script.acquire()).request.deadline == end)
        }
    }

    @Test("A request survives a first dial that times out")
    func firstDial() {
        play(nodes: 1, connected: false) { script in
            let lock = script.acquire()
            script.advance(by: .seconds(3))
            script.run(for: .seconds(1))
            #expect(script.isGranted(lock))
        }
    }

    @Test("The time that an attempt runs past its deadline counts towards the wait of its request")
    func overrun() {
        play(nodes: 1) { script in
            let lock = script.acquire()
            script.advance(by: .seconds(5))
            #expect(script.refusal(of: lock)?.reason == .unavailable)
        }
    }

    // MARK: Reclaims

    /// The node has just lost the keys of two leases, and has been sent their reclaims.
    private func playReclaim(_ change: (inout Settings) -> Void = { _ in }, script: (Script) -> Void) {
        play(nodes: 1, change) { stage in
            for name in ["a", "b"] { stage.acquire(name) }
            stage.run()
            stage.expireKeys(on: 0)
            stage[server: 0].marker = nil
            stage.advance(by: stage.policy.probeInterval)
            script(stage)
        }
    }

    @Test("A stalled node that has lost data gets reclaims, and nothing else")
    func reclaim() {
        playReclaim { script in
            script.advance(by: script.policy.nodeTimeout)
            script.adminRequest(read)
            script.reply(0, .refused())
            script.advance(by: .milliseconds(500))
            #expect(script.unanswered(0).map(\.isRepair) == [true, true])
        }
    }

    @Test("Reclaims do not wait for the in-flight limit to grow, up to its greatest size", arguments: [80, 2_048])
    func reclaimsBeyondLimit(greatest: Int) {
        play(nodes: 1, { $0.inFlightLimit = 64...greatest }) { script in
            for name in 0..<100 {
                script.acquire("\(name)")
                script.serve(0)
            }
            script[server: 0].marker = nil
            script.advance(by: script.policy.probeInterval)
            #expect(script.unanswered(0).count == min(greatest, 100))
        }
    }

    @Test("An attempt that fails after the wait for the nodes is over is the last one")
    func lastAttempt() {
        play(nodes: 1) { script in
            script.adminRequest(read)
            script.advance(by: script.policy.nodeTimeout)
            let lock = script.acquire()
            script.advance(by: .milliseconds(3_500))
            script.reply(0, .missing)
            script.advance(by: .seconds(2))
            let attempts = script.machine(of: lock).attempt.number
            script.reply(0, .error("OOM"))
            #expect(script.refusal(of: lock)?.attempts == Int(attempts))
        }
    }
}
