import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// Details of the engine's directives to its driver, and of its reports to observers.
@Suite(.throttled(.computation))
struct DirectiveTests {
    /// The names of the cases of the reports since the connections were made.
    private func reports(_ script: Script) -> [String] {
        script.reports.map { String("\($0)".prefix { $0 != "(" }) }.filter { $0 != "connected" }
    }

    // MARK: Reports

    @Test("Each step of a lock is reported to observers, if they ask for that")
    func steps() {
        #expect(!Engine(Policy(nodes: 1)).reportsSteps)
        play(nodes: 1) { script in
            let lock = script.acquire(wallClock: 1)
            for answer in [Answer.tooLow(5), .granted] { script.reply(0, answer) }
            for answer in [Answer.granted, .error("ERR busy")] {
                script.extend(lock)
                script.reply(0, answer)
            }
            let expected = "attempt vote raised vote granted vote extended vote notExtended"
            #expect(reports(script).joined(separator: " ") == expected)
        }
        play(nodes: 1) { script in
            script.adopt(OwnerID(number: 1))
            #expect(reports(script) == ["attempt"])
        }
    }

    @Test("Each node's vote is reported once, also if the node was not connected yet, or could not be asked")
    func votes() {
        play(connected: false) { script in
            script.disconnect(2)
            let lock = script.acquire()
            for node in 0...1 { script.connected(node) }
            script.reply(0...1, .granted)
            #expect(script.reportCount("vote") == 3)
            script.extend(lock)
            #expect(script.reportCount("vote") == 4)
        }
    }

    @Test("Without the steps, a refusal is reported only if no holder explains it", arguments: [false, true])
    func refusals(isHeld: Bool) {
        let script = Script(Policy(nodes: 1), reports: false, seed: 1, at: #_sourceLocation)
        script.start()
        script.connected(0)
        script.acquire(attempts: 1)
        script.reply(0, isHeld ? .refused() : .error("OOM"))
        #expect(reports(script) == (isHeld ? [] : ["refused"]))
    }

    @Test("The engine counts commands, leases and resources")
    func counts() {
        play { script in
            #expect(!script.engine.sessions.isHolding)
            _ = script.hold()
            #expect(script.engine.health(at: script.now).commands == 3)
            #expect(script.engine.sessions.isHolding && script.engine.sessions.localQueues.counts.all == 1)
        }
    }

    // MARK: Pauses

    @Test("A short process pause is not blamed for an outage")
    func unexplained() {
        play(nodes: 1) { script in
            let lock = script.acquire(attempts: 1)
            script.pause(for: .milliseconds(850))
            script.timer()
            script.advance(by: .milliseconds(2_150))
            #expect(script.refusal(of: lock).map { $0.pause == nil } == true)
        }
    }

    @Test(
        "The refused extension of a lost lease names a process pause only if the pause caused the loss",
        arguments: [false, true])
    func extensionAfterLoss(isShutDown: Bool) {
        play(nodes: 1, { $0.lossMargin = .seconds(3) }) { script in
            let lock = script.hold()
            script.pause(for: .milliseconds(8_500))
            if isShutDown { script.shutdown() } else { script.timer() }
            script.extend(lock)
            guard case .notExtended(_, let refusal, _) = script.told.last else { return script.complain("no refusal") }
            #expect((refusal.pause == nil) == isShutDown)
        }
    }

    // MARK: Commands

    @Test("A release is sent without a clock reading or server probe before it")
    func releaseAlone() {
        play(nodes: 1, checks: .scripted) { script in
            let lock = script.acquire()
            script.serve(0)
            script.pause(for: .seconds(2))
            script.release(lock)
            #expect(script.unanswered(0).map(\.isRelease) == [true])
        }
    }

    @Test("Only the release of a key that another process may have set is marked as foreign")
    func foreignReleases() {
        play(nodes: 1) { script in
            script.release(script.hold())
            script.serve(0)
            let adopted = script.adopt(OwnerID(number: 1))
            script.reply(0, .granted)
            let adopter = script.engine.ownerID(of: adopted)
            script.release(adopted)
            script.adminRequest(.release(key: [1], ownerID: OwnerID(number: 2)))
            #expect(script.sent(0).filter(\.isForeign).map(\.ownerID) == [adopter, OwnerID(number: 2)])
        }
    }

    @Test("A fencing token raise is needed only for the latest round of the current attempt")
    func wantedRaise() {
        play(nodes: 1) { script in
            let lock = script.acquire(wallClock: 1)
            script.reply(0, .tooLow(5))
            let wanted = [(1, 1), (1, 0), (0, 1)].map {
                script.engine.sessions.table.wants(.raise(lock, attempt: $0, round: $1))
            }
            #expect(wanted == [true, false, false])
        }
    }

    @Test("Unsent bytes are dropped with a silent connection, and kept at a shutdown", arguments: [false, true])
    func unsentBytes(isShutDown: Bool) {
        play(nodes: 1) { script in
            if !isShutDown { script.acquire() }
            script.pause(for: script.policy.silenceTimeout)
            let directives = script.handle(isShutDown ? .shutdown : .timer())
            #expect(
                directives.compactMap { if case .disconnect(_, _, let drops) = $0 { drops } else { nil } } == [
                    !isShutDown
                ])
        }
    }
}
