import RedlockAdmin
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import Redlock

@Suite(.throttled(.tasks))
struct LifetimeTests {
    /// Sockets that do not exist, a port on which nobody listens, and one whose host needs a lookup.
    @Test(
        "A Redlock that was shut down is released from memory",
        arguments: [absentNodes(3), ["redis://127.0.0.1:1"], ["redis://localhost:1"]])
    func shutdown(nodes: [String]) async throws {
        weak var driver: Driver?
        do {
            let redlock = try Redlock(nodes: nodes)
            driver = redlock.driver
            _ = try? await redlock.acquire("x", ttl: .seconds(1), waitingUpTo: .zero, autoRenew: false)
            await redlock.shutdown()
        }
        // The loop's thread releases the driver when it ends.
        for _ in 0..<6_000 where driver != nil { try await Task.sleep(for: .milliseconds(10)) }
        #expect(driver == nil)
    }

    @Test("A quorum decides a release, and the shutdown waits for the slowest node")
    func slowestVote() async throws {
        let clock = ManualClock()
        let nodes = InMemoryNodes(3, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        let lease = try await redlock.acquire("report", waitingUpTo: .zero)
        await nodes.wait { $0.keys(of: "report").allSatisfy { $0 != nil } }
        nodes[2].delay(by: .milliseconds(100))
        await lease.release()
        #expect(nodes.keys(of: "report")[2] != nil)

        let time = Task {
            while !Task.isCancelled {
                try await Task.sleep(for: .milliseconds(1))
                await clock.advance(by: .milliseconds(1))
            }
        }
        await redlock.shutdown()
        #expect(!nodes.hasKey("report"))
        time.cancel()
    }

    @Test("withClient shuts down if its body throws")
    func scope() async throws {
        let nodes = InMemoryNodes(1, clock: ManualClock())
        struct Broken: Error {}
        var kept: Redlock?
        await #expect(throws: Broken.self) {
            try await Redlock.withClient(nodes: nodes) { redlock in
                kept = redlock
                throw Broken()
            }
        }
        let redlock = try #require(kept)
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.withLock("r", waitingUpTo: .zero) { _ in }
        }
        #expect(error?.code == .shutDown)
    }
}
