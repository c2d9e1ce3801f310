import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// When a waiter tries again: after a notification, after the holder's keys expire, and after the fallback delay.
@Suite(.throttled(.computation))
struct WaitingTests {
    private let contend = Command.Operation.verb(.acquire(milliseconds: 10_000, .contended))

    private func attempts(_ script: Script) -> Int { script.asked[0] }

    /// A waiter that was refused, has subscribed, and has asked once more. The holder's keys live for another minute.
    private func waiting(
        nodes: Int = 3, remaining: Int64 = 60_000, mode: Mode = .exclusive,
        lists: [NodeSet] = [], _ adjust: (inout Settings) -> Void = { _ in },
        _ body: (Script, SessionID) throws -> Void
    ) rethrows {
        try play(nodes: nodes, lists: lists) {
            ($0.fallbackDelay, $0.retryDelay, $0.nodeTimeout) = (
                .seconds(3_000), .seconds(1_000), .seconds(10)
            )
            adjust(&$0)
        } script: { script in
            let lock = script.acquire(wait: .seconds(100_000), mode: mode)
            let refusal = Answer.refused(remaining: remaining < 0 ? .forever : .milliseconds(remaining))
            for _ in 1...3 { script.refuseAll { _ in refusal } }
            for node in 0..<nodes { script.listening(node) }
            for _ in 1...4 { script.refuseAll { _ in refusal } }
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

    @Test("A request with a short wait does not subscribe")
    func shortWait() {
        play(nodes: 3) { script in
            script.acquire(wait: Limits.shortestWatchedWait)
            script.refuse(0...1)
            for node in 0..<3 { #expect(!script.isBeingListenedTo(node)) }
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

    @Test(
        "A waiter retries on all nodes when notified of its turn, but not of another waiter's turn"
    )
    func notified() throws {
        try waiting { script, lock in
            let (before, order) = (script.asked, try #require(script.lastAcquire?.entry?.order))
            script.tell(1, .turn(WaitQueue.Order(arrival: .seconds(1))))
            #expect(script.asked == before)
            script.tell(1, .turn(order))
            #expect(script.asked == before.map { $0 + 1 } && script.lastAcquire?.entry?.order == order)
            script.run()
            #expect(script.isGranted(lock))
        }
    }

    @Test("A waiter is not woken by a node that has granted its last attempt")
    func ownRelease() {
        waiting { script, _ in
            script.tell(0)
            for _ in 1...2 { script.refuseAll { $0 == 0 ? .granted : .refused(milliseconds: 60_000) } }
            let before = script.asked
            script.tell(0)
            script.tell(0, .turn(script.lastAcquire?.entry?.order ?? .last))
            #expect(script.asked == before)
        }
    }

    @Test(
        "A waiter is not woken by a node whose key is not the holder's, whether that node answers first or last",
        arguments: [0, 2])
    func strayKey(node: Int) {
        waiting { script, _ in
            script.tell(0)
            for _ in 1...2 {
                script.refuseAll { $0 == node ? .refused(owner: OwnerID(number: 77)) : .refused(milliseconds: 60_000) }
            }
            let before = script.asked
            script.tell(node)
            #expect(script.asked == before)
            script.tell(1)
            #expect(script.asked == before.map { $0 + 1 })
        }
    }

    @Test("While the list of nodes changes, a holder with a quorum of one list is told apart from stray keys")
    func strayKeyWithTwoLists() {
        let oldList = NodeSet(first: 3)
        let newList = NodeSet(first: 5).subtracting(NodeSet(first: 2))
        waiting(nodes: 5, lists: [oldList, newList]) { script, _ in
            script.tell(0)
            for _ in 1...2 {
                script.refuseAll { $0 == 0 ? .refused(owner: OwnerID(number: 77)) : .refused(milliseconds: 60_000) }
            }
            let before = script.asked
            script.tell(0)
            #expect(script.asked == before)
            script.tell(1)
            #expect(script.asked == before.map { $0 + 1 })
        }
    }

    @Test("A wait queue entry lasts for two fallback delays plus a margin")
    func lifetime() {
        waiting(remaining: 60_000, { $0.fallbackDelay = .seconds(1) }) { script, _ in
            #expect(script.lastAcquire?.entry?.milliseconds == 2_500)
        }
    }

    @Test("A waiter leaves the queues when it is cancelled, and during an outage", arguments: [true, false])
    func leaves(isCancelled: Bool) throws {
        try waiting { script, lock in
            let order = try #require(script.lastAcquire?.entry?.order)
            #expect(script.sent(0).last?.entry?.milliseconds != 0)
            if isCancelled { script.cancel(lock) } else { script.tell(0) }
            script.refuseAll { _ in .failed(.other, "down") }
            #expect(
                script.sent(0).last?.isRelease == true && script.sent(0).last?.entry == WaitQueue.Entry(order: order))
        }
    }

    @Test(
        "A reader that is granted leaves the queue of a node that has refused it. A writer does so with its release",
        arguments: [Mode.shared, .exclusive], [0, 2])
    func readerLeaves(mode: Mode, refusing: Int) {
        waiting(mode: mode) { script, lock in
            script.tell(0)
            script.refuseAll { $0 == refusing ? .refused(.waiter, milliseconds: 9, ahead: 1) : .granted }
            #expect(script.isGranted(lock) && script.sent(1).last?.isAcquire == true)
            #expect(script.hasLeftQueue(of: refusing) == (mode == .shared))
        }
    }

    @Test(
        "A lease that leaves its keys behind leaves the queue of a node that has refused it", arguments: [false, true])
    func keptKey(isDetached: Bool) {
        play { script in
            let lock = script.acquire(wait: .seconds(60), minimumHold: .seconds(60))
            script.refuseAll()
            script.refuseAll { $0 == 2 ? .refused(.waiter, milliseconds: 9, ahead: 1) : .granted }
            script.keepMinimumHold(lock)
            if isDetached { script.detach(lock) } else { script.release(lock) }
            #expect(script.hasLeftQueue(of: 2) && !script.hasLeftQueue(of: 0))
        }
    }

    @Test("After the nodes' clocks were set back, a waiter gives up its old place for a new one")
    func clocksSetBack() {
        waiting { script, _ in
            let order = script.lastAcquire?.entry?.order
            for node in 0..<3 { script.setClock(node, by: .seconds(-60)) }
            script.advance(by: .seconds(1))
            for _ in 1...2 {
                script.tell(0)
                for _ in 1...2 { script.refuseAll() }
            }
            #expect(script.hasLeftQueue(of: 0) && script.lastAcquire?.entry?.order != order)
        }
    }

    @Test("After an idle time, a request takes its place by a fresh reading of the clocks, in a second attempt at once")
    func staleClocks() {
        play(nodes: 1) { script in
            script.advance(by: .seconds(60))
            script.acquire(wait: .seconds(60), mode: .shared)
            script.refuseAll()
            #expect(script.sent(0).filter(\.isAcquire).map { $0.entry?.order != .last } == [false, true])
        }
    }

    @Test("An attempt that takes a place loads its script, unless it is the first of a process without contention")
    func scripts() {
        play(nodes: 1) { script in
            script.acquire("a", wait: .seconds(60), mode: .shared)
            script.refuseAll { _ in .error("BUSY") }
            #expect(!script.isBeingListenedTo(0), "an outage is no reason to subscribe")
            script.advance(by: .milliseconds(200))
            script.refuseAll()
            script.acquire("b", wait: .seconds(60), mode: .shared)
            #expect(script.sent(0).filter(\.isAcquire).map(\.scriptMode) == [.digest, .loaded, .loaded])
        }
    }

    @Test("A position is reported when it changes")
    func position() {
        waiting { script, _ in
            for ahead in [2, 2, 1] {
                script.tell(0)
                for _ in 1...2 { script.refuseAll { _ in .refused(milliseconds: 60_000, ahead: ahead) } }
            }
            #expect(
                script.reports.compactMap { if case .queued(_, let behind) = $0 { behind } else { nil } } == [1, 3, 2])
        }
    }

    @Test("A request that does not wait repeats split votes, and then fails as unavailable, like those behind it")
    func splitVotes() {
        play { script in
            let lock = script.acquire()
            let queued = script.acquire()
            while script.refusal(of: lock) == nil {
                script.refuseAll {
                    $0 == 0 ? .granted : .refused(milliseconds: 60_000, owner: OwnerID(number: UInt64($0)))
                }
                script.advance(by: .milliseconds(5))
            }
            let refusals = [lock, queued].compactMap(script.refusal)
            #expect(refusals.map(\.attempts) == [Int(Limits.splitVotes), 0])
            #expect(refusals.allSatisfy { $0.reason == .unavailable && $0.isSplit })
        }
    }

    @Test("A refusal says whether the lock is held, or reserved for a waiter", arguments: [Blocker.holder, .waiter])
    func trueRefusal(blocker: Blocker) {
        play { script in
            let lock = script.acquire()
            for _ in 1...2 { script.refuseAll { _ in .refused(blocker, milliseconds: 60_000, ahead: 1) } }
            let refusal = script.refusal(of: lock)
            #expect(
                refusal?.reason == .heldByAnother && refusal?.attempts == 2
                    && refusal?.isReserved == (blocker == .waiter))
        }
    }

    @Test(
        "One node does not make a held lock reserved or foreign",
        arguments: [Answer.refused(.waiter, milliseconds: 900), .refused(milliseconds: 900, owner: .foreign)])
    func minorityObstacle(answer: Answer) {
        play { script in
            let lock = script.acquire(mode: .shared)
            script.refuseAll { $0 == 0 ? answer : .refused(milliseconds: 60_000, owner: OwnerID(number: 7)) }
            #expect(script.refusal(of: lock)?.isReserved == false && script.refusal(of: lock)?.isForeign == false)
        }
    }

    @Test("A request for a permit retries with a permit that most nodes report as free")
    func freePermit() {
        play { script in
            script.acquire(mode: .permit(0, of: 200))
            script.refuseAll { node in
                .refused(.permitTaken(free: (0..<200).map { $0 == 7 || $0 == node }), milliseconds: 60_000)
            }
            #expect(script.asked[0] == 2 && script.lastAcquire?.mode == .permit(7, of: 200))
        }
    }

    @Test("A permit that cannot be free on a quorum is not worth another attempt")
    func hopelessPermit() {
        play(nodes: 5) { script in
            script.disconnect(4)
            let lock = script.acquire(mode: .permit(0, of: 2))
            for node in 0...3 {
                script.reply(node, .refused(.permitTaken(free: [node == 0, false]), milliseconds: 900))
            }
            #expect(script.refusal(of: lock)?.attempts == 1)
        }
        play(nodes: 6, lists: [NodeSet(first: 3), NodeSet(first: 6).subtracting(NodeSet(first: 3))]) { script in
            let lock = script.acquire(mode: .permit(0, of: 2))
            script.reply(0...1, .refused(.permitTaken(free: [false, false]), milliseconds: 900))
            #expect(script.refusal(of: lock)?.attempts == 1)
        }
    }

    @Test("A permit that was held in an earlier search is tried again")
    func newSearch() throws {
        try play(nodes: 1) { script in
            func refuse(free: (Int) -> Bool) {
                script.refuseAll { _ in .refused(.permitTaken(free: (0..<200).map(free)), milliseconds: 9_000) }
            }
            script.acquire(wait: .seconds(60), mode: .permit(0, of: 200))
            guard case .permit(let first, _) = try #require(script.lastAcquire?.mode) else { return }
            refuse { $0 != first }
            for _ in 1...2 { refuse { _ in false } }
            while script.unanswered(0).isEmpty { script.advance(to: script.nextDeadline) }
            refuse { $0 == first }
            #expect(script.lastAcquire?.mode == .permit(first, of: 200))
        }
    }

    @Test("A full semaphore is reported as held even if its holders have different quorums")
    func fullSemaphore() {
        play { script in
            let lock = script.acquire(mode: .permit(0, of: 2))
            for _ in 1...2 {
                guard case .permit(let permit, _) = script.lastAcquire?.mode else {
                    Issue.record("no permit was asked for")
                    return
                }
                // Node 2 lacks permit 0, and node 0 lacks permit 1.
                script.refuseAll { node in
                    node == 2 - 2 * permit
                        ? .granted
                        : .refused(
                            .permitTaken(free: [node == 2, node == 0]), milliseconds: 9_000, owner: OwnerID(number: 1))
                }
            }
            #expect(script.refusal(of: lock)?.reason == .heldByAnother)
        }
    }

    @Test("A request is retried if one node refuses it for a waiter and another for a competing key")
    func staleEntry() {
        play { script in
            let lock = script.acquire(mode: .shared)
            script.refuseAll {
                [.refused(.waiter, milliseconds: 900, ahead: 1), .refused(milliseconds: 9_000), .granted][$0]
            }
            #expect(script.refusal(of: lock) == nil && script.asked[0] == 2)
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

    @Test("If the keys last for long, a waiter tries again after each fallback delay")
    func longKeys() {
        waiting(nodes: 1, remaining: 86_400_000) {
            $0.retryDelay = .seconds(2)
            $0.retryJitter = .zero
            $0.fallbackDelay = .seconds(10)
        } _: { script, _ in
            let start = attempts(script)
            for _ in 0..<2_000 {
                script.advance(by: .milliseconds(50))
                while let command = script.unanswered(0).first {
                    if command.isRelease { script.reply(0, .missing) } else { script.refuse(0, for: 86_400_000) }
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
            for node in 0..<3 { script.dropSubscriber(node) }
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
            script.advance(by: Limits.localQueueLinger - Nanoseconds(1))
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
                script.dropSubscriber(0)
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
            script.handle(.pushed(node: 0, ConnectionID(number: 0), .message(.free, key: [UInt8]("resource".utf8))))
            script.advance(by: .milliseconds(100))
            #expect(attempts(script) == before)
        }
    }

    @Test("A new waiter reuses subscriptions that have not ended")
    func reusedSubscription() {
        waiting { script, lock in
            script.cancel(lock)
            script.advance(by: Limits.localQueueLinger / 2)
            script.acquire(wait: .seconds(60))
            #expect(script.operations(0).last == contend, "there is contention: it learns for how long")
            script.advance(by: Limits.localQueueLinger)
            #expect(script.subscriptions(0) == ["resource"])
            #expect(script.unsubscriptions(0) == 0)
        }
    }

    @Test("A subscription connection stays open for a waiter that comes while it is unused")
    func reusedConnection() {
        waiting { script, lock in
            script.cancel(lock)
            script.run(for: .seconds(2))
            script.acquire(wait: .seconds(100_000))
            for _ in 1...3 { script.refuseAll() }
            let listener = script.listener(0)
            script.advance(by: Limits.listenerLinger)
            #expect(listener != nil && script.listener(0) == listener)
        }
    }

    @Test("A late confirmation of a subscription that has ended wakes no other waiter")
    func endedSubscription() {
        play(nodes: 1) { script in
            let first = script.acquire("a", wait: .seconds(60))
            for _ in 1...3 { script.refuseAll() }
            script.listening(0, confirming: false)
            script.cancel(first)
            script.run(for: Limits.localQueueLinger)
            script.acquire("b", wait: .seconds(60))
            for _ in 1...3 { script.refuseAll() }
            script.push(0, .subscribed)
            #expect(script.unanswered(0).isEmpty)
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
        "A pub/sub payload that is not a waiter's queue ID, an owner ID or a known keyword is rejected",
        arguments: ["", "x", "-1", "1f", "0x1", "released ", "Released"])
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
            Channel.Message.free, .turn(WaitQueue.Order(arrival: .seconds(1))),
        ])
    func messageRoundTrip(message: Channel.Message) {
        #expect(Channel.Message(message.payload) == message)
    }

    @Test("A multi-resource waiter stays subscribed to a name after another waiter for it is cancelled")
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
            script.tell(0, key: "a")
            script.advance(by: .milliseconds(20))
            #expect(script.asked[0] == before + 1)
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

    @Test(
        "Another library's key is polled at the retry delay, because its release sends no notification",
        arguments: [false, true])
    func foreignHolder(isForeign: Bool) {
        play(nodes: 1) { script in
            let lock = script.acquire(wait: .seconds(60))
            for _ in 1...3 {
                script.refuseAll { _ in .refused(remaining: .forever, owner: isForeign ? .foreign : OwnerID(number: 7))
                }
            }
            script.run(for: .milliseconds(500))
            #expect(script.wasGranted(lock) == isForeign)
        }
    }

    @Test("Its turn on any node ends a request's pause after split votes")
    func turnAfterSplit() throws {
        try play { script in
            script.acquire(wait: .seconds(60))
            for _ in 1...3 {
                script.pause(for: .milliseconds(100))
                script.refuseAll { .refused(milliseconds: 60_000, owner: OwnerID(number: UInt64($0))) }
            }
            script.listening(0, confirming: false)
            let before = script.asked[0]
            script.tell(0, .free)
            #expect(script.asked[0] == before, "the other contenders release their keys too")
            script.tell(0, .turn(try #require(script.lastAcquire?.entry?.order)))
            #expect(script.asked[0] == before + 1)
        }
    }

    @Test("After split votes, an older refusal answers no queued request, and the pause is not cut short for one")
    func overdueAfterSplit() {
        waiting { script, _ in
            script.tell(0)
            for _ in 1...2 {
                script.pause(for: .milliseconds(100))
                script.refuseAll { .refused(milliseconds: 60_000, owner: OwnerID(number: UInt64($0))) }
            }
            let before = script.asked[0]
            let lock = script.acquire()
            script.advance(by: .zero)
            #expect(script.refusal(of: lock) == nil && script.asked[0] == before)
        }
    }

    @Test("The loss of one node of three does not end the pause after split votes, even if the request does not wait")
    func nodeLostAfterSplit() {
        play { script in
            script.acquire()
            for _ in 1...2 {
                script.pause(for: .milliseconds(100))
                script.refuseAll { .refused(milliseconds: 60_000, owner: OwnerID(number: UInt64($0))) }
            }
            let before = script.asked[0]
            script.disconnect(2)
            script.advance(by: .zero)
            #expect(script.asked[0] == before)
        }
    }
}

extension Script {
    /// Whether the node was sent a release that only takes a request out of its queue.
    fileprivate func hasLeftQueue(of node: Int) -> Bool {
        let owners = sent(node).filter(\.isAcquire).map(\.ownerID)
        return sent(node).contains { $0.entry?.leavesQueue == true && !owners.contains($0.ownerID) }
    }
}
