import RedlockCore
import RedlockIO
import RedlockTestSupport
import Testing

@testable import RedlockSQL

/// How a waiter learns of its turn on a store that notifies nobody. Times are in milliseconds.
@Suite("Polling the wait queues", .throttled(.computation))
struct SQLPollerTests {
    private final class Scene {
        private var pushes: [Push] = []
        private(set) lazy var poller = SQLPoller { [unowned self] in
            if case .pushes(let more) = $0 { pushes += more }
        }

        func takePushes() -> [Push] { exchange(&pushes, with: []) }

        /// Subscribes to a key, and is refused for it.
        @discardableResult
        func wait(for name: String, ahead: Int = 0, at time: Int64 = 0) -> SQLPlace {
            let entry = WaitQueue.Entry(order: WaitQueue.Order(arrival: .seconds(1)), milliseconds: 2_500)
            let place = SQLPlace([UInt8](name.utf8), entry: entry)
            poller.subscribe(true, to: place.key, topic: .turns)
            poller.flush()
            poller.record(.refused(ahead: ahead), for: place, at: time * 1_000_000)
            #expect(takePushes() == [.subscribed])
            return place
        }

        /// Answers the next polls, and returns their time and number.
        @discardableResult
        func poll(_ answer: (_ time: Int64) -> Answer) throws -> (time: Int64, count: Int) {
            let now = try #require(poller.deadline)
            let questions = poller.questions(at: now)
            #expect(poller.deadline == nil, "one read at a time")
            poller.handle(.answers(questions.map { _ in answer(now / 1_000_000) }), at: now)
            return (now / 1_000_000, questions.count)
        }
    }

    @Test("Only a poll that finds the waiter's turn notifies")
    func turn() throws {
        let scene = Scene()
        let place = scene.wait(for: "a", ahead: 1)
        for other in [Answer.refused(ahead: 1), .failed(.other, "no"), .refused()] { try scene.poll { _ in other } }
        #expect(scene.takePushes() == [])
        try scene.poll { _ in .granted }
        #expect(scene.takePushes() == [.message(.turn(place.entry.order), key: place.key)])
    }

    @Test("Polls end with a grant, a release that leaves the queue, or the subscription", arguments: 0..<3)
    func end(way: Int) {
        let scene = Scene()
        let place = scene.wait(for: "a")
        switch way {
        case 0: scene.poller.record(.granted, for: place, at: 1)
        case 1: scene.poller.record(.missing, for: SQLPlace(place.key, entry: .init(order: place.entry.order)), at: 1)
        default: scene.poller.subscribe(false, to: place.key, topic: .turns)
        }
        #expect(scene.poller.questions(at: 9_000_000_000).isEmpty && scene.poller.deadline == nil)
    }

    @Test("The 30th waiter needs few polls, and is less than a turn late", arguments: [10, 25, 50] as [Int64])
    func movingQueue(turn: Int64) throws {
        let scene = Scene()
        scene.wait(for: "a", ahead: 29)
        var polls = 0
        var time: Int64 = 0
        while scene.takePushes().isEmpty {
            time = try scene.poll { $0 >= 30 * turn ? .granted : .refused(ahead: 29 - Int($0 / turn)) }.time
            polls += 1
        }
        #expect(polls <= 9 && time < 31 * turn, "\(polls) polls until \(time)")
    }

    @Test("A standby polls once a second, for all its keys together")
    func standby() throws {
        let scene = Scene()
        for number in 0..<500 { scene.wait(for: "shard \(number)", at: Int64(number)) }
        while try scene.poll({ _ in .refused() }).time < 30_000 {}
        let polls = try (1...4).map { _ in try scene.poll { _ in .refused() } }
        #expect(polls[2].time - polls[0].time >= 1_000 && polls[0].count + polls[1].count >= 500)
    }

    @Test("Polls slow down for a key that looks free but is refused, as under a commit that hangs")
    func refusedAlthoughFree() throws {
        let scene = Scene()
        let place = scene.wait(for: "a")
        while case let time = try scene.poll({ _ in .granted }).time, time < 60_000 {
            scene.poller.record(.refused(), for: place, at: time * 1_000_000)
        }
        #expect((60...130).contains(scene.takePushes().count))
    }
}
