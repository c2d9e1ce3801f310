import Dispatch
import Redlock
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("A body runs where its caller is", .timeLimit(.minutes(5)), .throttled(.tasks))
struct IsolationTests {
    /// Not `Sendable`, as many connections to databases.
    private final class Connection {
        var statements = 0
    }

    private actor Worker {
        let redlock: Redlock
        let connection = Connection()
        var count = 0

        init(_ redlock: Redlock) { self.redlock = redlock }

        var statements: Int { connection.statements }

        func add() async throws {
            let used = try await redlock.withLock("sum", waitingUpTo: .seconds(60)) { _ in
                let read = count
                await Task.yield()
                count = read + 1
                return connection
            }
            used.statements += 1
        }

        func hang() async throws {
            try await redlock.withLock("job", waitingUpTo: .zero) { _ in
                count += 1
                try await Task.sleep(for: .seconds(3_600))
            }
        }
    }

    @Test("tasks of one actor change its properties under the lock, and return a value that is not Sendable")
    func properties() async throws {
        try await Redlock.withClient(nodes: InMemoryNodes(3, clock: ManualClock())) { redlock in
            let worker = Worker(redlock)
            try await withThrowingDiscardingTaskGroup { group in
                for _ in 0..<20 { group.addTask { for _ in 0..<10 { try await worker.add() } } }
            }
            #expect(await worker.count == 200)
            #expect(await worker.statements == 200)
        }
    }

    @Test("a loss cancels a body on an actor")
    func loss() async throws {
        let clock = ManualClock()
        let nodes = InMemoryNodes(3, clock: clock)
        try await Redlock.withClient(nodes: nodes) { redlock in
            let worker = Worker(redlock)
            let work = Task { try await worker.hang() }
            while await worker.count == 0 { await Task.yield() }
            nodes.deleteKey("job")
            await clock.advance(by: .seconds(6))
            let error = await #expect(throws: RedlockError.self) { try await work.value }
            #expect(error?.code == .lost)
        }
    }

    @Test("a body runs on the caller's preferred task executor")
    func executorPreference() async throws {
        final class Executor: TaskExecutor {
            let queue = DispatchQueue(label: "preferred")

            func enqueue(_ job: consuming ExecutorJob) {
                let job = UnownedJob(job)
                queue.async { unsafe job.runSynchronously(on: self.asUnownedTaskExecutor()) }
            }
        }
        let executor = Executor()
        let redlock = try Redlock(nodes: InMemoryNodes(3))
        let task = Task(executorPreference: executor) {
            try await redlock.withLock("r", waitingUpTo: .zero) { _ in
                dispatchPrecondition(condition: .onQueue(executor.queue))
            }
        }
        try await task.value
        await redlock.shutdown()
    }
}
