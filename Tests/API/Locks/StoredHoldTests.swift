import Redlock
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("A minimum hold that a renewal has stored", .timeLimit(.minutes(2)), .throttled(.tasks))
struct StoredHoldTests {
    @Test("The release of a stored hold does not wait a whole TTL for nodes that are away, or call the hold lost")
    func releaseDuringOutage() async throws {
        let clock = ManualClock()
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
}
