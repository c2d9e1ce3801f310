import Redlock
import RedlockCore
import RedlockIO
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

/// One process runs the job, so no other can retry in its place. The job is due every hour, first after 60 s.
@Suite("The retries of a job", .timeLimit(.minutes(5)), .throttled(.tasks))
struct JobRetryTests {
    private struct Broken: Error {}

    private let clock = ManualClock()
    private let nodes: InMemoryNodes
    private let events = Locked<[Redlock.Event]>([])

    init() { nodes = InMemoryNodes(3, clock: clock) }

    private func start(attempts: Int? = 2, _ body: @escaping JobInstance.Body = { _ in }) throws -> JobInstance {
        try JobInstance(
            on: nodes, schedule: .cron("31 * * * *", timeZone: "UTC"),
            policy: JobPolicy(attempts: attempts, retryDelay: .seconds(2)), events: events, body: body)
    }

    private func reported(_ kind: Redlock.Event.Kind) -> [Redlock.Event] {
        events.withLock { $0.filter { $0.kind == kind } }
    }

    @Test("A schedule retries a run that has lost its lock")
    func lostLock() async throws {
        let isFirst = Locked(true)
        let instance = try start { run in
            guard isFirst.withLock({ exchange(&$0, with: false) }) else { return }
            nodes.deleteKey("job")
            nodes.holdAsAnotherClient("job", for: .seconds(40))
            try await run.work(for: .seconds(1_000))
        }
        await clock.advance(by: .seconds(180))
        #expect(reported(.runStarted).count == 2)
        #expect(reported(.runSucceeded).map(\.run) == ["2023-11-14T22:31Z"])
        await instance.stop()
    }

    @Test("A schedule retries a body that throws, and doubles the pause up to six minutes")
    func backoff() async throws {
        let starts = Locked<[Int64]>([])
        let instance = try start(attempts: 11) { _ in
            starts.withLock { $0.append(clock.time.wallMicroseconds / 1_000_000) }
            throw Broken()
        }
        await clock.advance(by: .seconds(1_400))
        let pauses = starts.withLock { zip($0.dropFirst(), $0).map { $0 - $1 } }
        #expect(pauses == [2, 4, 8, 16, 32, 64, 128, 256, 360, 360])
        #expect(reported(.runDelayed).map(\.retryIn) == pauses.map { Duration.seconds($0) })
        await instance.stop()
    }

    @Test("A run that is due during an outage is done when the nodes are back")
    func outage() async throws {
        let instance = try start()
        await clock.advance(by: .seconds(50))
        for node in nodes { node.stop() }
        await clock.advance(by: .seconds(60))
        #expect(reported(.runStarted).isEmpty)
        for node in nodes { node.start() }
        await clock.advance(by: .seconds(60))
        #expect(reported(.runSucceeded).map(\.runAttempt) == [1])
        await instance.stop()
    }

    @Test("A schedule reports a record that stays unreadable for one TTL, and retries the run")
    func unreadableRecord() async throws {
        let instance = try start()
        await clock.advance(by: .seconds(50))
        let garbage = Command(
            .write(VersionedValue(version: 1, text: "no record"), milliseconds: 50_000),
            key: Array("job@2023-11-14T22:31Z:redlock-run".utf8), ownerID: .anonymous)
        _ = await instance.redlock.ask(.send([garbage]), inPartitionOf: Array("job".utf8))
        await clock.advance(by: .seconds(39))
        #expect(reported(.runFailed).isEmpty)
        await clock.advance(by: .seconds(30))
        #expect(reported(.runFailed).map(\.code) == [.unavailable])
        #expect(reported(.runSucceeded).map(\.runAttempt) == [1])
        await instance.stop()
    }

    @Test("A schedule notices within a minute that the wall clock has been set past a due time")
    func wallClock() async throws {
        let instance = try start()
        await clock.advance(by: .seconds(61))
        clock.time.stepWallClock(byMicroseconds: 3_550_000_000)
        // Only the client's clock is set.
        for node in nodes { node.setClock(ahead: .seconds(-3_550)) }
        await clock.advance(by: .seconds(60))
        #expect(reported(.runSucceeded).map(\.run) == ["2023-11-14T22:31Z", "2023-11-14T23:31Z"])
        await instance.stop()
    }

    @Test("Cancellation ends a schedule, between two runs and between two attempts", arguments: [30, 61])
    func cancellation(seconds: Int) async throws {
        let instance = try start { _ in throw Broken() }
        await clock.advance(by: .seconds(seconds))
        instance.task.cancel()
        await #expect(throws: CancellationError.self) { try await instance.task.value }
    }

    @Test("`once` makes one attempt per call, waits for the retry delay, and stops at the attempt limit")
    func once() async throws {
        let redlock = try Redlock(nodes: nodes)
        let starts = Locked<[Int64]>([])
        let policy = JobPolicy(attempts: 2, retryDelay: .seconds(20))
        @Sendable func call() async throws {
            try await clock.time.run(.schedule, isolation: nil) {
                try await redlock.once("job", run: "1", waitingUpTo: .zero, policy: policy) { _ in
                    starts.withLock { $0.append(clock.time.wallMicroseconds / 1_000_000) }
                    throw Broken()
                }
            }
        }
        await #expect(throws: Broken.self) { try await call() }
        let second = immediateTask { try await call() }
        await clock.advance(by: .seconds(30))
        await #expect(throws: Broken.self) { try await second.value }
        #expect(await #expect(throws: RedlockError.self) { try await call() }?.code == .attemptsExhausted)
        let times = starts.withLock { $0 }
        #expect(times.map { $0 - times[0] } == [0, 20])
    }

    @Test("By default, a scheduled run is retried six times, after 10 s at first")
    func defaults() async throws {
        let instance = try JobInstance(on: nodes, schedule: .cron("31 * * * *", timeZone: "UTC"), events: events) { _ in
            throw Broken()
        }
        await clock.advance(by: .seconds(1_500))
        #expect(reported(.runDelayed).map(\.retryIn) == [10, 20, 40, 80, 160, 320].map { Duration.seconds($0) })
        #expect(reported(.runFailed).last?.code == .attemptsExhausted)
        await instance.stop()
    }

    @Test("A failed run is reported as skipped when the next one is due before its retries are over")
    func superseded() async throws {
        let instance = try JobInstance(on: nodes, schedule: .cron("31,32 * * * *", timeZone: "UTC"), events: events) {
            _ in throw Broken()
        }
        await clock.advance(by: .seconds(130))
        #expect(reported(.runSkipped).map(\.run) == ["2023-11-14T22:31Z"])
        await instance.stop()
    }

    @Test("A named run stays done forever, also after a rerun that fails")
    func namedRun() async throws {
        let redlock = try Redlock(nodes: nodes)
        for version in [41, 42] { try await redlock.once("job", run: "v\(version)", waitingUpTo: .zero) { _ in } }
        await clock.advance(by: .seconds(3 * 86_400))
        await #expect(throws: Broken.self) {
            try await redlock.once("job", run: "v41", waitingUpTo: .zero, rerun: true) { _ in throw Broken() }
        }
        #expect(try await redlock.once("job", run: "v41", waitingUpTo: .zero) { $0.name } == nil)
        #expect(try await redlock.once("job", run: "v41", waitingUpTo: .zero, rerun: true) { $0.name } == "v41")
    }
}
