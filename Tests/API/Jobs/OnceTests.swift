import Redlock
import RedlockAdmin
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("What the caller of `once` is told", .timeLimit(.minutes(1)), .throttled(.tasks))
struct OnceTests {
    private struct Broken: Error {}

    private let clock = ManualClock()
    private let nodes: InMemoryNodes
    private let redlock: Redlock
    private let run = "1"

    init() throws {
        nodes = InMemoryNodes(1, clock: clock)
        redlock = try Redlock(nodes: nodes)
    }

    @Test("The body's error is thrown, even if the lock or the record is lost", arguments: [false, true])
    func failure(losesKey: Bool) async {
        await #expect(throws: Broken.self) {
            try await redlock.once("job", run: run, waitingUpTo: .zero) { _ in
                if losesKey { nodes.deleteKey("job") } else { nodes[0].refuse(with: "OOM") }
                throw Broken()
            }
        }
    }

    @Test("A lost lock is reported, although the success is stored")
    func lostBeforeSuccess() async throws {
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.once("job", run: run, waitingUpTo: .zero) { _ in nodes.deleteKey("job") }
        }
        #expect(error?.code == .lost)
        #expect(try await redlock.once("job", run: run, waitingUpTo: .zero) { _ in true } == nil)
    }

    @Test("The event of a failed attempt says whether it was the last", arguments: [1, 2])
    func lastAttempt(attempts: Int) async throws {
        let codes = Locked<[RedlockError.Code?]>([])
        var configuration = Redlock.Configuration()
        configuration.observe { event in
            if event.kind == .runFailed { codes.withLock { $0.append(event.code) } }
        }
        let observed = try Redlock(nodes: nodes, configuration: configuration)
        await #expect(throws: Broken.self) {
            try await observed.once("job", run: run, waitingUpTo: .zero, policy: JobPolicy(attempts: attempts)) { _ in
                throw Broken()
            }
        }
        try await eventually("the event comes") { codes.withLock { !$0.isEmpty } }
        #expect(codes.withLock { $0 } == [attempts == 1 ? .attemptsExhausted : nil])
    }

    @Test("The record has the type of the body's error, and only the process's event has its text")
    func errorText() async throws {
        struct RequestFailed: Error { let url = "https://rates?key=hunter2" }
        let reasons = Locked<[String]>([])
        var configuration = Redlock.Configuration()
        configuration.observe { event in
            if event.kind == .runFailed { reasons.withLock { $0.append(event.reason ?? "") } }
        }
        let observed = try Redlock(nodes: nodes, configuration: configuration)
        await #expect(throws: RequestFailed.self) {
            try await observed.once("job", run: run, waitingUpTo: .zero) { _ in throw RequestFailed() }
        }
        try await eventually("the event has the text") { reasons.withLock { $0.first?.contains("hunter2") == true } }
        #expect(try await redlock.jobStatus(of: "job")?.lastFailure?.failure == "threw OnceTests.RequestFailed")
    }

    @Test("`once` refuses a name of more than 512 bytes")
    func longName() async throws {
        try await redlock.once(String(repeating: "a", count: 512), run: run, waitingUpTo: .zero) { _ in }
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.once(String(repeating: "a", count: 513), run: run, waitingUpTo: .zero) { _ in }
        }
        #expect(error?.code == .invalidArgument)
    }

    @Test("`once` skips a run that succeeded during its wait, even if a third client got the lock")
    func doneWhileWaiting() async throws {
        let rival = try Redlock(nodes: nodes)
        let late = try Redlock(nodes: nodes)
        let calls = try await redlock.once("job", run: run, waitingUpTo: .zero) { _ in
            let lock = Task { try await rival.acquire("job", waitingUpTo: .seconds(5)) }
            await nodes.wait { $0.queueLength(of: "job") == 1 }
            await clock.advance(by: .milliseconds(10))
            let job = Task { try await late.once("job", run: run, waitingUpTo: .seconds(5)) { _ in true } }
            await nodes.wait { $0.queueLength(of: "job") == 2 }
            return (lock: lock, job: job)
        }
        await clock.advance(by: .seconds(6))
        #expect(try await calls?.job.value == nil)
        try await #require(calls).lock.value.release()
    }

    @Test("A job's time limit has no effect once the run has ended")
    func timeLimitAfterEnd() async throws {
        let lease = try await redlock.once(
            "job", run: run, waitingUpTo: .zero, policy: JobPolicy(timeLimit: .seconds(5))
        ) { $0.lease }
        await clock.advance(by: .seconds(6))
        #expect(try #require(lease).loss == nil)
    }

    @Test("`once` rethrows a heldByAnother error from its body instead of treating the run as done")
    func innerDone() async throws {
        let inner = RedlockError(.heldByAnother, "held", resource: "inner")
        await #expect(throws: inner) {
            try await redlock.once("job", run: "1", waitingUpTo: .zero) { _ in throw inner }
        }
    }

    @Test("a completed run is remembered until the next is due")
    func longPeriod() async throws {
        let run = try Schedule.every(.seconds(30 * 86_400)).dueRun()
        try await redlock.once("job", run: run, waitingUpTo: .zero) { _ in }
        await clock.advance(by: .seconds(60))
        #expect(try await redlock.once("job", run: run, waitingUpTo: .zero) { _ in true } == nil)
    }

    @Test("a run whose task was cancelled is not done, although its body returns")
    func cancelledRun() async throws {
        let (started, start) = AsyncStream<Void>.makeStream()
        let task = Task {
            try await redlock.once("job", run: "1", waitingUpTo: .zero) { _ in
                start.finish()
                try? await Task.sleep(for: .seconds(600))
            }
        }
        for await _ in started {}
        task.cancel()
        await #expect(throws: CancellationError.self) { try await task.value }
        #expect(try await redlock.once("job", run: "1", waitingUpTo: .zero) { _ in true } == true)
    }

    @Test("`once` throws, and does not return nil, while another process is still at the same run")
    func underWay() async throws {
        let other = try Redlock(nodes: nodes)
        try await redlock.once("job", run: "v1", waitingUpTo: .zero) { _ in
            let second = Task.detached { try await other.once("job", run: "v1", waitingUpTo: .zero) { _ in true } }
            let error = await #expect(throws: RedlockError.self) { try await second.value }
            #expect(error?.code == .heldByAnother)
        }
        await other.shutdown()
    }
}
