import Redlock
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("A hard limit on the wait", .timeLimit(.minutes(2)), .throttled(.tasks))
struct WaitLimitTests {
    private let clock = ManualClock()

    @Test("The limit ends a wait for nodes that hang, and leaves no key")
    func hungNodes() async throws {
        let nodes = InMemoryNodes(3, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        for node in nodes { node.hang() }
        let call = immediateTask {
            await #expect(throws: RedlockError.self) {
                try await redlock.withWaitsEnding(after: .seconds(2)) {
                    try await redlock.withLock("r", waitingUpTo: .seconds(1)) { _ in Issue.record("the body ran") }
                }
            }
        }
        await clock.advance(by: .seconds(2))
        #expect(await call.value?.code == .unavailable)
        for node in nodes { node.resume() }
        await redlock.shutdown()
        #expect(!nodes.hasKey("r"))
    }

    @Test(
        "The limit ends the wait for a slow minority, which may have a record or a minimum hold",
        arguments: [true, false])
    func slowMinority(isJob: Bool) async throws {
        let nodes = InMemoryNodes(3, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        nodes[2].hang()
        let call = immediateTask {
            try await redlock.withWaitsEnding(after: .milliseconds(100)) { () -> Int? in
                if isJob { return try await redlock.once("r", run: "v1", waitingUpTo: .zero) { _ in 7 } }
                return try await redlock.withLock("r", .exclusive(holdingAtLeast: .seconds(60)), waitingUpTo: .zero) {
                    _ in 7
                }
            }
        }
        // No event shows that the call has begun to wait for the third node.
        await nodes.wait { $0.isHeld("r") }
        try await Task.sleep(for: .milliseconds(200))
        await clock.advance(by: .milliseconds(100))
        let error = await #expect(throws: RedlockError.self) { try await call.value }
        #expect(error?.code == .unavailable)
    }

    @Test("A body that has begun is not interrupted, and its value or error is passed on")
    func body() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1, clock: clock))
        func run(_ end: () throws -> Int) async throws -> Int {
            try await redlock.withWaitsEnding(after: .seconds(2)) {
                try await redlock.withLock("r", waitingUpTo: .zero) { _ in
                    await clock.advance(by: .seconds(3))
                    try Task.checkCancellation()
                    return try end()
                }
            }
        }
        #expect(try await run { 7 } == 7)
        await #expect(throws: CancellationError.self) { try await run { throw CancellationError() } }
        await redlock.shutdown()
    }
}
