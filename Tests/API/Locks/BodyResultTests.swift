import Redlock
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("A loss keeps what the body did", .throttled(.tasks))
struct BodyResultTests {
    private struct Declined: Error {}

    enum Call: CaseIterable { case withLock, once }

    private let clock = ManualClock()

    private func error(of call: Call, by redlock: Redlock, _ body: () async throws -> Void) async -> RedlockError? {
        await #expect(throws: RedlockError.self) {
            switch call {
            case .withLock: try await redlock.withLock("r", waitingUpTo: .zero) { _ in try await body() }
            case .once: try await redlock.once("r", run: "1", waitingUpTo: .zero) { _ in try await body() }
            }
        }
    }

    @Test("`lost` tells a body that returned from one that threw", arguments: Call.allCases, [false, true])
    func lost(call: Call, isDeclined: Bool) async throws {
        let nodes = InMemoryNodes(1, clock: clock)
        let error = await error(of: call, by: try Redlock(nodes: nodes)) {
            nodes.deleteKey("r")
            await clock.advance(by: .seconds(30))
            if isDeclined { throw Declined() }
        }
        #expect(error?.code == .lost)
        let result = try #require(error?.bodyResult)
        if isDeclined { #expect(throws: Declined.self) { try result.get() } } else { try result.get() }
        #expect(
            error?.description.hasSuffix(isDeclined ? "the body threw: Declined()" : "the body had returned") == true)
    }

    @Test("A loss that only the release finds says that the body had returned", arguments: Call.allCases)
    func foundAtRelease(call: Call) async throws {
        let nodes = InMemoryNodes(1, clock: clock)
        let error = await error(of: call, by: try Redlock(nodes: nodes)) { nodes.deleteKey("r") }
        try #require(error?.bodyResult).get()
    }

    @Test("The loss of a nested lock is a failure of the outer body", arguments: Call.allCases)
    func nested(call: Call) async throws {
        let nodes = InMemoryNodes(1, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        let error = await error(of: call, by: redlock) {
            try await redlock.withLock("inner", waitingUpTo: .zero) { _ in nodes.deleteKey("inner") }
        }
        let inner = #expect(throws: RedlockError.self) { try error?.bodyResult?.get() }
        try #require(inner?.bodyResult).get()
    }

    @Test("`shutDown` keeps the error of the body, and has no result if no body ran", arguments: Call.allCases)
    func shutDown(call: Call) async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1, clock: clock))
        let during = await error(of: call, by: redlock) {
            await redlock.shutdown()
            try? await Task.sleep(for: .seconds(3_600))
            throw Declined()
        }
        #expect(during?.code == .shutDown)
        #expect(throws: Declined.self) { try during?.bodyResult?.get() }
        #expect(await error(of: call, by: redlock) {}?.bodyResult == nil)
    }
}
