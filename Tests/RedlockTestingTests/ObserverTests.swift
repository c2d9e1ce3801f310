import Platform
import Redlock
import RedlockTesting
import Testing

/// What observers are told, and what a slow one does to the locks.
@Suite("Observers")
struct ObserverTests {
    /// Events that a test reads after they have come.
    private final class Journal: Sendable {
        private let entries = Locked<[Redlock.Event]>([])

        func note(_ event: Redlock.Event) { entries.withLock { $0.append(event) } }
        func events(_ kind: Redlock.Event.Kind) -> [Redlock.Event] {
            entries.withLock { $0.filter { $0.kind == kind } }
        }
    }

    @Test("waits and holds are as long as the clock outside says, and one lease has one name")
    func durations() async throws {
        let clock = ManualClock()
        let nodes = InMemoryNodes(3, clock: clock)
        let journal = Journal()
        var configuration = Redlock.Configuration.minute
        configuration.observe(journal.note)
        let redlock = try Redlock(nodes: nodes, configuration: configuration)
        let first = try await redlock.acquire("r", ttl: .seconds(60))
        async let second = redlock.acquire("r", ttl: .seconds(60), waitingUpTo: .seconds(600))
        while journal.events(.queued).isEmpty { await Task.yield() }
        await clock.advance(by: .milliseconds(1_234))
        #expect(try await redlock.status(of: "r").owner?.token.hasPrefix(first.id) == true)
        await first.release()
        let lease = try await second
        #expect(journal.events(.queued).map(\.position) == [1])
        #expect(journal.events(.acquired).map(\.waited) == [.zero, .milliseconds(1_234)])
        #expect(journal.events(.acquired).map(\.lease) == [first.id, lease.id])
        #expect(journal.events(.released).map(\.held) == [.milliseconds(1_234)])
        #expect(journal.events(.released).map(\.lease) == [first.id])
        #expect(journal.events(.released).map(\.request) == [1])
        #expect(journal.events(.acquired).map(\.request) == [1, 2])

        // A tenth of the ttl before the end of validity, which the drift shortens by 602 ms.
        await clock.advance(by: .seconds(60))
        #expect(journal.events(.lost).map(\.held) == [.milliseconds(60_000 - 602 - 6_000)])
        await lease.release()
        await redlock.shutdown()
    }

    @Test("an observer may come and go while the instance runs")
    func comeAndGo() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(3))
        let (early, late) = (Journal(), Journal())
        let observation = redlock.observe(early.note)
        redlock.observe(late.note)
        await (try redlock.acquire("a", ttl: .seconds(10))).release()
        #expect(early.events(.acquired).count == 1)
        observation.cancel()
        await (try redlock.acquire("a", ttl: .seconds(10))).release()
        #expect(early.events(.acquired).count == 1)
        #expect(late.events(.acquired).count == 2)
        await redlock.shutdown()
    }

    @Test("an observer may call the library, and remove itself")
    func reentrance() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(3))
        let observation = Locked<Redlock.Observation?>(nil)
        let calls = Locked(0)
        let added = redlock.observe { event in
            guard event.kind == .acquired else { return }
            calls.withLock { $0 += 1 }
            observation.withLock { $0 }?.cancel()
            redlock.observe { _ in }.cancel()
        }
        observation.withLock { $0 = added }
        for _ in 1...2 { await (try redlock.acquire("a", ttl: .seconds(10))).release() }
        #expect(calls.withLock { $0 } == 1)
        observation.withLock { $0 = nil }
        await redlock.shutdown()
    }

    @Test("an observer that blocks for longer than a ttl loses the leases, and the events say why")
    func slowObserver() async throws {
        let journal = Journal()
        let hasBlocked = Locked(false)
        var configuration = Redlock.Configuration()
        configuration.observe(journal.note)
        configuration.observe { event in
            guard event.kind == .extended, !hasBlocked.withLock({ blocked in (blocked, blocked = true).0 }) else {
                return
            }
            usleep(3_000_000)
        }
        let redlock = try Redlock(nodes: InMemoryNodes(3), configuration: configuration)
        let lease = try await redlock.acquire("r", ttl: .seconds(2), extendingItself: true)
        let loss = await lease.waitForLoss()
        #expect(loss?.message.contains("did not run for at least") == true, "\(loss?.message ?? "")")
        #expect(journal.events(.lost).first?.pause ?? .zero >= .seconds(2))
        await lease.release()
        await redlock.shutdown()
    }

    @Test("health counts votes, leases and callers that wait, without a command")
    func health() async throws {
        let nodes = InMemoryNodes(5)
        let redlock = try Redlock(nodes: nodes, configuration: .minute)
        let lease = try await redlock.acquire("r", ttl: .seconds(60))
        let waiting = Task.immediate { try await redlock.acquire("r", ttl: .seconds(60), waitingUpTo: .seconds(600)) }
        let healthy = await redlock.health
        #expect(healthy.voting == 5 && healthy.spare == 2 && healthy.hasQuorum)
        #expect(healthy.nodes == 5 && healthy.quorum == 3)
        #expect(healthy.leases == 1 && healthy.waiting == 1 && healthy.owedReleases == 0)
        for node in nodes[0..<3] { node.stop() }
        while await redlock.health.voting > 2 { await Task.yield() }
        #expect(await redlock.health.hasQuorum == false)
        waiting.cancel()
        _ = try? await waiting.value
        await lease.release()
        await redlock.shutdown()
        #expect(await redlock.health.voting == 0)
    }

    @Test("health counts what was asked before it, also if both arrive while the instance works")
    func healthAfterEarlierCalls() async throws {
        let redlock = Locked<Redlock?>(nil)
        let calls = Locked<(Task<Lease, any Error>, Task<Int, Never>)?>(nil)
        var configuration = Redlock.Configuration.minute
        // Calls from an observer are handled together, when the observer has returned.
        configuration.observe { event in
            guard event.kind == .acquired, let redlock = redlock.withLock({ $0 }) else { return }
            let waiting = Task.immediate {
                try await redlock.acquire("r", ttl: .seconds(60), waitingUpTo: .seconds(600))
            }
            let health = Task.immediate { await redlock.health.waiting }
            calls.withLock { $0 = (waiting, health) }
        }
        let instance = try Redlock(nodes: InMemoryNodes(3), configuration: configuration)
        redlock.withLock { $0 = instance }
        let lease = try await instance.acquire("r", ttl: .seconds(60))
        redlock.withLock { $0 = nil }
        let (waiting, health) = try #require(calls.withLock { $0 })
        #expect(await health.value == 1)
        waiting.cancel()
        _ = try? await waiting.value
        await lease.release()
        await instance.shutdown()
    }
}
