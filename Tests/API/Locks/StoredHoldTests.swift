import RedlockIO
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import Redlock

@Suite("A minimum hold that a renewal has stored", .timeLimit(.minutes(2)), .throttled(.tasks))
struct StoredHoldTests {
    @Test("The release of a stored hold does not wait a whole TTL for nodes that are away, or call the hold lost")
    func releaseDuringOutage() async throws {
        let nodes = InMemoryNodes(3, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        let kinds = Locked<[Redlock.Event.Kind]>([])
        redlock.observe { event in kinds.withLock { $0.append(event.kind) } }
        let lease = try await redlock.acquire("job", .exclusive(holdingAtLeast: .seconds(600)), waitingUpTo: .zero)
        nodes.cutOff(redlock)
        let release = immediateTask { await lease.release() }
        await clock.advance(by: .seconds(2))
        _ = await release.value
        await clock.advance(by: .seconds(500))
        #expect(nodes.isHeld("job") && !kinds.withLock { $0.contains(.minimumHoldLost) })
    }

    private let clock = ManualClock()
    private let hold = LockKind.exclusive(holdingAtLeast: .seconds(840))

    /// Starts a request in a task for which the clock waits.
    private func start(_ redlock: Redlock, waiting wait: Duration = .zero) -> Task<Void, any Error> {
        immediateTask {
            try await redlock.driver.time.run(.schedule, isolation: nil) {
                try await redlock.withLock("job", hold, waitingUpTo: wait) { _ in }
            }
        }
    }

    /// Throws `CancellationError` if the request is still waiting.
    private func refusal(of request: Task<Void, any Error>) async throws -> RedlockError.Code? {
        request.cancel()
        do { try await request.value } catch let error as RedlockError { return error.code }
        return nil
    }

    private func refusal(by redlock: Redlock, waiting wait: Duration = .zero, after time: Duration) async throws
        -> RedlockError.Code?
    {
        let request = start(redlock, waiting: wait)
        await clock.advance(by: time)
        return try await refusal(of: request)
    }

    @Test("A hold counts while one node has it, and a request that waits runs when it ends")
    func minority() async throws {
        let nodes = InMemoryNodes(3, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        #expect(try await refusal(by: redlock, after: .seconds(1)) == nil)
        for node in nodes.prefix(2) { node.deleteKey("job") }
        #expect(try await refusal(by: redlock, after: .seconds(5)) == .heldByAnother)
        #expect(nodes.map(\.keyCount) == [0, 0, 1])
        #expect(try await refusal(by: redlock, waiting: .seconds(60), after: .seconds(65)) == .heldByAnother)
        #expect(try await refusal(by: redlock, waiting: .seconds(900), after: .seconds(775)) == nil)
    }

    @Test("The key of a failed attempt on one node delays the work, and does not refuse it")
    func strayKey() async throws {
        let nodes = InMemoryNodes(3, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        let short = LockKind.exclusive(holdingAtLeast: .zero)
        let stray = try await redlock.acquire("job", short, waitingUpTo: .zero, autoRenew: false)
        for node in nodes.prefix(2) { node.deleteKey("job") }
        let other = try Redlock(nodes: nodes)
        await #expect(throws: CancellationError.self) { try await refusal(by: other, after: .seconds(20)) }
        #expect(try await refusal(by: other, after: .seconds(15)) == nil)
        withExtendedLifetime(stray) {}
    }

    @Test("With a long TTL, the key of a failed attempt neither delays nor refuses the work")
    func longStrayKey() async throws {
        let nodes = InMemoryNodes(3, clock: clock)
        var configuration = Redlock.Configuration()
        configuration.ttl = .seconds(120)
        let redlock = try Redlock(nodes: nodes, configuration: configuration)
        let short = LockKind.exclusive(holdingAtLeast: .zero)
        let stray = try await redlock.acquire("job", short, waitingUpTo: .zero, autoRenew: false)
        for node in nodes.prefix(2) { node.deleteKey("job") }
        let other = try Redlock(nodes: nodes, configuration: configuration)
        #expect(try await refusal(by: other, after: .seconds(2)) == nil)
        withExtendedLifetime(stray) {}
    }

    @Test("The key that one node has kept of a ticket is no hold")
    func staleTicket() async throws {
        let nodes = InMemoryNodes(3, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        _ = try await redlock.acquire("job", ttl: .seconds(3_600), waitingUpTo: .zero).detach()
        for node in nodes.prefix(2) { node.deleteKey("job") }
        #expect(try await refusal(by: redlock, after: .seconds(2)) == nil)
    }

    @Test("A hold that a node has shown counts even if that node then hangs")
    func shownOnce() async throws {
        let nodes = InMemoryNodes(3, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        #expect(try await refusal(by: redlock, after: .seconds(1)) == nil)
        for node in nodes.prefix(2) { node.deleteKey("job") }
        let request = start(redlock)
        await clock.advance(by: .milliseconds(400))
        nodes[2].hang()
        await clock.advance(by: .seconds(5))
        #expect(try await refusal(of: request) == .heldByAnother)
    }

    @Test("A node that has just restarted gets the hold of a short job")
    func afterRestart() async throws {
        let nodes = InMemoryNodes(3, clock: clock, keepsKeys: false)
        nodes[0].restart()
        #expect(try await refusal(by: Redlock(nodes: nodes), after: .seconds(5)) == nil)
        await clock.advance(by: .seconds(100))
        #expect(nodes.map(\.keyCount) == [1, 1, 1])
    }
}
