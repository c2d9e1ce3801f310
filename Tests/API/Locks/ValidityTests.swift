import RedlockIO
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import Redlock

@Suite("A lease is valid only while it excludes others", .timeLimit(.minutes(1)), .throttled(.tasks))
struct ValidityTests {
    private let clock = ManualClock()
    private let nodes: InMemoryNodes
    private let redlock: Redlock

    init() throws {
        nodes = InMemoryNodes(1, clock: clock)
        redlock = try Redlock(nodes: nodes)
    }

    /// Suspends the machine for longer than the TTL. The node does not answer the renewal that follows.
    private func suspendMachine() async {
        nodes[0].hang()
        clock.time.stepWallClock(byMicroseconds: 40_000_000)
        await clock.advance(by: .zero)
    }

    @Test("A lease is invalid from the beginning of its release")
    func releasing() async throws {
        let lease = try await redlock.acquire("r", waitingUpTo: .zero)
        nodes[0].hang()
        let release = immediateTask { await lease.release() }
        #expect(!lease.isValid && lease.remaining == .zero)
        nodes[0].resume()
        _ = await release.value
    }

    @Test("A lease expires even if the event loop does not run")
    func stoppedLoop() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1))
        let lease = try await redlock.acquire("r", ttl: .seconds(2), waitingUpTo: .seconds(30), autoRenew: false)
        let mayContinue = Monitor(false)
        redlock.driver.loop.perform { _ = mayContinue.wait { $0 ? () : nil } }
        try await Task.sleep(until: lease.validUntil + .milliseconds(1))
        #expect(!lease.isValid && lease.remaining == .zero)
        mayContinue.update { $0 = true }
    }

    @Test("After a suspension of the machine, a lease is invalid until a renewal succeeds")
    func suspended() async throws {
        let lease = try await redlock.acquire("r", waitingUpTo: .zero)
        // The node's clock did not run either, so the key is still there.
        nodes[0].setClock(ahead: .seconds(-40))
        await suspendMachine()
        #expect(!lease.isValid && lease.loss == nil)
        let check = immediateTask { await lease.isValidAfterCheck() }
        nodes[0].resume()
        #expect(await check.value)
    }

    @Test("After a suspension of the machine, a nested body does not start under a lock that has expired")
    func nestedAfterSuspension() async throws {
        var hasStarted = false
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.withLock("r", waitingUpTo: .zero) { _ in
                await suspendMachine()
                // No event shows that a call is waiting.
                Task {
                    try await Task.sleep(for: .milliseconds(200))
                    nodes[0].resume()
                }
                try await redlock.withLock("r", waitingUpTo: .zero, reentrant: true) { _ in hasStarted = true }
            }
        }
        #expect(error?.code == .lost && !hasStarted)
    }
}
