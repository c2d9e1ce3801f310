import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import Redlock

@Suite("A body that hangs is reported", .throttled(.tasks))
struct StillRunningTests {
    private let clock = ManualClock()
    private let nodes: InMemoryNodes
    private let redlock: Redlock
    private let warnings = Locked<[String]>([])

    init() throws {
        nodes = InMemoryNodes(1, clock: clock)
        var configuration = Redlock.Configuration()
        configuration.observe { [warnings] event in
            if event.kind == .stillRunning { warnings.withLock { $0.append(event.reason ?? "") } }
        }
        redlock = try Redlock(nodes: nodes, configuration: configuration)
    }

    @Test("A body that ignores its time limit is reported after 5 s", arguments: [14, 15])
    func timeLimit(seconds: Int) async throws {
        _ = try? await redlock.once("job", run: "1", waitingUpTo: .zero, policy: .init(timeLimit: .seconds(10))) { _ in
            await clock.advance(by: .seconds(seconds))
        }
        await clock.advance(by: .seconds(60))
        #expect(warnings.withLock { $0.map { $0.contains("time limit") } } == (seconds == 15 ? [true] : []))
    }

    @Test("A body that ignores the loss of its lock is reported")
    func loss() async throws {
        try? await redlock.withLock("r", waitingUpTo: .zero) { _ in
            nodes.deleteKey("r")
            await clock.advance(by: .seconds(60))
        }
        #expect(warnings.withLock { $0.count } == 1)
    }

    @Test("A body that ignores a shutdown is reported")
    func shutdown() async throws {
        try await redlock.withLock("r", waitingUpTo: .zero) { lease in
            await redlock.shutdown()
            await lease.waitForLoss()
            await clock.advance(by: .zero)
            await clock.advance(by: .seconds(6))
        }
        #expect(warnings.withLock { $0.count } == 1)
    }

    @Test("A scheduled run that lasts until the next one is due is reported", arguments: [50, 70])
    func nextRun(seconds: Int) async throws {
        let schedule = try Schedule.every(.seconds(60))
        let job = immediateTask {
            try await redlock.runOnSchedule("job", schedule) { try await $0.work(for: .seconds(seconds)) }
        }
        await clock.advance(by: .seconds(125))
        #expect(warnings.withLock { $0.contains { $0.contains("the next run is due") } } == (seconds == 70))
        job.cancel()
    }

    @Test("A cancelled job that blocks a shutdown is reported once, whatever cancelled it", arguments: [false, true])
    func blocksShutdown(isCancelledByCaller: Bool) async throws {
        let (gate, opening) = AsyncStream.makeStream(of: Void.self)
        let stubborn = Task { for await _ in gate {} }
        let hasBegun = Locked(false)
        let job = Task {
            try await redlock.once("job", run: "1", waitingUpTo: .zero) { _ in
                hasBegun.withLock { $0 = true }
                await stubborn.value
            }
        }
        try await eventually("the job has begun") { hasBegun.withLock { $0 } }
        if isCancelledByCaller { job.cancel() }
        // A service often shuts its client down twice: by a signal, and at the end of a scope.
        for _ in 1...2 {
            _ = immediateTask { await redlock.shutdown() }
            await clock.advance(by: .seconds(1))
        }
        await clock.advance(by: .seconds(60))
        #expect(warnings.withLock { $0.count } == 1)
        opening.finish()
        _ = await job.result
    }
}
