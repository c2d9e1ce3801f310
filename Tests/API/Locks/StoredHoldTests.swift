import Redlock
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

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

    /// Lets time pass for a request, and returns the code of its refusal.
    private func refusal(by redlock: Redlock, waiting wait: Duration = .zero, after time: Duration) async
        -> RedlockError.Code?
    {
        let request = immediateTask { try await redlock.withLock("job", hold, waitingUpTo: wait) { _ in } }
        await clock.advance(by: time)
        request.cancel()
        guard case .failure(let error) = await request.result else { return nil }
        return (error as? RedlockError)?.code ?? .expired
    }

    @Test("A hold counts while one node has it, and a request that waits runs when it ends")
    func minority() async throws {
        let nodes = InMemoryNodes(3, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        #expect(await refusal(by: redlock, after: .seconds(1)) == nil)
        for node in nodes.prefix(2) { node.deleteKey("job") }
        #expect(await refusal(by: redlock, after: .seconds(5)) == .heldByAnother)
        #expect(nodes.map(\.keyCount) == [0, 0, 1])
        #expect(await refusal(by: redlock, waiting: .seconds(60), after: .seconds(65)) == .heldByAnother)
        #expect(await refusal(by: redlock, waiting: .seconds(900), after: .seconds(775)) == nil)
    }

    @Test("The key of a failed attempt on one node delays the work, and does not refuse it")
    func strayKey() async throws {
        let nodes = InMemoryNodes(3, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        let stray = try await redlock.acquire("job", waitingUpTo: .zero, autoRenew: false)
        for node in nodes.prefix(2) { node.deleteKey("job") }
        let other = try Redlock(nodes: nodes)
        let request = immediateTask {
            try await other.withLock("job", hold, waitingUpTo: .zero) { _ in stray.remaining }
        }
        await clock.advance(by: .seconds(33))
        request.cancel()
        #expect(try await request.value == .zero)
    }

    @Test("A node that has just restarted gets the hold of a short job")
    func afterRestart() async throws {
        let nodes = InMemoryNodes(3, clock: clock, keepsKeys: false)
        nodes[0].restart()
        #expect(await refusal(by: try Redlock(nodes: nodes), after: .seconds(5)) == nil)
        await clock.advance(by: .seconds(100))
        #expect(nodes.map(\.keyCount) == [1, 1, 1])
    }
}
