import Dispatch
import Redlock
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("A caller that continues late", .timeLimit(.minutes(1)), .throttled(.tasks))
struct LateCallerTests {
    private final class Executor: TaskExecutor {
        let queue = DispatchQueue(label: "caller")

        func enqueue(_ job: consuming ExecutorJob) {
            let job = UnownedJob(job)
            queue.async { unsafe job.runSynchronously(on: self.asUnownedTaskExecutor()) }
        }
    }

    @Test(
        "a caller that resumes after its lease expired acquires again, or fails if its wait is over",
        arguments: [600, 5])
    func acquire(wait: Int) async throws {
        let clock = ManualClock()
        let redlock = try Redlock(nodes: InMemoryNodes(3, clock: clock))
        let kinds = Locked<[Redlock.Event.Kind]>([])
        let first = try await redlock.acquire("r", ttl: .seconds(10), waitingUpTo: .zero, autoRenew: false)
        redlock.observe { event in kinds.withLock { $0.append(event.kind) } }
        let executor = Executor()
        let caller = Task(executorPreference: executor) {
            try await redlock.acquire("r", ttl: .seconds(10), waitingUpTo: .seconds(wait), autoRenew: false).isValid
        }
        try await eventually("it is queued") { kinds.withLock { $0.contains(.queued) } }
        executor.queue.sync { executor.queue.suspend() }
        await first.release()
        try await eventually("it is granted") { kinds.withLock { $0.contains(.acquired) } }
        await clock.advance(by: .seconds(11))
        executor.queue.resume()
        if wait > 11 {
            #expect(try await caller.value)
        } else {
            let error = await #expect(throws: RedlockError.self) { try await caller.value }
            #expect(error?.code == .expired)
        }
    }
}
