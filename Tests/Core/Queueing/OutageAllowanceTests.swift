import RedlockTestSupport
import Testing

@testable import RedlockCore

/// How requests wait for a reconnect and a quarantine, and when they stop doing so.
@Suite(.throttled(.computation))
struct OutageAllowanceTests {
    /// Plays a script to a client with a quarantine of 3 s, which its requests wait out.
    private func play(nodes: Int = 1, script: (Script) -> Void) {
        QuarantineTests.play(nodes: nodes, { $0.quarantineLength = .init(.seconds(3)) }) {
            $0.run(for: .seconds(1))
            script($0)
        }
    }

    /// Lets time pass while node 0 refuses every dial.
    private func stayDown(_ script: Script, for time: Nanoseconds) {
        let end = script.now + time
        while true {
            if script.connection(0) != nil { script.disconnect(0, kind: .refused) }
            guard script.now < end else { return }
            script.advance(to: min(script.nextDeadline, end))
        }
    }

    @Test("Requests without a wait are granted after a restart, whether they came before, during or after it")
    func restart() {
        play { script in
            let inFlight = script.acquire("a")
            stayDown(script, for: .milliseconds(500))
            let meanwhile = script.acquire("b")
            script[server: 0] = Script.Server(name: "next")
            script.run(for: .seconds(2))
            let inQuarantine = script.acquire("c")
            #expect(script.takeAnswers().isEmpty)
            script.run(for: .seconds(2))
            #expect([inFlight, meanwhile, inQuarantine].allSatisfy(script.wasGranted))
        }
    }

    @Test("A node that stalls, or has become a replica, is waited for too", arguments: [false, true])
    func stall(isDemoted: Bool) {
        play { script in
            let lock = script.acquire()
            if isDemoted {
                script.reply(0, together: [.identity(script.handshake(of: 0)), .failed(.replica, "READONLY")])
            }
            script.advance(by: .milliseconds(500))
            script.run(for: .seconds(1))
            #expect(script.wasGranted(lock))
        }
    }

    @Test(
        "A request waits for 5 s from its own start, and only in the first 10 s of an outage",
        arguments: [(0, 5), (4, 5), (8, 2)] as [(Int64, Int64)])
    func longOutage(start: Int64, wait: Int64) {
        play { script in
            stayDown(script, for: .seconds(start))
            let lock = script.acquire("a")
            stayDown(script, for: .seconds(wait) - Nanoseconds(1))
            #expect(script.refusal(of: lock) == nil)
            stayDown(script, for: Nanoseconds(1))
            #expect(script.refusal(of: lock)?.reason == .unavailable)
            stayDown(script, for: .seconds(10 - start - wait))
            #expect(script.refusal(of: script.acquire("b"))?.reason == .unavailable)
        }
    }

    @Test("A request that has waited 4 s for a restart also waits for the quarantine")
    func outageAndQuarantine() {
        play { script in
            let lock = script.acquire()
            stayDown(script, for: .seconds(4))
            script[server: 0] = Script.Server(name: "next")
            script.run(for: .seconds(4))
            #expect(script.wasGranted(lock))
        }
    }

    @Test("A new process does not wait for a server that refuses it")
    func neverReached() {
        QuarantineTests.play { script in
            let lock = script.acquire()
            script.disconnect(0, kind: .refused)
            #expect(script.refusal(of: lock)?.reason == .unavailable)
        }
    }

    @Test("A new process waits for a server that is still loading")
    func loading() {
        QuarantineTests.play { script in
            let lock = script.acquire()
            script.disconnect(0, kind: .notReady)
            script.run(for: .seconds(1))
            #expect(script.wasGranted(lock))
        }
    }

    @Test("A request does not wait for a node that denies this client")
    func denied() {
        play { script in
            script.disconnect(0, kind: .denied)
            #expect(script.refusal(of: script.acquire())?.reason == .unavailable)
        }
    }

    @Test("A request does not wait for a quarantine whose end would bring no quorum")
    func hopelessQuarantine() {
        play(nodes: 2) { script in
            stayDown(script, for: .seconds(10))
            script[server: 0].isReplica = true
            script.replace(1)
            #expect(script.refusal(of: script.acquire())?.reason == .unavailable)
        }
    }

    @Test("A quarantine that has ended gives a request no more time in an outage")
    func afterQuarantine() {
        play { script in
            script.replace(0)
            script.run(for: .seconds(4))
            let lock = script.acquire()
            stayDown(script, for: .seconds(5))
            #expect(script.refusal(of: lock)?.reason == .unavailable)
        }
    }

    @Test(
        "Time spent waiting for a quarantine does not count against a request's wait limit",
        arguments: [0, 1_000] as [Int64])
    func waitStandsStill(milliseconds: Int64) {
        play { script in
            let first = script.acquire()
            let second = script.acquire(wait: .milliseconds(milliseconds))
            script.replace(0)
            script.run(for: .milliseconds(2_999 + milliseconds))
            #expect(script.refusal(of: second) == nil)
            script.run(for: .milliseconds(1))
            #expect(script.wasGranted(first) && script.refusal(of: second)?.reason == .heldByAnother)
        }
    }

    @Test("A server in a restart loop delays a request by one reconnect and one quarantine at most")
    func limit() {
        play { script in
            let lock = script.acquire()
            for _ in 1...8 {
                script.replace(0)
                script.run(for: .seconds(1))
            }
            #expect(script.refusal(of: lock)?.reason == .unavailable)
        }
    }

    @Test("A request fails in bounded time if the server answers every attempt just too late")
    func slowServer() {
        play { script in
            let lock = script.acquire()
            for _ in 1...4 {
                script.advance(by: .milliseconds(3_050))
                if script.isConfirming(0) { script.answerPrimaryCheck(0) }
                for command in script.unanswered(0) { script.reply(0, script.execute(command, on: 0)) }
            }
            #expect(script.refusal(of: lock)?.reason == .unavailable)
        }
    }

    @Test("A request can be cancelled during a quarantine, and health reports a quorum meanwhile")
    func cancellation() {
        play { script in
            script.replace(0)
            let lock = script.acquire()
            #expect(script.engine.health(at: script.now).hasQuorum)
            script.cancel(lock)
            #expect(script.refusal(of: lock)?.reason == .cancelled)
        }
    }

    @Test("The quarantine of a minority lengthens no wait")
    func minority() {
        play(nodes: 3) { script in
            script.replace(0)
            script.acquire()
            script.run()
            #expect(script.refusal(of: script.acquire())?.reason == .heldByAnother)
        }
    }

    @Test("A queued job learns at once that another client has lengthened the quarantine of jobs")
    func longerQuarantine() {
        QuarantineTests.play { script in
            script[server: 0].marker = nil
            script.connected(0)
            let locks = (1...2).map { _ in script.acquire(isJob: true) }
            script[server: 0].marker = "node-0 1 lost-data 1700000001000"
            script.serve(0)
            #expect(script.session(of: locks[1]).request.deadline == script.now + .seconds(36))
        }
    }

    @Test("A pause of this process does not use up the wait for the nodes")
    func pause() {
        play { script in
            let lock = script.acquire()
            script.pause(for: .seconds(6))
            script.disconnect(0)
            script.run(for: .seconds(1))
            #expect(script.wasGranted(lock))
        }
    }
}
