import RedlockCore
import RedlockIO
import RedlockTestSupport
import Testing

@testable import Redlock

@Suite(.throttled(.tasks))
struct InboxTests {
    private let start = Instant(nanoseconds: 0)
    private let request = AcquireRequest(key: [1], ttl: .seconds(1), deadline: .distantFuture)

    private var acquire: Driver.Message { .acquire(LockRequest(), "a", request) }

    private var release: Driver.Message {
        var engine = Engine(Policy(stores: [.redis]))
        return .release(engine.newSession()!)
    }

    /// The messages that are taken, a letter each.
    private func take(_ inbox: inout Inbox, at now: Instant) -> String {
        var taken: [Driver.Message] = []
        inbox.take(at: now, into: &taken)
        return taken.map { $0.isAcquire ? "a" : $0.isRelease ? "r" : "o" }.joined()
    }

    @Test("In the inbox, releases overtake acquires, but nothing overtakes any other message")
    func order() {
        var inbox = Inbox(nodes: 1, gatheringTime: Timing().gatheringTime)
        for message in [acquire, release, acquire, .observersChanged, acquire, release] { _ = inbox.add(message) }
        #expect(take(&inbox, at: start) == "raaora")
    }

    @Test("The inbox does not delay messages for batching if only one caller is expected")
    func single() {
        var inbox = Inbox(nodes: 1, gatheringTime: Timing().gatheringTime)
        inbox.expect(callers: 1, at: start)
        let needsTurn = inbox.add(acquire)
        #expect(needsTurn && inbox.deadline == nil)
    }

    @Test(
        "The inbox batches messages until the last caller resumes, which flushes only a small batch",
        arguments: [(0, false), (1, true), (Inbox.manyMessages - 1, true), (Inbox.manyMessages, false)])
    func gathering(count: Int, lastAsks: Bool) {
        var inbox = Inbox(nodes: 1, gatheringTime: Timing().gatheringTime)
        inbox.expect(callers: 2, at: start)
        var asks = [inbox.countCaller()]
        for _ in 0..<count { asks.append(inbox.add(acquire)) }
        #expect(!asks.contains(true))
        #expect(take(&inbox, at: start) == "")
        #expect(inbox.countCaller() == lastAsks)
        #expect(inbox.deadline == start + Timing().gatheringTime)
        #expect(take(&inbox, at: start).count == count)
        #expect(inbox.deadline == nil)
    }

    @Test("A full wave leaves the inbox at once, and later messages gather until the same deadline", arguments: [1, 5])
    func waves(nodes: Int) {
        var inbox = Inbox(nodes: nodes, gatheringTime: Timing().gatheringTime)
        inbox.expect(callers: 2, at: start)
        for message in [acquire, release] {
            let asks = (1..<32 * nodes).map { _ in inbox.add(message) }
            #expect(!asks.contains(true))
            #expect(take(&inbox, at: start) == "")
            let needsTurn = inbox.add(acquire)
            #expect(needsTurn)
            #expect(take(&inbox, at: start).count == 32 * nodes)
            #expect(inbox.deadline == start + Timing().gatheringTime)
        }
    }

    @Test("Callers that never resume delay inbox messages by one batching interval at most")
    func limit() {
        var inbox = Inbox(nodes: 1, gatheringTime: Timing().gatheringTime)
        inbox.expect(callers: 2, at: start)
        _ = inbox.add(acquire)
        let end = start + Timing().gatheringTime
        inbox.expect(callers: 2, at: end - Nanoseconds(1))
        #expect(take(&inbox, at: end - Nanoseconds(1)) == "")
        #expect(take(&inbox, at: end) == "a")
        let needsTurn = inbox.add(acquire)
        #expect(needsTurn)
    }

    @Test("A closed inbox does not delay messages for batching")
    func closed() {
        var inbox = Inbox(nodes: 1, gatheringTime: Timing().gatheringTime)
        inbox.expect(callers: 2, at: start)
        inbox.close()
        inbox.expect(callers: 2, at: start)
        let needsTurn = inbox.add(acquire)
        #expect(needsTurn)
    }
}
