import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("Releases that are repeated", .throttled(.computation))
struct ReleaseRetryTests {
    private let error = Answer.failed(.other, "NOREPLICAS")

    @Test("A refused release is reported as failed, and repeated after 1, 2, 4, 8 and 16 s")
    func refused() {
        play(nodes: 1) { script in
            script.release(script.hold())
            script.reply(0, error)
            #expect(script.reports.contains { if case .releaseFailed = $0 { true } else { false } })
            #expect(!script.reports.contains { if case .released = $0 { true } else { false } })
            for seconds in [1, 2, 4, 8, 16] as [Int64] {
                script.advance(by: .seconds(seconds) - Nanoseconds(1))
                #expect(script.unanswered(0).isEmpty)
                script.advance(by: Nanoseconds(1))
                script.reply(0, error)
            }
            #expect(script.nextDeadline == .distantFuture)
        }
    }

    @Test("A release that the user has no permission for is not repeated")
    func denied() {
        play(nodes: 1) { script in
            script.release(script.hold())
            script.reply(0, .error("NOPERM"))
            #expect(script.nextDeadline == .distantFuture)
        }
    }

    @Test("A repeat waits until a stalled node has caught up")
    func stalled() {
        play(nodes: 1) { script in
            script.release(script.hold())
            script.reply(0, error)
            script.adminRequest(.trialWrite)
            script.advance(by: .seconds(2))
            #expect(script.sent(0).count(where: \.isRelease) == 1)
        }
    }

    @Test("A repeat leaves its script to the transport, and a node that asks for the source adds no repeats")
    func unknownScript() {
        play(nodes: 1) { script in
            script.release(script.hold())
            script.reply(0, error)
            for delay in Outbox.retryDelays {
                script.advance(by: delay)
                #expect(script.unanswered(0).map(\.scriptMode) == [.loaded])
                script.reply(0, .failed(.unknownScript, "NOSCRIPT"))
                #expect(script.unanswered(0).map(\.scriptMode) == [.source])
                script.reply(0, error)
            }
            #expect(script.nextDeadline == .distantFuture)
        }
    }

    @Test("A key is released although an old connection sets it after the first release")
    func lateSet() throws {
        try play(nodes: 1) { script in
            script.acquire(attempts: 1)
            let acquire = try #require(script.unanswered(0).first)
            script.disconnect(0)
            script.run(for: .seconds(2))
            #expect(script.execute(acquire, on: 0) == .granted)
            script.run(for: .seconds(2))
            #expect(!script.hasKey(0))
            script.run(for: .seconds(32))
            #expect(script.nextDeadline == .distantFuture)
        }
    }

    @Test("A release is repeated if a repair was unanswered on an old connection")
    func lateRepair() {
        play { script in
            let lock = script.acquire()
            script.refuse(2)
            script.run()
            while script.unanswered(2).isEmpty { script.advance(to: script.nextDeadline) }
            let repair = script.unanswered(2)[0]
            script.disconnect(2)
            script.release(lock)
            script.run(for: .milliseconds(100))
            _ = script.execute(repair, on: 2)
            script.run(for: .seconds(1))
            #expect(!script.hasKey(2))
        }
    }

    @Test("An outbox remembers a limited number of unanswered acquires", arguments: [0, 1])
    func owners(excess: Int) {
        let context = Context(now: Instant(nanoseconds: 0), policy: Policy(nodes: 1))
        func write(_ verb: Verb, of owner: Int) -> Outbox.Write {
            Outbox.Write(Command(.verb(verb), key: [1], ownerID: OwnerID(number: UInt64(owner))))
        }
        var outbox = Outbox()
        for owner in 0..<Outbox.capacity + excess {
            _ = outbox.keepUnanswered(PendingCommand(write(.acquire(milliseconds: 1), of: owner), at: context))
        }
        _ = outbox.keep(write(.release(), of: 0), answeredBy: .missing, at: context)
        #expect(outbox.owedReleases == 1 - excess)
    }

    @Test("A shutdown waits for two repeats, unless the other nodes are a quorum", arguments: [1, 3])
    func shutdown(nodes: Int) {
        play(nodes: nodes) { script in
            script.release(script.hold())
            script.reply(0, error)
            script.reply(1..<nodes, .released)
            script.shutdown()
            for seconds in [1, 2] as [Int64] where nodes == 1 {
                #expect(!script.isClosed)
                script.advance(by: .seconds(seconds))
                script.reply(0, error)
            }
            #expect(script.isClosed)
        }
    }

    @Test("A full outbox drops answered writes first, then retries, and keeps the releases without an answer")
    func limit() {
        let context = Context(now: Instant(nanoseconds: 0), policy: Policy(nodes: 1))
        let release = Outbox.Write(Command(.verb(.release()), key: [1], ownerID: OwnerID(number: 1)))
        func kept(beside unanswered: Int) -> [Int] {
            var outbox = Outbox()
            for _ in 0..<unanswered { _ = outbox.keepUnanswered(PendingCommand(release, at: context)) }
            for _ in 1...2 { _ = outbox.keep(release, answeredBy: error, at: context) }
            return [
                outbox.takeUnanswered(at: context.now), outbox.takeRetries(at: .distantFuture), outbox.takeAnswered(),
            ].map(\.count)
        }
        #expect(kept(beside: Outbox.capacity - 3) == [Outbox.capacity - 3, 2, 1])
        #expect(kept(beside: Outbox.capacity - 1) == [Outbox.capacity - 1, 1, 0])
    }

    @Test("An old write is forgotten when a later one is answered, even if no probe succeeds")
    func oldWrite() {
        let release = Outbox.Write(Command(.verb(.release()), key: [1], ownerID: OwnerID(number: 1)))
        var outbox = Outbox()
        for seconds: Int64 in [0, 1, 11] {
            let context = Context(now: Instant(nanoseconds: 0) + .seconds(seconds), policy: Policy(nodes: 1))
            _ = outbox.keep(release, answeredBy: .released, at: context)
        }
        #expect(outbox.takeAnswered().count == 2)
    }

    @Test("A repeat does not touch the wait queue, in which its request may have another place by then")
    func queueEntry() {
        play(nodes: 1) { script in
            let entry = WaitQueue.Entry()
            script.adminRequest(.send([Command(.verb(.release()), key: [1], ownerID: .anonymous, entry: entry)]))
            script.reply(0, error)
            script.advance(by: .seconds(1))
            #expect(script.sent(0).map(\.entry) == [entry, nil])
        }
    }
}
