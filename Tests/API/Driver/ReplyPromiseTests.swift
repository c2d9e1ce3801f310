import RedlockCore
import RedlockIO
import RedlockTestSupport
import Testing

@testable import Redlock

@Suite(.throttled(.tasks))
struct ReplyPromiseTests {
    @Test("An answer that is already there is returned without a wait")
    func earlyAnswer() async {
        let promise = ReplyPromise<Int>()
        promise.answer(1)
        #expect(await promise.wait(on: MachineTime()) { Issue.record("there is an answer") } == 1)
    }

    @Test("A waiting caller gets the first answer, and later answers are ignored")
    func firstAnswer() async {
        let promise = ReplyPromise<Int>()
        let answer = await promise.wait(on: MachineTime()) {
            promise.answer(1)
            promise.answer(2)
        }
        #expect(answer == 1)
        promise.answer(3)
    }

    @Test("A caller waits for an answer from another task")
    func laterAnswer() async {
        let promise = ReplyPromise<Int>()
        #expect(await promise.wait(on: MachineTime()) { Task { promise.answer(1) } } == 1)
    }
}

@Suite(.throttled(.tasks))
struct LockRequestTests {
    private static let refused = RedlockError(.heldByAnother, "held")

    private let request = LockRequest()

    private func take() throws -> Lease {
        let redlock = try Redlock(nodes: ["unix:///nowhere"])
        return try request.takeLease(Lease.self, of: "x", ttl: .seconds(1), from: redlock, driver: redlock.driver)
    }

    @Test("A request can be finished before its task waits")
    func finishedBefore() async throws {
        request.finish(.failure(Self.refused))?.resume()
        await Suspension.wait(on: MachineTime()) { request.suspend($0) }
        #expect(throws: Self.refused) { try take() }
    }

    @Test("A request can be finished while its task waits")
    func finishedMeanwhile() async throws {
        let finisher = Task { request.finish(.failure(Self.refused))?.resume() }
        await Suspension.wait(on: MachineTime()) { request.suspend($0) }
        _ = await finisher.value
        #expect(throws: Self.refused) { try take() }
    }
}
