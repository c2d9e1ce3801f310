import RedlockTestSupport
import Testing

@testable import RedlockCore

/// Which nodes can defeat an attempt whose majority depends on a recovering node.
@Suite(.throttled(.computation))
struct VetoTests {
    /// Why node 2 gives no vote.
    enum Absence: CaseIterable {
        case unreachable, redialled, failing, silent, quarantined
    }

    /// Node 0 has lost its data 3 s ago, and node 1 has lost nothing. Node 2 is on its first dial.
    private func play(script: (Script) -> Void) {
        QuarantineTests.play(nodes: 3) { stage in
            stage[server: 0].marker = "node-0 1 first-use 1699999998000"
            for node in 0...1 { stage.connected(node) }
            script(stage)
        }
    }

    /// Begins an attempt, which nodes 0 and 1 grant.
    private func attempt(_ script: Script, workload: Workload = .request) -> SessionID {
        let lock = script.acquire(attempts: 1, workload: workload)
        for node in 0...1 { script.serve(node) }
        return lock
    }

    @Test(
        "During recovery, a request waits for a responsive or connecting node, whose refusal is a veto",
        arguments: [false, true], [false, true])
    func veto(isFirstDial: Bool, refuses: Bool) {
        play { script in
            if !isFirstDial { script.connected(2) }
            let lock = attempt(script)
            script.advance(by: .milliseconds(isFirstDial ? 1_900 : 490))
            #expect(script.takeAnswers() == [])
            if isFirstDial { script.connected(2) }
            if refuses { script.refuseAll() } else { script.serve(2) }
            #expect(refuses ? script.refusal(of: lock)?.reason == .heldByAnother : script.wasGranted(lock))
        }
    }

    @Test(
        "During recovery, a node that does not vote blocks a job, but not a request", arguments: Absence.allCases,
        [Workload.request, .job])
    func noVeto(absence: Absence, workload: Workload) {
        play { script in
            if absence == .quarantined { script[server: 2].marker = nil }
            script.connected(2)
            if absence == .unreachable || absence == .redialled { script.disconnect(2) }
            if absence == .redialled { script.advance(by: ReconnectBackoff.firstDelay) }
            let lock = attempt(script, workload: workload)
            if absence == .failing { script.refuseAll { _ in .failed(.other, "OOM") } }
            if absence == .silent { script.advance(by: script.policy.nodeTimeout) }
            #expect(script.wasGranted(lock) == (workload == .request))
        }
    }

    @Test("A node whose first connection fails has no veto, so the lock is granted")
    func failedFirstDial() {
        play { script in
            let lock = attempt(script)
            script.disconnect(2, kind: .refused)
            #expect(script.wasGranted(lock) && script.engine.health(at: script.now).hasQuorum)
        }
    }

    @Test("A fenced attempt that waits for a veto does not raise its token")
    func fenced() {
        play { script in
            script.acquire(wallClock: 1_000)
            for node in 0...1 { script.serve(node) }
            #expect(script.sent(0).compactMap(\.verb).count == 1)
        }
    }

    @Test("An adoption only renews keys, so it waits for no veto")
    func adoption() {
        play { script in
            let lock = script.adopt(OwnerID(number: 1))
            for node in 0...1 {
                while let command = script.unanswered(node).first {
                    script.reply(node, command.isExtension ? .granted : script.execute(command, on: node))
                }
            }
            #expect(script.wasGranted(lock))
        }
    }

    @Test("If one disconnect refuses later requests and lets the first win, the refused ones do not ask again")
    func refusalsAndGrant() {
        play { script in
            script.run()
            let mode = Mode.permit(0, of: 2)
            let locks = [
                script.acquire(mode: mode), script.acquire(attempts: 1, mode: mode), script.acquire(mode: mode),
            ]
            // The votes on the first are split, so its next attempt follows that of the second.
            for node in 0...2 { script.reply(node, .refused(milliseconds: 900, owner: OwnerID(number: UInt64(node)))) }
            script.reply(0, .granted)
            script.reply(1, .failed(.other, "OOM"))
            for node in 0...1 { for answer in [Answer.missing, .granted] { script.reply(node, answer) } }
            script.disconnect(2)
            #expect(script.wasGranted(locks[0]) && locks[1...].allSatisfy { script.refusal(of: $0) != nil })
        }
    }

    @Test(
        "The refusal of a job names the recovering node only if the recovery is what has defeated it",
        arguments: [[2], [1, 2], []])
    func explanation(down: [Int]) {
        play { script in
            script.run()
            for node in down { script.disconnect(node) }
            let lock = script.acquire(attempts: 1, workload: .job)
            if down.isEmpty { script.refuse(1) }
            #expect(script.refusal(of: lock)?.votes[0].isQuarantined == (down == [2]))
        }
    }

    @Test("A majority that does not depend on a recovering node wins at once", arguments: [Workload.request, .job])
    func independentMajority(workload: Workload) {
        play { script in
            script.connected(2)
            let lock = script.acquire(workload: workload)
            for node in 1...2 { script.serve(node) }
            #expect(script.wasGranted(lock))
        }
    }

    @Test(
        "A job is granted by all nodes, or by a majority when the recovery for its TTL ends",
        arguments: [30, 48] as [Int64])
    func job(ttl: Int64) {
        play { script in
            let first = attempt(script, workload: .job)
            script.run()
            #expect(script.wasGranted(first))
            script[server: 2].isReplica = true
            script.disconnect(2)
            let second = script.acquire("second", ttl: .seconds(ttl), autoRenew: true, workload: .job)
            script.run(for: .seconds(ttl) + .milliseconds(2_999))
            #expect(!script.wasGranted(second))
            script.run(for: .milliseconds(1))
            #expect(script.wasGranted(second))
        }
    }

    // MARK: A short node timeout

    /// As above, with a node timeout of 50 ms. Node 0 is on its first dial instead, so its recovery is not known yet.
    private func playImpatiently(script: (Script) -> Void) {
        QuarantineTests.play(nodes: 3, { $0.nodeTimeout = .milliseconds(50) }) { stage in
            stage[server: 0].marker = "node-0 1 first-use 1699999997000"
            for node in 1...2 { stage.connected(node) }
            stage.serve(1)
            script(stage)
        }
    }

    /// Lets time pass in which only nodes 0 and 1 answer.
    private func runWithoutLastNode(_ script: Script, milliseconds: Int) {
        for _ in 1...milliseconds {
            script.advance(by: .milliseconds(1))
            for node in 0...1 { script.serve(node) }
        }
    }

    @Test("During recovery, a node has 500 ms to answer, whatever the node timeout")
    func shortTimeout() {
        playImpatiently { script in
            script.connected(0)
            let lock = attempt(script)
            runWithoutLastNode(script, milliseconds: 499)
            #expect(script.takeAnswers() == [])
            runWithoutLastNode(script, milliseconds: 1)
            #expect(script.wasGranted(lock))
        }
    }

    @Test("A node that stalled before the recovery was known keeps its veto for 500 ms", arguments: [false, true])
    func stalledBeforeRecovery(wasAsked: Bool) {
        playImpatiently { script in
            let early = wasAsked ? script.acquire() : nil
            script.serve(1)
            script.advance(by: .milliseconds(60))
            script.connected(0)
            let lock = early ?? script.acquire()
            runWithoutLastNode(script, milliseconds: 439)
            #expect(script.takeAnswers() == [])
            runWithoutLastNode(script, milliseconds: 1)
            #expect(script.wasGranted(lock))
        }
    }
}
