import NodeModel
import Testing

@testable import RedlockCore

/// One node announces a release, and waiters that receive it ask that node first.
@Suite struct ArbiterTests {
    /// The waiter receives a release from the node, and its pause passes.
    private func wake(_ script: Script, over node: Int) {
        script.tell(node, .released)
        script.advance(by: .milliseconds(10))
    }

    // MARK: Announcing

    @Test("Exactly one node announces a release")
    func oneAnnouncer() {
        play(nodes: 5) { script in
            let lock = script.hold()
            script.release(lock)
            #expect(
                (0..<5).map { script.sent($0).last?.notice } == [.nothing, .nothing, .nothing, .nothing, .everywhere])
        }
    }

    @Test("The announcing node has the key and is connected")
    func announcerChoice() {
        play(nodes: 5) { script in
            let lock = script.acquire()
            script.reply(0...2, .granted)
            script.reply(3...4, .refused())
            script.disconnect(2)
            script.release(lock)
            #expect([0, 1, 3, 4].map { script.sent($0).last?.notice } == [.nothing, .everywhere, .nothing, .nothing])
        }
    }

    @Test("After a failed attempt, each node announces only its own key")
    func failedAttempt() {
        play(nodes: 3) { script in
            script.acquire()
            script.reply(0, .granted)
            script.reply(1...2, .refused())
            #expect((0..<3).map { script.sent($0).last?.notice } == [.node, .node, .node])
        }
    }

    /// In each of these cases, no waiter received the announcement.
    @Test(
        "If no waiter received the announcement, another node announces the release",
        arguments: ["silence", "the end of the connection", "no right to publish", "the key was gone"])
    func secondAnnouncement(why: String) {
        play(nodes: 3) {
            $0.nodeTimeout = .milliseconds(100)
        } script: { script in
            let lock = script.hold()
            script.release(lock)
            script.reply(0...1, .granted)
            switch why {
            case "silence": script.advance(by: .milliseconds(100))
            case "the end of the connection": script.disconnect(2)
            case "no right to publish": script.reply(2, .released(subscribers: nil))
            default: script.reply(2, .missing)
            }
            #expect(script.operations(1).last == .announce)
            #expect(script.operations(0).last == .verb(.release()))
            // If that node does not answer either, the next one announces.
            if why == "silence" {
                script.advance(by: .milliseconds(100))
                #expect(script.operations(0).last == .announce)
            }
        }
    }

    @Test("An announcement that reached a subscriber is not repeated")
    func noRepetition() {
        play(nodes: 3) { script in
            let lock = script.hold()
            script.release(lock)
            script.reply(2, .granted)
            script.advance(by: .seconds(1))
            #expect(!script.operations(0).contains(.announce) && !script.operations(1).contains(.announce))
        }
    }

    // MARK: Asking

    @Test("After an announcement, a waiter asks the announcing node first and then the others")
    func arbiterFirst() {
        playWaiter { script, lock in
            wake(script, over: 3)
            #expect(script.asked == [2, 2, 2, 3, 2])
            script.reply(3, .granted)
            #expect(script.asked == [3, 3, 3, 3, 3])
            #expect((0..<5).map { script.sent($0).last?.notice } == [.nothing, .nothing, .nothing, .node, .nothing])
            script.reply(0...1, .granted)
            #expect(script.isGranted(lock))
        }
    }

    @Test("Validity counts from before the first node was asked")
    func validityStart() {
        playWaiter { script, lock in
            script.tell(3, .released)
            while script.asked[3] < 3 { script.advance(by: .microseconds(10)) }
            let asked = script.now
            script.advance(by: .milliseconds(50))
            script.reply(3, .granted)
            script.advance(by: .milliseconds(50))
            script.reply(0...1, .granted)
            guard case .granted(lock, let grant) = script.news().last else {
                Issue.record("not granted")
                return
            }
            let validity = grant.validUntil - asked
            #expect(validity <= .seconds(10) - .milliseconds(102))
            #expect(validity > .seconds(10) - .milliseconds(103))
        }
    }

    @Test("If the arbiter refuses, the attempt ends and no other node is asked")
    func arbiterRefusal() {
        playWaiter { script, _ in
            let before = script.sent(3).count
            wake(script, over: 3)
            script.refuse(3, for: 30_000)
            script.advance(by: .seconds(29))
            #expect(script.sent(3).count == before + 1, "and nothing to release")
            #expect(script.asked == [2, 2, 2, 3, 2])
            script.advance(by: .seconds(2))
            #expect(script.asked[3] == 4, "its key can have expired")
        }
    }

    @Test(
        "If the arbiter does not answer, the other nodes are asked anyway",
        arguments: ["silence", "the end of the connection", "an error"])
    func silentArbiter(why: String) {
        playWaiter { script, lock in
            wake(script, over: 3)
            switch why {
            case "silence": script.advance(by: .milliseconds(100))
            case "an error": script.reply(3, .error("OOM"))
            default: script.disconnect(3)
            }
            #expect(script.asked == [3, 3, 3, 3, 3])
            script.reply(0...2, .granted)
            #expect(script.isGranted(lock))
        }
    }

    @Test("After the fallback delay, a waiter asks all nodes, whatever the arbiter said")
    func fallback() {
        playWaiter(fallback: .seconds(1)) { script, _ in
            wake(script, over: 3)
            // A client died between the first node and the others, and left its key there.
            script.refuse(3, for: 60_000)
            script.advance(by: .milliseconds(1_500))
            #expect(script.asked == [3, 3, 3, 4, 3])
        }
    }

    @Test("The last attempt asks all nodes at once")
    func lastAttempt() throws {
        try playWaiter(attempts: 3) { script, lock in
            wake(script, over: 3)
            #expect(script.asked == [3, 3, 3, 3, 3])
            script.refuse(0...4)
            let votes = [Vote](repeating: .heldByAnother, count: 5)
            let refusal = try #require(script.refusal(of: lock))
            #expect(refusal.reason == .heldByAnother && refusal.votes[0...2] == votes[0...2])
        }
    }

    @Test("A new request for a resource with known contention asks the arbiter first")
    func newcomer() {
        playWaiter { script, lock in
            wake(script, over: 3)
            script.refuse(3)
            script.cancel(lock)
            script.acquire(wait: .seconds(60))
            #expect(script.asked == [2, 2, 2, 4, 2])
        }
    }

    @Test("The node that announces a release of this process is its arbiter, before any message arrives")
    func ownArbiter() {
        playWaiter { script, lock in
            wake(script, over: 2)
            script.reply([2, 0, 1, 3, 4], .granted)
            script.release(lock)
            script.reply(4, .released(subscribers: 2))
            let before = script.asked
            script.acquire(wait: .seconds(60))
            #expect(zip(script.asked, before).map(-) == [0, 0, 0, 0, 1])
        }
    }

    @Test("A cancelled request is released only on the node that it asked")
    func cancellation() throws {
        try playWaiter { script, lock in
            wake(script, over: 3)
            let releases = (0..<5).map { script.operations($0).count(where: { $0 == .verb(.release()) }) }
            script.cancel(lock)
            let more = (0..<5).map { script.operations($0).count(where: { $0 == .verb(.release()) }) - releases[$0] }
            #expect(more == [0, 0, 0, 1, 0])
            let refusal = try #require(script.refusal(of: lock))
            #expect(refusal.votes == [.notAsked, .notAsked, .notAsked, .pending, .notAsked])
        }
    }

    @Test("With fencing, all nodes get the number that the arbiter got")
    func fencing() {
        playWaiter(wallClock: 1_000) { script, lock in
            wake(script, over: 3)
            guard case .verb(.take(_, .numbered)) = script.operations(3).last else {
                Issue.record("node 3 was not asked")
                return
            }
            #expect(
                (0..<5).map { script.operations($0).last == script.operations(3).last } == [
                    false, false, false, true, false,
                ])
            script.reply(3, .granted)
            #expect((0..<5).allSatisfy { script.operations($0).last == script.operations(3).last })
            script.reply(0...1, .granted)
            #expect(script.isGranted(lock))
        }
    }

    @Test("If another client takes the lock on the arbiter, no node is asked")
    func arbiterTaken() {
        playWaiter { script, _ in
            script.tell(3, .released)
            script.tell(3, .taken(.seconds(30)))
            script.advance(by: .seconds(29))
            #expect(script.asked == [2, 2, 2, 2, 2])
        }
    }

    @Test("A refusal of a command sent at the moment of the announcement updates the forecast")
    func simultaneousRefusal() {
        var forecast = Forecast(nodes: 1)
        let now = Instant(nanoseconds: 5)
        forecast.releasedEverywhere(at: now)
        forecast.voted(.heldByAnother, of: 0, remaining: .seconds(1), askedAt: now, at: Instant(nanoseconds: 9))
        #expect(forecast.freeAt[0] > Instant(nanoseconds: 9))
    }

    @Test("An attempt ends at once if the nodes after the arbiter cannot be asked")
    func othersAway() {
        play { script in
            let lock = script.acquire(wait: .seconds(60))
            script.refuse(0..<3)
            for node in 0..<3 {
                script.serve(node)
                script.listening(node)
            }
            script.advance(by: .milliseconds(10))
            while let node = (0..<3).first(where: { !script.unanswered($0).isEmpty }) { script.refuse(node) }
            wake(script, over: 2)
            #expect((0..<3).map { script.unanswered($0).count } == [0, 0, 1])
            for node in 0..<2 { script.disconnect(node) }
            script.reply(2, .granted)
            #expect(!script.machine(of: lock).isAcquiring)
        }
    }

    @Test("No node announces the release of a lease that is over if the next request of this process takes over")
    func lapsedHandOver() {
        play { script in
            let lock = script.hold()
            script.acquire(wait: .seconds(60))
            script.pause(for: .milliseconds(9_950))
            script.release(lock)
            #expect(script.sent(0).last(where: \.isRelease)?.notice == .nothing)
        }
    }

    @Test("Rivals that a release reports are noted for a request that has come since")
    func rivalsOfSuccessor() {
        play { script in
            script.release(script.hold())
            script.reply(0..<2, .granted)
            script.acquire()
            script.reply(2, .released(subscribers: 1))
            #expect(script.engine.waiting.counts == (all: 1, watched: 0, rivalled: 1))
        }
    }

    @Test("A subscription lingers from the last use of its resource")
    func lingering() {
        play(nodes: 1) { script in
            for _ in 0..<2 {
                let lock = script.acquire(wait: .seconds(60))
                script.advance(by: .milliseconds(10))
                while !script.unanswered(0).isEmpty { script.refuse(0) }
                script.listening(0)
                script.cancel(lock)
                while !script.unanswered(0).isEmpty { script.refuse(0) }
                script.advance(by: .milliseconds(600))
            }
            #expect(script.subscriptions(0) == ["resource"])
            script.advance(by: .milliseconds(400))
            #expect(script.subscriptions(0) == [])
        }
    }

    @Test("An attempt that asks all nodes at once releases the key of the arbiter too")
    func releasesArbiter() {
        playWaiter(attempts: 3) { script, _ in
            script.tell(0, .released)
            script.advance(by: .milliseconds(10))
            script.reply(0, .granted)
            script.refuse(1..<4)
            #expect(script.unanswered(0).map(\.isRelease) == [true])
        }
    }

    @Test("A late grant to an earlier attempt does not make its node seem free")
    func lateGrantIsNoForecast() {
        playWaiter { script, _ in
            for round in 0..<2 {
                for node in 0..<3 { script.tell(node) }
                script.advance(by: .milliseconds(20))
                if round == 1 { script.reply(3..<5, .granted) }
                for node in 0..<3 { while !script.unanswered(node).isEmpty { script.refuse(node) } }
            }
            script.tell(2)
            script.advance(by: .milliseconds(20))
            #expect(script.asked[0] == 4)
        }
    }

    @Test("A late failure of the arbiter does not end its role once the lock is held")
    func lateFailureOfHolder() {
        playWaiter(attempts: 3) { script, lock in
            script.tell(4, .released)
            script.advance(by: .milliseconds(10))
            script.reply(0..<3, .granted)
            script.reply(4, .error("OOM"))
            #expect(script.engine.waiting.arbiter(for: Int(lock.place)) == 4)
        }
    }
}
