import Testing

@testable import Redlock

@Suite struct LifetimeTests {
    /// Sockets that do not exist, a port on which nobody listens, and one whose host needs a lookup.
    @Test(
        "A Redlock that was shut down is released from memory",
        arguments: [absentNodes(3), ["redis://127.0.0.1:1"], ["redis://localhost:1"]])
    func shutdown(nodes: [String]) async throws {
        weak var driver: Driver?
        do {
            let redlock = try Redlock(nodes: nodes)
            driver = redlock.driver
            _ = try? await redlock.acquire("x", ttl: .seconds(1), autoRenew: false)
            await redlock.shutdown()
        }
        // The loop's thread releases the driver when it ends.
        for _ in 0..<6_000 where driver != nil { try await Task.sleep(for: .milliseconds(10)) }
        #expect(driver == nil)
    }
}
