import RedlockCore
import RedlockIO
import RedlockTestSupport
import Testing

@testable import RedlockSQL

/// How releases are noticed on a store that tells nobody of them.
@Suite("Reading keys again and again instead of messages", .throttled(.computation))
struct SQLPollerTests {
    private final class Pushes {
        var all: [Push] = []

        func take() -> [Push] {
            defer { all = [] }
            return all
        }
    }

    private static func make() -> (SQLPoller, Pushes) {
        let pushes = Pushes()
        let poller = SQLPoller { event in
            guard case .pushes(let more) = event else { return }
            pushes.all += more
        }
        return (poller, pushes)
    }

    private static func key(_ name: String) -> [UInt8] { [UInt8](name.utf8) }
    private static let held = Answer.key(KeyReport(remaining: .seconds(60)))

    @Test("A key is polled at once and then every 100 ms, and its release causes one notification")
    func release() {
        let (poller, pushes) = Self.make()
        #expect(poller.deadline == nil)
        poller.subscribe(true, to: Self.key("a"))
        #expect(poller.questions(at: 5).count == 1)
        #expect(poller.deadline == nil, "one read at a time")
        poller.handle(.answers([Self.held]))
        #expect(pushes.take() == [.subscribed])
        #expect(poller.deadline == Int64(100_000_005))
        #expect(poller.questions(at: 6).isEmpty)
        for _ in 1...2 {
            #expect(poller.questions(at: poller.deadline ?? 0).count == 1)
            poller.handle(.answers([.key(KeyReport())]))
        }
        #expect(pushes.take() == [.message(.free, key: Self.key("a"))], "once")
    }

    @Test("Polls slow down to one a second, and speed up after a release or a subscription", arguments: [false, true])
    func slowsDown(isReleased: Bool) {
        let (poller, _) = Self.make()
        /// Polls at this time, and returns the time until the next poll, both in milliseconds.
        func interval(at time: Int64, _ answer: Answer = Self.held) -> Int64? {
            poller.handle(.answers(poller.questions(at: time * 1_000_000).map { _ in answer }))
            return poller.deadline.map { $0 / 1_000_000 - time }
        }
        poller.subscribe(true, to: Self.key("a"))
        #expect([7_000, 8_000, 12_000, 17_000, 60_000].map { interval(at: $0) } == [100, 100, 500, 1_000, 1_000])
        if isReleased { _ = interval(at: 61_000, .key(KeyReport())) } else { poller.subscribe(true, to: Self.key("b")) }
        #expect(interval(at: 62_000) == 100)
    }

    @Test("Polls slow down for a key that looks free but is refused, as under a commit that hangs")
    func refusedAlthoughFree() {
        let (poller, pushes) = Self.make()
        poller.subscribe(true, to: Self.key("a"))
        while let now = poller.deadline, now < 60_000_000_000 {
            poller.handle(.answers(poller.questions(at: now).map { _ in .key(KeyReport()) }))
            poller.assumeHeld(Self.key("a"))
        }
        #expect((80...90).contains(pushes.take().count))
    }

    @Test("After an attempt, a free key causes a notification even if no poll saw it held")
    func betweenReads() {
        let (poller, pushes) = Self.make()
        func read() -> [Push] {
            poller.handle(.answers(poller.questions(at: poller.deadline ?? 0).map { _ in .key(KeyReport()) }))
            return pushes.take()
        }
        for name in ["a", "b"] { poller.subscribe(true, to: Self.key(name)) }
        poller.assumeHeld(Self.key("a"))
        #expect(read() == [.subscribed, .subscribed])
        poller.assumeHeld(Self.key("a"))
        #expect(read() == [.message(.free, key: Self.key("a"))])
        #expect(read() == [])
    }

    @Test("Subscriptions are answered in their order, even if one ended meanwhile or the server fails")
    func order() {
        let (poller, pushes) = Self.make()
        for name in ["a", "b"] { poller.subscribe(true, to: Self.key(name)) }
        #expect(poller.questions(at: 1).count == 2)
        poller.subscribe(false, to: Self.key("a"))
        poller.subscribe(true, to: Self.key("c"))
        poller.handle(.answers([.failed(.other, "ERR no"), .failed(.other, "ERR no")]))
        #expect(pushes.take() == [.subscribed, .subscribed])
        #expect(poller.questions(at: 2).count == 2, "the new key is read at once")
        poller.handle(.answers([Self.held, Self.held]))
        #expect(pushes.take() == [.subscribed])
        for name in ["b", "c"] { poller.subscribe(false, to: Self.key(name)) }
        #expect(poller.questions(at: .max / 2).isEmpty)
        #expect(poller.deadline == nil)
    }

    @Test("Answers that come in several batches belong to their own keys")
    func batches() {
        let (poller, pushes) = Self.make()
        for name in ["a", "b"] { poller.subscribe(true, to: Self.key(name)) }
        #expect(poller.questions(at: 1).count == 2)
        poller.handle(.answers([Self.held]))
        #expect(poller.deadline == nil)
        poller.handle(.answers([.key(KeyReport())]))
        #expect(pushes.take() == [.subscribed, .subscribed])
    }

    @Test("A client reads 100 keys at most")
    func limit() {
        let (poller, pushes) = Self.make()
        for number in 0...SQLPoller.keys { poller.subscribe(true, to: Self.key("\(number)")) }
        let questions = poller.questions(at: 1)
        poller.handle(.answers(questions.map { _ in Self.held }))
        #expect(pushes.all.last == .refused("more than 100 subscriptions"))
        #expect(pushes.take().count == 101)
        #expect(poller.questions(at: .max / 2).count == 100)
    }
}
