import Logging
import MetricsTestKit
import Redlock
import RedlockAdapters
import RedlockTesting
import ServiceLifecycle
import Testing

@Suite("LeaderService")
struct LeaderServiceTests {
    /// A service that notes its begin and its end, and runs until it is told to stop.
    private struct Term: Service {
        let name: String
        let journal: Journal

        func run() async throws {
            journal.note("\(name) leads")
            do {
                try await gracefulShutdown()
                journal.note("\(name) ends")
            } catch {
                journal.note("\(name) is cancelled")
                throw error
            }
        }
    }

    private let journal = Journal()
    private let metrics = TestMetrics()

    private func candidate(_ name: String, on redlock: Redlock) -> ServiceGroup {
        let service = LeaderService(
            "role", on: redlock, metrics: LockMetrics(factory: metrics), logger: Logger(label: name)
        ) { [journal] _ in Term(name: name, journal: journal) }
        return ServiceGroup(services: [RedlockService(redlock), service], logger: Logger(label: name))
    }

    @Test("another process leads when the leader has shut down gracefully", .timeLimit(.minutes(1)))
    func succession() async throws {
        let nodes = InMemoryNodes(5)
        let first = candidate("first", on: try Redlock(nodes: nodes))
        let second = candidate("second", on: try Redlock(nodes: nodes))
        async let firstRun: Void = first.run()
        #expect(await journal.next() == ["first leads"])
        async let secondRun: Void = second.run()
        await nodes.wait { $0.waiters(for: "role") > 0 }
        await first.triggerGracefulShutdown()
        #expect(await journal.next(2) == ["first ends", "second leads"])
        try await firstRun
        await second.triggerGracefulShutdown()
        #expect(await journal.next() == ["second ends"])
        try await secondRun
        #expect(!nodes.hasKey("role"))
        #expect(try metrics.expectGauge("redlock.leader", [("role", "role")]).values.contains(1))
        #expect(try metrics.expectGauge("redlock.leader", [("role", "role")]).lastValue == 0)
    }

    @Test("a leader that loses the lock is cancelled, and stands for election again", .timeLimit(.minutes(1)))
    func loss() async throws {
        let clock = ManualClock()
        let nodes = InMemoryNodes(5, clock: clock)
        let group = candidate("only", on: try Redlock(nodes: nodes))
        async let run: Void = group.run()
        #expect(await journal.next() == ["only leads"])
        nodes.takeAway("role")
        // The holder learns of it when it extends the lock: after a third of the ttl.
        await clock.advance(by: .seconds(4))
        #expect(await journal.next() == ["only is cancelled"])
        // The pause before the next term counts on this clock too, and may not have begun yet.
        let time = Task { while !Task.isCancelled { await clock.advance(by: .seconds(1)) } }
        #expect(await journal.next() == ["only leads"])
        time.cancel()
        await time.value
        await group.triggerGracefulShutdown()
        try await run
    }

    @Test("a process that waits ends at once when it shuts down gracefully", .timeLimit(.minutes(1)))
    func waiting() async throws {
        let nodes = InMemoryNodes(5)
        nodes.occupy("role", for: .seconds(3_600))
        let group = candidate("late", on: try Redlock(nodes: nodes))
        async let run: Void = group.run()
        await nodes.wait { $0.waiters(for: "role") > 0 }
        await group.triggerGracefulShutdown()
        try await run
        journal.note("the end")
        #expect(await journal.next() == ["the end"])
    }

    @Test("a service that returns ends the LeaderService", .timeLimit(.minutes(1)))
    func returns() async throws {
        struct Brief: Service {
            func run() {}
        }
        try await Redlock.withClient(nodes: InMemoryNodes(3)) { redlock in
            try await LeaderService(
                "role", on: redlock, metrics: LockMetrics(factory: metrics), logger: Logger(label: "test")
            ) { _ in Brief() }.run()
        }
    }

    @Test("an error of the service ends the LeaderService, also an error about another lock", .timeLimit(.minutes(1)))
    func failure() async throws {
        struct Failing: Service {
            func run() async throws { throw RedlockError(.heldByAnother, "another lock", resource: "other") }
        }
        let redlock = try Redlock(nodes: InMemoryNodes(3))
        let service = LeaderService(
            "role", on: redlock, metrics: LockMetrics(factory: metrics), logger: Logger(label: "test")
        ) { _ in Failing() }
        let error = await #expect(throws: RedlockError.self) { try await service.run() }
        #expect(error?.resource == "other")
        await redlock.shutdown()
    }
}
