import NodeModel
import Testing

@testable import RedlockCore

/// The arbiter has no subscription, does not answer, or reports the wrong owner. Also: which waiters must not ask it
/// first.
@Suite struct ArbiterFaultTests {
    /// Gives this answer to every pending command of these nodes. Releases are answered with 0: nothing to release.
    private func answer(_ script: Script, _ nodes: some Sequence<Int>, _ answer: (Int) -> Void) {
        for node in nodes {
            while let command = script.unanswered(node).first {
                if command.isRelease { script.reply(node, .missing) } else { answer(node) }
            }
        }
    }

    /// The waiter receives a release from the node, and gets the lock.
    private func take(_ script: Script, over node: Int) {
        script.tell(node, .released)
        script.advance(by: .milliseconds(10))
        script.reply(node, .granted)
        script.tell(node, .taken(.seconds(10)))
        script.reply((0..<5).filter { $0 != node }, .granted)
    }

    @Test("An arbiter that refuses every attempt does not keep a waiter from a free lock")
    func liar() {
        playWaiter(fallback: .seconds(1)) { script, lock in
            for _ in 0...Limits.arbiterRefusals {
                #expect(!script.isGranted(lock))
                script.tell(3, .released)
                while script.unanswered(3).isEmpty { script.advance(by: .milliseconds(1)) }
                script.refuse(3)
                answer(script, [0, 1, 2, 4]) { script.reply($0, .granted) }
            }
            #expect(script.isGranted(lock))
        }
    }

    // MARK: No subscription to the arbiter

    @Test("A node without a working subscription is not asked again and again")
    func unheardNode() {
        playWaiter(fallback: .seconds(1)) { script, _ in
            script.tell(3, .released)
            script.deafen(3)
            for _ in 0..<1_000 {
                script.advance(by: .milliseconds(1))
                answer(script, 0..<5) { script.refuse($0, for: 30_000) }
            }
            #expect(script.asked.allSatisfy { (3...5).contains($0) })
        }
    }

    @Test("A stale key on a node without a subscription does not block the lock")
    func staleKey() {
        playWaiter(fallback: .seconds(1)) { script, lock in
            script.tell(3, .released)
            script.deafen(3)
            for _ in 0..<200 {
                script.advance(by: .milliseconds(10))
                answer(script, [3]) { script.refuse($0, for: 60_000_000) }
                answer(script, [0, 1, 2, 4]) { script.reply($0, .granted) }
            }
            #expect(script.isGranted(lock))
        }
    }

    @Test("A process that releases through a node without a subscription does not ask it again and again")
    func unheardRelease() {
        playWaiter(fallback: .seconds(1), listening: 0..<4) { script, lock in
            take(script, over: 3)
            script.release(lock)
            script.reply(0..<5, .granted)
            let before = script.asked
            script.acquire(wait: .seconds(60))
            for _ in 0..<1_000 {
                answer(script, 0..<5) { script.refuse($0, for: 30_000) }
                script.advance(by: .milliseconds(1))
            }
            #expect(zip(script.asked, before).allSatisfy { $0 - $1 < 5 })
        }
    }

    @Test("A release before the subscription to its node is noticed by another attempt")
    func missedRelease() {
        playWaiter(listening: 0..<3) { script, _ in
            // By now node 4 has announced the release; nobody was subscribed there.
            let before = script.asked
            script.listening(4)
            script.advance(by: .milliseconds(10))
            #expect(script.asked == before.map { $0 + 1 })
        }
    }

    // MARK: The arbiter does not answer

    @Test(
        "If the arbiter fails, the waiter retries when the keys on the other nodes expire",
        arguments: ["an error", "silence"])
    func failedArbiter(why: String) {
        playWaiter { script, _ in
            script.tell(3, .released)
            script.advance(by: .milliseconds(10))
            if why == "silence" { script.advance(by: .milliseconds(100)) } else { script.reply(3, .error("OOM")) }
            for _ in 0..<2 { answer(script, [0, 1, 2, 4]) { script.refuse($0, for: 5_000) } }
            answer(script, why == "silence" ? [] : [3]) { _ in }
            let before = script.asked
            script.advance(by: .seconds(7))
            #expect(script.asked[0] == before[0] + 1)
        }
    }

    @Test("An arbiter that does not know the script gets its source")
    func unknownScript() {
        playWaiter { script, lock in
            script.tell(3, .released)
            script.advance(by: .milliseconds(10))
            script.reply(3, .error("NOSCRIPT No matching script"))
            #expect(script.asked == [2, 2, 2, 4, 2])
            script.reply(3, .granted)
            script.reply(0...1, .granted)
            #expect(script.isGranted(lock))
        }
    }

    @Test("The source of the script is not sent for a cancelled request")
    func scriptAfterCancel() {
        playWaiter { script, lock in
            script.tell(3, .released)
            script.advance(by: .milliseconds(10))
            script.cancel(lock)
            script.reply(3, .error("NOSCRIPT No matching script"))
            #expect(script.asked == [2, 2, 2, 3, 2])
            #expect(script.operations(3).last == .verb(.release()))
        }
    }

    @Test("A late grant is released together with the others")
    func lateGrant() {
        playWaiter { script, lock in
            script.tell(3, .released)
            script.advance(by: .milliseconds(110))
            script.reply(0...2, .granted)
            script.reply(3, .granted)
            script.release(lock)
            #expect((0..<5).allSatisfy { script.operations($0).last == .verb(.release()) })
        }
    }

    @Test("A request without time for a second step asks all nodes at once, and is answered in time")
    func shortOfTime() {
        playWaiter(wait: .seconds(10)) { script, lock in
            let deadline = Instant(nanoseconds: 11_000_000_000)
            script.advance(by: deadline - script.now - .milliseconds(90))
            script.tell(3, .released)
            script.advance(by: .milliseconds(20))
            #expect(script.asked == [3, 3, 3, 3, 3])
            script.advance(by: .milliseconds(180))
            #expect(script.refusal(of: lock) != nil, "a node timeout after the deadline")
        }
    }

    @Test("Refusals by the nodes that were asked last update the forecast")
    func lastRefusals() {
        playWaiter { script, _ in
            script.tell(3, .released)
            script.advance(by: .milliseconds(10))
            script.tell(4, .released)
            script.advance(by: .milliseconds(1))
            script.reply(3, .granted)
            script.refuse([0, 1, 2, 4], for: 30_000)
            answer(script, 0..<5) { script.reply($0, .granted) }
            let before = script.asked
            script.advance(by: .seconds(20))
            #expect(script.asked == before)
        }
    }

    // MARK: Waiters that do not ask the arbiter first

    @Test("A request that takes over within this process asks all nodes at once")
    func handover() {
        playWaiter { script, lock in
            let next = script.acquire(wait: .seconds(100_000))
            take(script, over: 3)
            var before = script.asked
            script.release(lock)
            #expect(script.asked == before.map { $0 + 1 })
            script.reply(0..<5, .granted)
            for node in [3, 4, 0, 1, 2] { script.reply(node, .granted) }
            script.acquire(wait: .seconds(100_000))
            before = script.asked
            script.release(next)
            #expect(script.asked == before.map { $0 + 1 }, "also where its own grant is what it heard last")
        }
    }

    @Test(
        "A new request asks all nodes at once unless other processes wait",
        arguments: [(subscribers: 1, first: 5), (2, 1)])
    func newRequest(subscribers: Int, first: Int) {
        playWaiter { script, lock in
            take(script, over: 4)
            script.release(lock)
            script.tell(4, .released)
            script.reply(0...3, .granted)
            script.reply(4, .released(subscribers: subscribers))
            script.advance(by: .milliseconds(900))
            script.acquire(wait: .seconds(60))
            #expect((0..<5).count { !script.unanswered($0).isEmpty } == first)
        }
    }

    // MARK: Which node announces

    @Test("If a node may not announce a release, another node does")
    func deniedAnnouncement() {
        play(nodes: 3) { script in
            let lock = script.hold()
            script.release(lock)
            script.reply(0...1, .granted)
            script.reply(2, .released(subscribers: nil))
            script.reply(1, .error("NOPERM this user has no permissions to run the 'publish' command"))
            #expect(script.operations(0).last == .announce)
        }
    }

    /// One failure must not exclude the node for good.
    @Test("A node that failed to announce one release may announce the next")
    func failedAnnouncement() {
        play(nodes: 3) { script in
            var lock = script.hold()
            script.release(lock)
            script.reply(0...1, .granted)
            script.reply(2, .missing)
            #expect(script.operations(1).last == .announce)
            script.reply(1, .error("LOADING Redis is loading the dataset in memory"))
            script.disconnect(2)
            lock = script.acquire()
            script.reply(0...1, .granted)
            script.release(lock)
            #expect(script.sent(1).last?.notice == .everywhere)
        }
    }

    @Test("A node that may not count subscribers may still announce")
    func countDenied() {
        play(nodes: 3) { script in
            var held = script.hold()
            for _ in 0..<3 {
                let next = script.acquire(wait: .seconds(60))
                script.release(held)
                for node in 0..<3 {
                    let isCounting = script.unanswered(node).first?.notice == .count
                    script.reply(node, .released(subscribers: isCounting ? nil : 0))
                }
                script.reply(0..<3, .granted)
                held = next
            }
            script.release(held)
            #expect((0..<3).map { script.sent($0).last?.notice } == [.nothing, .nothing, .everywhere])
        }
    }

    @Test("The release of an expired lease is not announced")
    func expiredRelease() {
        play(nodes: 5) { script in
            let lock = script.hold(ttl: .seconds(1))
            script.advance(by: .seconds(2))
            script.release(lock)
            #expect((0..<5).allSatisfy { script.sent($0).last?.notice == .node })
            script.reply(0...4, .missing)
            #expect(!(0..<5).contains { script.operations($0).contains(.announce) })
        }
    }

    @Test("Shutdown waits for the last announcement")
    func shutdown() {
        play(nodes: 3) {
            $0.nodeTimeout = .milliseconds(100)
        } script: { script in
            let lock = script.hold()
            script.release(lock)
            script.shutdown()
            script.reply(0...1, .granted)
            script.advance(by: .milliseconds(100))
            #expect(script.operations(1).last == .announce)
            #expect(!script.isClosed)
            script.reply(1, .missing)
            #expect(script.isClosed)
        }
    }
}
