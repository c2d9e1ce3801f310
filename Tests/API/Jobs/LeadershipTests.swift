import Redlock
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("Leadership", .throttled(.tasks))
struct LeadershipTests {
    /// What a leader reports to its test.
    private enum Sign: Equatable {
        case began(String, term: Int)
        case ended(String)
    }

    /// Leads until it is cancelled.
    private static func campaign(
        _ name: String, _ redlock: Redlock, _ signs: AsyncStream<(Sign, Int64)>.Continuation,
        pause: Duration = .zero
    ) -> Task<Void, any Error> {
        Task {
            try await redlock.lead("scheduler", ttl: .seconds(10), pause: pause) { term in
                signs.yield((.began(name, term: term.number), term.fencingToken))
                await term.lease.waitForLoss()
                signs.yield((.ended(name), term.fencingToken))
            }
        }
    }

    @Test(
        "two instances that race for one job both get an answer while the clock stands still", .timeLimit(.minutes(5)))
    func race() async throws {
        for _ in 1...40 {
            let nodes = InMemoryNodes(3, clock: ManualClock())
            let tasks = try (0..<2).map { _ in
                let redlock = try Redlock(nodes: nodes)
                return Task.detached {
                    try await redlock.once("job", run: "1", waitingUpTo: .seconds(50)) { _ in 1 }
                }
            }
            var runs = 0
            for task in tasks { runs += try await task.value ?? 0 }
            #expect(runs == 1)
        }
    }

    @Test("one process leads at a time; when it is cancelled, the next leads with a higher token")
    func handover() async throws {
        let nodes = InMemoryNodes(5)
        let (one, two) = (try Redlock(nodes: nodes), try Redlock(nodes: nodes))
        let (stream, signs) = AsyncStream.makeStream(of: (Sign, Int64).self)
        var iterator = stream.makeAsyncIterator()
        let first = Self.campaign("one", one, signs)
        let begun = try #require(await iterator.next())
        #expect(begun.0 == .began("one", term: 1))
        let second = Self.campaign("two", two, signs)
        await nodes.wait { $0.waiters(for: "scheduler") > 0 }
        first.cancel()
        #expect(await iterator.next()?.0 == .ended("one"))
        let next = try #require(await iterator.next())
        #expect(next.0 == .began("two", term: 1))
        #expect(next.1 > begun.1)
        await #expect(throws: CancellationError.self) { try await first.value }
        second.cancel()
        await #expect(throws: CancellationError.self) { try await second.value }
        #expect(!nodes.isHeld("scheduler"))
        await one.shutdown()
        await two.shutdown()
    }

    @Test("a leader that loses its lease is cancelled before the lease ends, and leads again when the nodes are back")
    func comesBack() async throws {
        let clock = ManualClock()
        let nodes = InMemoryNodes(3, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        let (stream, signs) = AsyncStream.makeStream(of: (Sign, Int64).self)
        var iterator = stream.makeAsyncIterator()
        let leader = Self.campaign("one", redlock, signs)
        let begun = try #require(await iterator.next())
        for node in nodes { node.hang() }
        await clock.advance(by: .seconds(10))
        #expect(await iterator.next()?.0 == .ended("one"))
        for node in nodes { node.resume() }
        let time = Task { while !Task.isCancelled { await clock.advance(by: .seconds(1)) } }
        let next = try #require(await iterator.next())
        time.cancel()
        await time.value
        #expect(next.0 == .began("one", term: 2))
        #expect(next.1 > begun.1)
        leader.cancel()
        await #expect(throws: CancellationError.self) { try await leader.value }
        await redlock.shutdown()
    }

    @Test("an error of the body ends the campaign and frees the lock")
    func fails() async throws {
        struct Broken: Error {}
        let nodes = InMemoryNodes(3)
        let redlock = try Redlock(nodes: nodes)
        await #expect(throws: Broken.self) {
            try await redlock.lead("scheduler", ttl: .seconds(10)) { _ in throw Broken() }
        }
        await nodes.wait { !$0.hasKey("scheduler") }
        await redlock.shutdown()
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.lead("scheduler", ttl: .seconds(10)) { _ in }
        }
        #expect(error?.code == .shutDown)
    }

    @Test("a body that returns ends its term, and the next term begins after the pause")
    func returns() async throws {
        let nodes = InMemoryNodes(3)
        let redlock = try Redlock(nodes: nodes)
        struct Enough: Error {}
        let terms = Locked<[Int]>([])
        await #expect(throws: Enough.self) {
            try await redlock.lead("scheduler", ttl: .seconds(10), pause: .zero) { term in
                terms.withLock { $0.append(term.number) }
                if term.number == 3 { throw Enough() }
            }
        }
        #expect(terms.withLock { $0 } == [1, 2, 3])
        await redlock.shutdown()
    }

    @Test("the loss of another lock is an error of the body, and ends the campaign")
    func otherLoss() async throws {
        struct LedAgain: Error {}
        let nodes = InMemoryNodes(1, clock: ManualClock())
        let redlock = try Redlock(nodes: nodes)
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.lead("scheduler", pause: .zero) { term in
                guard term.number == 1 else { throw LedAgain() }
                try await redlock.withLock("other", waitingUpTo: .zero) { _ in nodes.deleteKey("other") }
            }
        }
        #expect(error?.code == .lost && error?.resource == "other")
        await redlock.shutdown()
    }

    @Test("a negative pause is an invalid argument")
    func negativePause() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1))
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.lead("scheduler", ttl: .seconds(10), pause: .seconds(-1)) { _ in }
        }
        #expect(error?.code == .invalidArgument)
        await redlock.shutdown()
    }

    @Test("a leader rethrows the loss of another lock instead of starting a new term")
    func innerLoss() async throws {
        let clock = ManualClock()
        let nodes = InMemoryNodes(3, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        let inner = RedlockError(.lost, "lost", resource: "inner")
        await #expect(throws: inner) {
            try await redlock.lead("r", pause: .zero) { throw $0.number == 1 ? inner : CancellationError() }
        }
    }

    @Test(
        "only the loss of the leader's own lock is followed by another term",
        arguments: [RedlockError(.lost, "", resource: "inner"), RedlockError(.unavailable, "", resource: "leader")])
    func otherError(thrown: RedlockError) async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1))
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.lead("leader", pause: .zero) { term in
                throw term.number == 1 ? thrown : CancellationError()
            }
        }
        #expect(error == thrown)
    }
}
