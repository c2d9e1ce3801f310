import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// Several requests of one process for the same resource contend as one, and are served in order.
@Suite(.throttled(.computation))
struct OneContenderTests {
    private func isGranted(_ lock: SessionID, _ script: Script) -> Bool {
        script.told.contains { if case .granted(lock, _) = $0 { true } else { false } }
    }

    private func serveAll(_ script: Script) {
        for node in 0..<script.nodeCount { script.serve(node) }
    }

    @Test("After the first waiter is cancelled, a reconnect resubscribes to the other resources only")
    func watchedList() {
        play(nodes: 1) { script in
            let locks = ["a", "b", "c"].map { name in
                defer { script.refuse(0) }
                return script.acquire(name, wait: .seconds(60))
            }
            script.cancel(locks[0])
            for _ in 0..<200 {
                while let command = script.unanswered(0).first {
                    if command.isAcquire { script.refuse(0) } else { script.reply(0, script.execute(command, on: 0)) }
                }
                script.listening(0)
                script.advance(by: .milliseconds(50))
            }
            script.dropSubscriber(0)
            while !script.isBeingListenedTo(0) { script.advance(by: .milliseconds(1)) }
            script.listening(0)
            #expect(script.subscriptions(0).sorted() == ["b", "c"])
        }
    }

    @Test("Releasing a lost lease does not let a queued request overtake the new holder")
    func lateRelease() {
        play(nodes: 1) { script in
            let lost = script.hold()
            script.advance(by: .seconds(10))
            _ = script.hold()
            script.acquire(wait: .seconds(60))
            script.release(lost)
            #expect(script.unanswered(0).map(\.verb) == [.release()], "the third request stays in the queue")
        }
    }

    @Test("A request behind another one of its process asks no node")
    func queuedRequests() {
        play(nodes: 3) { script in
            _ = script.hold()
            for _ in 0..<100 { script.acquire(wait: .seconds(60)) }
            script.advance(by: .seconds(5))
            for node in 0..<3 { #expect(script.operations(node) == [.verb(.acquire(milliseconds: 10_000))]) }
            #expect(script.takeAnswers() == [])
        }
    }

    @Test("A release hands over in the same batch, with a fresh owner ID")
    func handover() {
        play(nodes: 3) { script in
            let first = script.acquire()
            let second = script.acquire(wait: .seconds(60))
            serveAll(script)
            #expect(isGranted(first, script))
            script.release(first)
            for node in 0..<3 {
                #expect(
                    script.unanswered(node).map(\.operation) == [
                        .verb(.release()), .verb(.acquire(milliseconds: 10_000, .contended)),
                    ])
                #expect(script.unanswered(node)[0].ownerID != script.unanswered(node)[1].ownerID)
            }
            serveAll(script)
            #expect(isGranted(second, script))
        }
    }

    @Test("Requests are served in the order of their arrival")
    func order() {
        play(nodes: 1) { script in
            let locks = (0..<10).map { _ in script.acquire(wait: .seconds(60)) }
            for lock in locks {
                script.serve(0)
                #expect(isGranted(lock, script))
                script.release(lock)
            }
            script.serve(0)
        }
    }

    @Test("A request that is cancelled in the queue is skipped")
    func cancelledInQueue() {
        play(nodes: 1) { script in
            let locks = (0..<5).map { _ in script.acquire(wait: .seconds(60)) }
            script.serve(0)
            script.cancel(locks[2])
            script.cancel(locks[4])
            script.cancel(locks[1])
            for lock in [locks[0], locks[3]] {
                script.serve(0)
                #expect(isGranted(lock, script))
                script.release(lock)
            }
            script.serve(0)
            var refusal = Refusal(reason: .cancelled, attempts: 0, votes: [.notAsked])
            refusal.ahead = .holder
            #expect(script.told.filter { $0 == .refused(locks[1], refusal) }.count == 1)
        }
    }

    @Test("A request without a wait is refused at once if its process holds the lock")
    func noWait() {
        play(nodes: 3) { script in
            script.acquire()
            script.reply(0...1, .granted)
            _ = script.takeAnswers()
            let lock = script.acquire(wait: .zero)
            var refusal = Refusal(
                reason: .heldByAnother, attempts: 0, votes: [.heldByAnother, .heldByAnother, .notAsked])
            refusal.ahead = .holder
            #expect(script.takeAnswers() == [.refused(lock, refusal)])
        }
    }

    @Test("A request without a wait shares the outcome of the current attempt")
    func sharedOutcome() {
        play(nodes: 1) { script in
            script.acquire(wait: .seconds(60))
            let lock = script.acquire(wait: .zero)
            #expect(script.takeAnswers() == [])
            script.reply(0, .error("LOADING"))
            var refusal = Refusal(reason: .unavailable, attempts: 0, votes: [.error("LOADING")])
            refusal.ahead = .contender
            #expect(script.takeAnswers() == [.refused(lock, refusal)], "an outage is not called contention")
            let another = script.acquire(wait: .zero)
            script.advance(by: .zero)
            while !script.unanswered(0).isEmpty { script.reply(0, .error("LOADING")) }
            #expect(script.takeAnswers() == [.refused(another, refusal)], "nor a moment later")
        }
    }

    @Test("If the current attempt is cancelled, a request without a wait makes its own")
    func cancelledAttempt() {
        play(nodes: 1) { script in
            let first = script.acquire(wait: .seconds(60))
            let second = script.acquire(wait: .zero)
            script.cancel(first)
            script.serve(0)
            #expect(isGranted(second, script))
        }
    }

    @Test("Each queued request has its own deadline")
    func deadlines() {
        play(nodes: 1) { script in
            _ = script.hold(ttl: .seconds(60))
            let start = script.now
            let long = script.acquire(wait: .seconds(3))
            let short = script.acquire(wait: .seconds(1))
            var refusal = Refusal(reason: .heldByAnother, attempts: 0, votes: [.heldByAnother])
            refusal.ahead = .holder
            script.advance(to: start + .seconds(1) - Nanoseconds(1))
            #expect(script.takeAnswers() == [])
            script.advance(by: Nanoseconds(1))
            #expect(script.takeAnswers() == [.refused(short, refusal)])
            script.advance(to: start + .seconds(3))
            #expect(script.takeAnswers() == [.refused(long, refusal)])
            #expect(script.operations(0).count == 1)
        }
    }

    @Test("A lost lease does not block the next request")
    func lostLease() {
        play(nodes: 1) {
            script in
            let lost = script.acquire(ttl: .seconds(10))
            script.serve(0)
            let next = script.acquire(wait: .seconds(60))
            script.serve(0)
            script.advance(by: .milliseconds(8_897))
            #expect(script.asked[0] == 1)
            script.advance(by: .milliseconds(10))
            #expect(script.asked[0] == 2, "the nodes decide")
            script.serve(0)
            #expect(!isGranted(next, script))
            script.release(lost)
            for _ in 0..<20 where !isGranted(next, script) {
                script.serve(0)
                script.advance(by: .milliseconds(100))
            }
            #expect(isGranted(next, script))
        }
    }

    @Test("10,000 waiters make their attempts together, and leave no state behind")
    func manyWaiters() {
        play(nodes: 3) { script in
            let locks = (0..<10_000).map { _ in script.acquire(wait: .seconds(600)) }
            for node in 0..<3 { #expect(script.sent(node).count == 1) }
            for node in 0..<3 { script.refuse(node) }
            // Cancel from the middle outwards; the contender is among them.
            for index in 0..<5_000 {
                script.cancel(locks[5_000 + index])
                script.cancel(locks[4_999 - index])
            }
            #expect(script.takeAnswers().count == 10_000)
            #expect(script.engine.sessions.table.count == 0)
            for node in 0..<3 { #expect(script.asked[node] == 2) }
            script.advance(by: Limits.localQueueLinger)
            #expect(script.engine.sessions.localQueues.counts.all == 0)
            #expect(script.engine.sessions.localQueues.counts.listening == 0)
        }
    }

    @Test("A resource that no other process has wanted is forgotten at its release")
    func noContention() {
        play(nodes: 3) { script in
            let lock = script.hold()
            script.cancel(script.acquire(wait: .seconds(1)))
            #expect(script.engine.sessions.localQueues.counts.all == 1)
            script.release(lock)
            #expect(script.engine.sessions.localQueues.counts.all == 0)
        }
    }
}

@Suite(.throttled(.computation))
struct ResourceKeyTests {
    @Test("Every byte of a name counts for equality and for the hash")
    func resourceKey() {
        var bytes: [UInt8] = []
        for length in 1...40 {
            let shorter = ResourceKey(bytes: bytes)
            bytes.append(UInt8(length))
            let key = ResourceKey(bytes: bytes)
            #expect(key.hashValue == ResourceKey(bytes: bytes).hashValue)
            #expect(key.hashValue != shorter.hashValue)
            for index in bytes.indices {
                var other = bytes
                other[index] += 1
                #expect(key != ResourceKey(bytes: other))
                #expect(key.hashValue != ResourceKey(bytes: other).hashValue)
            }
        }
    }
}

// MARK: - A process that waits for itself

extension OneContenderTests {
    private func refusal(of lock: SessionID, _ script: Script) -> Refusal? {
        for case .refused(lock, let refusal) in script.told { return refusal }
        return nil
    }

    @Test("A request behind other waiting requests is refused because another process holds the lock")
    func behindContender() {
        play(nodes: 1) { script in
            let first = script.acquire(wait: .seconds(60))
            let second = script.acquire(wait: .seconds(1))
            script.reply(0, .refused())
            while refusal(of: second, script) == nil {
                script.advance(to: script.nextDeadline)
                if !script.unanswered(0).isEmpty { script.refuse(0) }
            }
            #expect(refusal(of: second, script)?.reason == .heldByAnother)
            #expect(refusal(of: second, script)?.ahead == .contender)
            script.cancel(first)
            #expect(refusal(of: first, script)?.ahead == nil, "nobody of this process is ahead of it")
        }
    }
}
