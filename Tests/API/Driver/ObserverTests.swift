import Redlock
import RedlockAdmin
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

/// What the events say.
@Suite("Observers", .throttled(.tasks))
struct ObserverTests {
    /// Events that a test reads after they have come.
    private final class Journal: Sendable {
        private let entries = Locked<[Redlock.Event]>([])

        func note(_ event: Redlock.Event) { entries.withLock { $0.append(event) } }
        func events(_ kind: Redlock.Event.Kind) -> [Redlock.Event] {
            entries.withLock { $0.filter { $0.kind == kind } }
        }
    }

    @Test("events report exact wait and hold times, and all events of a lease have the same lease ID")
    func durations() async throws {
        let clock = ManualClock()
        let nodes = InMemoryNodes(3, clock: clock)
        let journal = Journal()
        var configuration = Redlock.Configuration()
        configuration.quarantine = .fixed(.seconds(66))
        configuration.observe(journal.note)
        let redlock = try Redlock(nodes: nodes, configuration: configuration)
        let first = try await redlock.acquire("r", ttl: .seconds(60), waitingUpTo: .zero, autoRenew: false)
        async let second = redlock.acquire("r", ttl: .seconds(60), waitingUpTo: .seconds(600), autoRenew: false)
        while journal.events(.queued).isEmpty { await Task.yield() }
        await clock.advance(by: .milliseconds(1_234))
        #expect(try await redlock.status(of: "r").owner?.id.hasPrefix(first.id) == true)
        await first.release()
        let lease = try await second
        #expect(journal.events(.queued).map(\.position) == [1])
        #expect(journal.events(.acquired).map(\.waited) == [.zero, .milliseconds(1_234)])
        #expect(journal.events(.acquired).map(\.lease) == [first.id, lease.id])
        #expect(journal.events(.released).map(\.held) == [.milliseconds(1_234)])
        #expect(journal.events(.released).map(\.lease) == [first.id])
        #expect(journal.events(.released).map(\.request) == [1])
        #expect(journal.events(.acquired).map(\.request) == [1, 2])

        // A tenth of the TTL before the end of validity, which the drift shortens by 602 ms.
        await clock.advance(by: .seconds(60))
        #expect(journal.events(.lost).map(\.held) == [.milliseconds(60_000 - 602 - 6_000)])
        await lease.release()
        await redlock.shutdown()
    }

    @Test("an event has only the fields that apply to it")
    func absentFields() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1, clock: ManualClock()))
        let stream = redlock.events()
        try await redlock.once("job", run: "1", waitingUpTo: .zero) { _ in }
        let lease = try await redlock.acquire("r", waitingUpTo: .zero)
        #expect(try await redlock.tryAcquire("r") == nil)
        await lease.release()
        await redlock.shutdown()
        let events: [Redlock.Event] = await stream.reduce(into: []) { $0.append($1) }
        func kinds<Value>(with field: (Redlock.Event) -> Value?) -> Set<Redlock.Event.Kind> {
            Set(events.filter { field($0) != nil }.map(\.kind))
        }
        #expect(kinds(with: \.attempt) == [.acquired])
        #expect(kinds(with: \.runAttempt) == [.runStarted, .runSucceeded])
        #expect(kinds(with: \.expiresIn) == [.acquired])
        #expect(kinds(with: \.reason) == [.refused])
        #expect(!kinds(with: \.request).contains(.nodeAvailable))
    }

    @Test("an event stream buffers for a slow reader, counts dropped events, and ends at shutdown")
    func slowReader() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1))
        let (few, all) = (redlock.events(bufferingNewest: 2), redlock.events())
        for _ in 1...5 { try await redlock.withLock("a", waitingUpTo: .zero) { _ in } }
        await redlock.shutdown()
        let kinds = await all.reduce(into: []) { $0.append($1.kind) }
        #expect(kinds.contains(.nodeAvailable) && kinds.count { $0 == .acquired } == 5 && all.droppedCount == 0)
        #expect(await few.reduce(into: []) { $0.append($1.kind) } == kinds.suffix(2))
        #expect(few.droppedCount == kinds.count - 2)
    }

    @Test("health counts voting nodes, leases and waiting callers")
    func health() async throws {
        let nodes = InMemoryNodes(5)
        let redlock = try Redlock(nodes: nodes)
        let lease = try await redlock.acquire("r", ttl: .seconds(60), waitingUpTo: .zero, autoRenew: false)
        let waiting = immediateTask {
            try await redlock.acquire("r", ttl: .seconds(60), waitingUpTo: .seconds(600), autoRenew: false)
        }
        let healthy = await redlock.health
        #expect(healthy.voting == 5 && healthy.spare == 2 && healthy.hasQuorum)
        #expect(healthy.nodes == 5 && healthy.quorum == 3)
        #expect(healthy.leases == 1 && healthy.waiting == 1)
        for node in nodes[0..<3] { node.stop() }
        while await redlock.health.voting > 2 { await Task.yield() }
        #expect(await redlock.health.hasQuorum == false)
        waiting.cancel()
        _ = try? await waiting.value
        await lease.release()
        await redlock.shutdown()
        #expect(await redlock.health.voting == 0)
    }

    @Test("health counts an earlier request, even if both calls are handled in the same batch")
    func healthAfterEarlierCalls() async throws {
        let redlock = Locked<Redlock?>(nil)
        let calls = Locked<(Task<Lease, any Error>, Task<Int, Never>)?>(nil)
        var configuration = Redlock.Configuration()
        // Calls from an observer are handled together, when the observer has returned.
        configuration.observe { event in
            guard event.kind == .acquired, let redlock = redlock.withLock({ $0 }) else { return }
            let waiting = immediateTask {
                try await redlock.acquire("r", ttl: .seconds(60), waitingUpTo: .seconds(600), autoRenew: false)
            }
            let health = immediateTask { await redlock.health.waiting }
            calls.withLock { $0 = (waiting, health) }
        }
        let instance = try Redlock(nodes: InMemoryNodes(3), configuration: configuration)
        redlock.withLock { $0 = instance }
        let lease = try await instance.acquire("r", ttl: .seconds(60), waitingUpTo: .zero, autoRenew: false)
        redlock.withLock { $0 = nil }
        let (waiting, health) = try #require(calls.withLock { $0 })
        #expect(await health.value == 1)
        waiting.cancel()
        _ = try? await waiting.value
        await lease.release()
        await instance.shutdown()
    }

    @Test("an event stream delivers an event even with a buffer size of zero")
    func smallestBuffer() async throws {
        let clock = ManualClock()
        let nodes = InMemoryNodes(3, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        let events = redlock.events(bufferingNewest: 0)
        try await redlock.withLock("r", waitingUpTo: .zero) { _ in }
        await redlock.shutdown()
        #expect(await events.contains { _ in true })
    }

    @Test("an event about an error has its code")
    func codes() async throws {
        let nodes = InMemoryNodes(1, clock: ManualClock())
        let events = Locked<[String]>([])
        var configuration = Redlock.Configuration()
        configuration.observe { event in
            if let code = event.code { events.withLock { $0.append("\(event.kind.rawValue) \(code.rawValue)") } }
        }
        try await Redlock.withClient(nodes: nodes, configuration: configuration) { redlock in
            nodes.holdAsAnotherClient("taken", for: .seconds(60))
            _ = try await redlock.tryAcquire("taken", ttl: .seconds(10), autoRenew: false)
            let lease = try await redlock.acquire("r", ttl: .seconds(10), waitingUpTo: .zero, autoRenew: false)
            nodes[0].refuse(with: "MISCONF")
            _ = try? await lease.extend()
            _ = try? await redlock.tryAcquire("other", ttl: .seconds(10), autoRenew: false)
            nodes[0].accept()
            nodes.deleteKey("r")
            _ = try? await lease.extend()
            await lease.release()
        }
        let expected = ["refused heldByAnother", "renewalFailed notExtended", "refused unavailable", "lost lost"]
        #expect(Set(events.withLock { $0 }).isSuperset(of: expected))
    }

    @Test("a stream that is taken after the shutdown ends", .timeLimit(.minutes(1)))
    func afterShutdown() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1))
        try await redlock.withLock("r", waitingUpTo: .zero) { _ in }
        await redlock.shutdown()
        #expect(await redlock.events().first { _ in true } == nil)
    }
}
