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

    @Test("a leader that resumes after its lease expired releases it, and starts its first term with a new lease")
    func leader() async throws {
        struct Finished: Error {}
        let clock = ManualClock()
        let nodes = InMemoryNodes(1, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        let kinds = Locked<[Redlock.Event.Kind]>([])
        let first = try await redlock.acquire("r", waitingUpTo: .zero)
        redlock.observe { event in kinds.withLock { $0.append(event.kind) } }
        let executor = Executor()
        let leader = Task(executorPreference: executor) {
            try await redlock.lead("r") { term in
                #expect(term.number == 1 && term.lease.isValid)
                throw Finished()
            }
        }
        try await eventually("it is queued") { kinds.withLock { $0.contains(.queued) } }
        executor.queue.sync { executor.queue.suspend() }
        await first.release()
        try await eventually("it is granted") { kinds.withLock { $0.contains(.acquired) } }
        nodes.deleteKey("r")
        await clock.advance(by: .seconds(6))
        executor.queue.resume()
        await #expect(throws: Finished.self) { try await leader.value }
        #expect(kinds.withLock { $0.count { $0 == .acquired } == 2 && !$0.contains(.dropped) })
    }
}
