import RedlockCore
import RedlockIO
import RedlockPlatform

@testable import Redlock
@testable import RedlockTesting

/// A process that runs the job `job` on a schedule, and can be stopped or killed.
final class JobInstance: Sendable {
    typealias Body = @Sendable (JobRun<Lease>) async throws -> Void

    let redlock: Redlock
    let task: Task<Void, any Error>
    private let isDead = Locked(false)

    /// - Parameter events: Gets the events about runs, while the process lives.
    init(
        on nodes: InMemoryNodes, schedule: Schedule, policy: JobPolicy = JobPolicy(), events: Locked<[Redlock.Event]>,
        body: @escaping Body
    ) throws {
        var configuration = Redlock.Configuration()
        configuration.observe { [isDead] event in
            if event.run != nil, !isDead.withLock({ $0 }) { events.withLock { $0.append(event) } }
        }
        let names = nodes.map(\.name)
        redlock = try Redlock(nodes: names, databases: names, configuration: configuration, time: nodes.time) {
            [isDead] loop, _ in
            InterceptedTransport(to: nodes, loop: loop) { _ in !isDead.withLock { $0 } }
        }
        task = immediateTask { [redlock] in try await redlock.runOnSchedule("job", schedule, policy: policy, body) }
    }

    deinit { task.cancel() }

    /// Ends the process as a deploy does.
    func stop() async {
        await redlock.shutdown()
        _ = await task.result
    }

    /// Ends the process without another word to the nodes.
    func kill() {
        isDead.withLock { $0 = true }
        task.cancel()
    }
}

extension JobRun {
    /// Takes this long on the client's clock.
    func work(for time: Duration) async throws {
        await Sleep(until: lease.driver.clock.now() + Nanoseconds(time)).wait(on: lease.driver)
        if Task.isCancelled || lease.driver.isShuttingDown.withLock({ $0 }) {
            await lease.waitForLoss()
            throw CancellationError()
        }
    }
}
