import Redlock
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("The signal of a loss", .timeLimit(.minutes(5)), .throttled(.tasks))
struct LossSignalTests {
    /// A signal on another thread is often in time, so one round would show little.
    private static let rounds = 100

    private let clock = ManualClock()

    /// On an actor, the body begins only after `withLock` has begun to watch the lease.
    @Test("a body is cancelled as soon as a manual clock passes the time of the loss") @MainActor
    func body() async throws {
        let nodes = InMemoryNodes(1, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        for _ in 0..<Self.rounds {
            await #expect(throws: RedlockError.self) {
                try await redlock.withLock("job", waitingUpTo: .zero) { _ in
                    nodes.deleteKey("job")
                    await clock.advance(by: .seconds(6))
                    #expect(Task.isCancelled)
                }
            }
        }
        await redlock.shutdown()
    }

    @Test("onLoss reports a loss, and does not keep a dropped lease", arguments: [true, false])
    func handler(isDropped: Bool) async throws {
        let nodes = InMemoryNodes(1, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        let (losses, continuation) = AsyncStream<RedlockError>.makeStream()
        var lease: Lease? = try await redlock.acquire("job", waitingUpTo: .zero)
        lease?.onLoss { continuation.yield($0) }
        if isDropped { lease = nil } else { nodes.cutOff(redlock) }
        await clock.advance(by: .seconds(31))
        #expect(await losses.first { _ in true }?.code == .lost)
        #expect(!nodes.isHeld("job"))
        nodes.reconnect(redlock)
        await lease?.release()
        await clock.advance(by: .seconds(10))
        try await redlock.withLock("job", waitingUpTo: .zero) { _ in }
        await redlock.shutdown()
    }

    @Test("waitForLoss returns the loss as soon as a manual clock passes the time of the loss")
    func waiter() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1, clock: clock))
        for _ in 0..<Self.rounds {
            let lease = try await redlock.acquire("job", ttl: .seconds(1), waitingUpTo: .zero, autoRenew: false)
            let waiter = immediateTask { await lease.waitForLoss() }
            await clock.advance(by: .milliseconds(950))
            waiter.cancel()
            #expect(await waiter.value?.code == .lost)
            await lease.release()
        }
        await redlock.shutdown()
    }

    @Test("waitForLoss returns the loss in a body that the loss cancels")
    func waiterInBody() async throws {
        let nodes = InMemoryNodes(1, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        await #expect(throws: RedlockError.self) {
            try await redlock.withLock("job", waitingUpTo: .zero) { lease in
                nodes.deleteKey("job")
                let waiter = immediateTask { await lease.waitForLoss() }
                await withTaskCancellationHandler {
                    await clock.advance(by: .seconds(10))
                } onCancel: {
                    waiter.cancel()
                }
                #expect(await waiter.value?.code == .lost)
            }
        }
        await redlock.shutdown()
    }
}
