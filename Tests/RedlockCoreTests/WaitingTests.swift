import NodeModel
import TestSupport
import Testing

@testable import RedlockCore

/// When a waiter tries again: after the announcement of a release, after the holder's keys expire, and after the
/// fallback delay.
@Suite struct WaitingTests {
    private let contend = Command.Operation.verb(.take(milliseconds: 10_000, .contended))

    private func attempts(_ script: Script) -> Int { script.operations(0).count { $0 != .verb(.release()) } }

    /// A waiter that was refused, has subscribed, and has asked once more. The holder's keys live for another minute.
    private func waiting(
        nodes: Int = 3, remaining: Int64 = 60_000, _ adjust: (inout Parameters) -> Void = { _ in },
        _ body: (Script, LockID) throws -> Void
    ) rethrows {
        try play(nodes: nodes) {
            $0.fallbackDelay = .seconds(3_000)
            $0.retryDelay = .seconds(1_000)
            $0.nodeTimeout = .seconds(10)
            adjust(&$0)
        } script: { script in
            let lock = script.acquire(wait: .seconds(100_000))
            script.refuse(0..<nodes)
            for node in 0..<nodes { script.reply(node, .missing) }
            for node in 0..<nodes { script.listening(node) }
            #expect(script.operations(0) == [.verb(.take(milliseconds: 10_000)), .verb(.release()), contend])
            script.refuse(0..<nodes, for: remaining)
            for node in 0..<nodes { script.reply(node, .missing) }
            try body(script, lock)
        }
    }

    @Test("A first attempt that succeeds needs no subscription")
    func firstAttempt() {
        play(nodes: 3) { script in
            _ = script.hold()
            for node in 0..<3 { #expect(!script.isBeingListenedTo(node)) }
        }
    }

    @Test("A holder that still listens extends its lease at once if a node says that the key is gone")
    func takenAway() {
        waiting { script, lock in
            for node in 0..<3 { script.tell(node) }
            script.advance(by: .seconds(1))
            for node in 0..<3 where !script.unanswered(node).isEmpty { script.reply(node, .granted) }
            for node in 0..<3 where !script.unanswered(node).isEmpty { script.reply(node, .granted) }
            guard case .granted(lock, _)? = script.news().last else { return script.complain("not granted") }
            script.tell(1, .released)
            #expect(
                !script.operations(0).contains { if case .verb(.extend) = $0 { true } else { false } }, "an old message"
            )
            script.tell(1)
            script.tell(2)
            #expect(script.operations(0).count { if case .verb(.extend) = $0 { true } else { false } } == 1)
            for node in 0..<3 { script.reply(node, .missing) }
            guard case .lost(lock, _)? = script.news().dropLast().last else { return script.complain("not lost") }
        }
    }

    /// Node 0 has a dead client's key, node 1 is free, and node 2 cannot be heard.
    @Test(
        "A waiter that cannot win is not woken by its own release, or for a node that fails", arguments: [true, false])
    func noSpin(isOwnRelease: Bool) {
        waiting { script, _ in
            script.deafen(2)
            script.tell(1)
            script.advance(by: .seconds(1))
            script.refuse(0)
            script.reply(2, isOwnRelease ? .refused(milliseconds: 60_000) : .failed(.other, "down"))
            if isOwnRelease { script.reply(1, .granted) } else { script.refuse(1) }
            for node in 0..<3 { script.reply(node, .missing) }
            let before = attempts(script)
            script.tell(1)
            script.advance(by: .seconds(1))
            #expect(attempts(script) == before)
        }
    }

    @Test("A request with a short wait does not subscribe")
    func shortWait() {
        play(nodes: 3) { script in
            script.acquire(wait: Limits.shortestWatchedWait)
            script.refuse(0...1)
            for node in 0..<3 { #expect(!script.isBeingListenedTo(node)) }
        }
    }

    @Test("When a quorum of subscriptions is ready, there is another attempt")
    func afterSubscribing() {
        play(nodes: 5) {
            $0.retryDelay = .seconds(30)
        } script: { script in
            script.acquire(wait: .seconds(60))
            script.refuse(0...4)
            script.reply(0...4, .missing)
            script.listening(0)
            script.listening(1)
            #expect(attempts(script) == 1)
            script.listening(2)
            #expect(attempts(script) == 1, "the others may follow: one attempt is to do for all")
            script.advance(by: .milliseconds(2))
            #expect(attempts(script) == 2)
            #expect(script.operations(0).last == contend)
            script.listening(3)
            script.listening(4)
            #expect(attempts(script) == 2, "one is under way")
            #expect(script.subscriptions(4) == ["resource"])
            script.refuse(0...4)
            script.advance(by: .zero)
            #expect(attempts(script) == 3, "of a release over the last ones it had not heard")
        }
    }

    @Test("A subscription that is confirmed during an attempt causes another attempt")
    func subscribedDuringAttempt() {
        play(nodes: 1) {
            $0.retryDelay = .milliseconds(50)
            $0.retryJitter = .zero
            $0.fallbackDelay = .seconds(3_000)
        } script: { script in
            script.acquire(wait: .seconds(60))
            script.refuse(0)
            script.reply(0, .missing)
            script.listening(0, confirming: false)
            script.advance(by: .milliseconds(50))
            #expect(attempts(script) == 2)
            script.confirm(0)
            script.refuse(0)
            script.advance(by: .zero)
            #expect(attempts(script) == 3)
        }
    }

    @Test("A waiter sends nothing until the keys may have expired")
    func quietWait() {
        waiting { script, _ in
            let before = attempts(script)
            script.advance(by: .seconds(60))
            #expect(attempts(script) == before)
            script.advance(by: .seconds(1))
            #expect(attempts(script) == before + 1, "then the keys can have expired")
        }
    }

    @Test("Releases on a quorum of nodes wake the waiter")
    func release() {
        waiting { script, lock in
            let before = attempts(script)
            script.tell(2)
            script.advance(by: .milliseconds(500))
            #expect(attempts(script) == before, "one of three may be somebody who had no quorum")
            script.tell(0)
            script.advance(by: .milliseconds(500))
            #expect(attempts(script) == before + 1)
            script.reply(0...1, .granted)
            guard case .granted(lock, _) = script.news().last else {
                Issue.record("not granted")
                return
            }
        }
    }

    @Test("Nodes without a subscription count as released")
    func unheardNodes() {
        waiting(nodes: 5) { script, _ in
            for node in 1...4 { script.deafen(node) }
            let before = attempts(script)
            script.tell(0)
            script.advance(by: .milliseconds(500))
            #expect(attempts(script) == before + 1)
        }
    }

    @Test("A waiter makes no attempt if another client takes the released lock")
    func takenAgain() {
        waiting { script, _ in
            let before = attempts(script)
            for node in 0..<3 { script.tell(node) }
            for node in 0..<3 { script.tell(node, 30_000) }
            script.advance(by: .seconds(29))
            #expect(attempts(script) == before)
        }
    }

    @Test("A release that is announced during an attempt causes another attempt")
    func releaseDuringVotes() {
        waiting { script, _ in
            for node in 0..<3 { script.tell(node) }
            script.advance(by: .milliseconds(500))
            let before = attempts(script)
            // Another client was faster and has already released: the messages arrive before the votes.
            script.advance(by: .milliseconds(1))
            for node in 0..<3 { script.tell(node) }
            script.refuse(0...2)
            script.advance(by: .milliseconds(500))
            #expect(attempts(script) == before + 1)
        }
    }

    @Test("A waiter tries again when a quorum of keys may have expired")
    func expiry() {
        waiting(nodes: 3, remaining: 2_000) { script, _ in
            let before = attempts(script)
            script.advance(by: .milliseconds(2_000))
            #expect(attempts(script) == before)
            script.advance(by: .milliseconds(500))
            #expect(attempts(script) == before + 1)
        }
    }

    @Test("If the keys have no expiry, a waiter tries again after each fallback delay")
    func keyWithoutExpiry() {
        waiting(nodes: 1, remaining: -1) {
            $0.retryDelay = .seconds(2)
            $0.retryJitter = .zero
            $0.fallbackDelay = .seconds(10)
        } _: { script, _ in
            let start = attempts(script)
            for _ in 0..<2_000 {
                script.advance(by: .milliseconds(50))
                while let command = script.unanswered(0).first {
                    if command.isRelease { script.reply(0, .missing) } else { script.refuse(0, for: -1) }
                }
            }
            // The attempts are 10 to 15 seconds apart, except the first ones.
            #expect((6...13).contains(attempts(script) - start))
        }
    }

    @Test("After all subscriptions were lost and restored, there is another attempt")
    func lostSubscriptions() {
        waiting { script, _ in
            let before = attempts(script)
            for node in 0..<3 { script.deafen(node) }
            script.advance(by: .seconds(1))
            for node in 0..<3 { script.listening(node) }
            #expect(attempts(script) == before + 1)
        }
    }

    @Test("A lost node connection closes the subscription connection, and a reconnect restores it")
    func lostNode() {
        waiting { script, _ in
            script.disconnect(0)
            #expect(!script.isBeingListenedTo(0))
            script.advance(by: .milliseconds(100))
            script.connected(0)
            #expect(script.isBeingListenedTo(0))
        }
    }

    @Test("Subscriptions end some time after the last waiter, and their connections later")
    func linger() {
        waiting { script, lock in
            script.cancel(lock)
            for node in 0..<script.nodeCount { script.serve(node) }
            script.advance(by: Limits.contentionLinger - Nanoseconds(1))
            #expect(script.subscriptions(0) == ["resource"])
            script.advance(by: Nanoseconds(1))
            #expect(script.subscriptions(0) == [])
            script.advance(by: Limits.listenerLinger - Nanoseconds(1))
            #expect(script.isBeingListenedTo(0))
            script.advance(by: Nanoseconds(1))
            #expect(!script.isBeingListenedTo(0) && script.isUp(0))
        }
    }

    @Test("A node that denied a subscription is asked again on its next connection")
    func deniedOnce() {
        waiting { script, _ in
            for isDenied in [true, false] {
                script.deafen(0)
                script.advance(by: .milliseconds(100))
                script.listening(0, confirming: false)
                #expect(script.subscriptions(0) == ["resource"])
                if isDenied { script.push(0, .refused("NOPERM")) }
            }
        }
    }

    @Test("A message over a subscription connection that has ended is ignored")
    func oldConnection() {
        waiting { script, _ in
            let before = attempts(script)
            script.handle(.pushed(node: 0, ConnectionID(number: 0), .message(.released, key: [UInt8]("resource".utf8))))
            script.advance(by: .milliseconds(100))
            #expect(attempts(script) == before)
        }
    }

    @Test("A new waiter reuses subscriptions that have not ended")
    func reusedSubscription() {
        waiting { script, lock in
            script.cancel(lock)
            script.advance(by: Limits.contentionLinger / 2)
            script.acquire(wait: .seconds(60))
            #expect(script.operations(0).last == contend, "there is contention: it learns for how long")
            script.advance(by: Limits.contentionLinger)
            #expect(script.subscriptions(0) == ["resource"])
            #expect(script.unsubscriptions(0) == 0)
        }
    }

    @Test(
        "After a cancellation the next reader asks at once only if a writer was refused",
        arguments: [Mode.shared, .exclusive])
    func nextReader(first: Mode) {
        play(nodes: 1) { script in
            let locks = [first, .shared].map { script.acquire(wait: .seconds(60), mode: $0) }
            script.refuse(0)
            #expect(script.isBeingListenedTo(0))
            script.cancel(locks[0])
            #expect(script.asked[0] == (first == .shared ? 1 : 2))
        }
    }

    @Test("The number of subscribed resources is limited", .slow("65,536 requests wait"))
    func subscriptionLimit() {
        play(nodes: 1) { script in
            for number in 0...Limits.watchedResources {
                script.acquire("\(number)", wait: .seconds(60))
                script.refuse(0)
                while !script.unanswered(0).isEmpty { script.reply(0, .missing) }
            }
            #expect(script.engine.waiting.counts.watched == Limits.watchedResources)
        }
    }

    @Test("A denied subscription is reported once, and the waiter retries by time")
    func deniedSubscription() {
        play(nodes: 1) {
            $0.retryJitter = .zero
        } script: { script in
            script.acquire(wait: .seconds(60))
            script.refuse(0)
            script.reply(0, .missing)
            script.listening(0, confirming: false)
            script.push(0, .refused("NOPERM"))
            script.advance(by: .milliseconds(100))
            #expect(attempts(script) == 2)
            script.acquire("other", wait: .seconds(60))
            while let command = script.unanswered(0).first {
                if command.isRelease { script.reply(0, .released(subscribers: nil)) } else { script.refuse(0) }
            }
            let denials = script.reports.count { if case .notificationsDenied(0, _) = $0 { true } else { false } }
            #expect(denials == 1)
            #expect(!script.subscriptions(0).contains("other"))
        }
    }

    @Test("The source of the script is not sent for an attempt that has ended")
    func unknownScript() {
        waiting(nodes: 3) { script, _ in
            for node in 0..<3 { script.tell(node) }
            script.advance(by: .milliseconds(500))
            script.refuse(0...1)
            // The release is in flight, so a key that is set after it would stay.
            let sent = script.sent(2).count
            script.reply(2, .error("NOSCRIPT No matching script"))
            #expect(script.sent(2).count == sent)
        }
    }

    @Test(
        "A payload that is neither a number nor a known word is not a message",
        arguments: ["", "x", "-1", "1000000000000000", "0x1", "released ", "Released"])
    func invalidMessages(text: String) {
        #expect(Channel.Message([UInt8](text.utf8)) == nil)
    }

    @Test("A channel name contains the key")
    func channelName() {
        let key: [UInt8] = [0, 255, 10]
        #expect(Channel.key(of: Channel.name(of: key)) == key)
        #expect(Channel.key(of: key) == nil)
    }

    @Test(
        "Every message is read back from its payload",
        arguments: [
            Channel.Message.free, .taken(.milliseconds(300_000)), .released,
            .wanted(Rank(priority: 3, arrival: .seconds(1))),
            .turn(Rank(arrival: .seconds(1)), .milliseconds(200), isEverywhere: true),
            .turn(.last, .zero, isEverywhere: false),
        ])
    func messageRoundTrip(message: Channel.Message) {
        #expect(Channel.Message(message.payload) == message)
    }

    @Test("A waiter without a rank asks when another is called, to get its place")
    func withoutRank() {
        playWaiter { script, _ in
            let before = script.asked[2]
            script.tell(2, .turn(Rank(arrival: .seconds(1)), .seconds(5), isEverywhere: true))
            script.advance(by: .milliseconds(50))
            #expect(script.asked[2] == before + 1)
        }
    }

    @Test("A reader asks all nodes at once, although one node has announced the release")
    func readerHasNoArbiter() {
        play { script in
            func refuseAll() { for node in 0..<3 { while !script.unanswered(node).isEmpty { script.refuse(node) } } }
            script.acquire(wait: .seconds(60), mode: .shared)
            refuseAll()
            for node in 0..<3 { script.listening(node) }
            script.advance(by: .milliseconds(10))
            refuseAll()
            let before = script.asked
            script.tell(2, .released)
            script.advance(by: .milliseconds(20))
            #expect(script.asked == before.map { $0 + 1 })
        }
    }

    @Test("A request for several names still hears a name that another has stopped waiting for")
    func sharedName() {
        play(nodes: 1) { script in
            func refuseAll() { while !script.unanswered(0).isEmpty { script.refuse(0) } }
            script.sharesChannels = true
            let first = script.acquire(wait: .seconds(60), names: ["a", "b"])
            script.acquire(wait: .seconds(60), names: ["a", "c"])
            refuseAll()
            script.listening(0)
            script.advance(by: .milliseconds(10))
            refuseAll()
            script.cancel(first)
            while script.subscriptions(0).contains("b") {
                script.advance(by: .milliseconds(10))
                refuseAll()
            }
            #expect(script.subscriptions(0).contains("a"))
            let before = script.asked[0]
            script.tell(0, .released, key: "a")
            script.advance(by: .milliseconds(20))
            #expect(script.asked[0] == before + 1)
        }
    }

    @Test("A subscription of this process that is not confirmed yet is no rival")
    func unconfirmedIsNoRival() {
        play(nodes: 1) { script in
            let lock = script.acquire(wait: .seconds(60))
            while !script.unanswered(0).isEmpty { script.refuse(0) }
            script.listening(0, confirming: false)
            while script.asked == [1] { script.advance(to: script.nextDeadline) }
            script.reply(0, .granted)
            script.release(lock)
            script.reply(0, .released(subscribers: 1))
            #expect(script.engine.waiting.counts.rivalled == 0)
        }
    }

    @Test("A subscription that was never confirmed is ended too")
    func unconfirmedIsEnded() {
        play(nodes: 1) { script in
            let lock = script.acquire(wait: .seconds(60))
            while !script.unanswered(0).isEmpty { script.refuse(0) }
            script.listening(0, confirming: false)
            script.cancel(lock)
            script.advance(by: .seconds(60))
            #expect(script.unsubscriptions(0) == 1)
        }
    }
}
