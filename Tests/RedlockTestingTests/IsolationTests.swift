import Platform
import Redlock
import RedlockTesting
import Testing

@Suite("A body runs where its caller is", .timeLimit(.minutes(1)))
struct IsolationTests {
    enum Call: CaseIterable {
        case withLock, reentrant, withLockIfAvailable, withPermit, once, lead
    }

    /// Not `Sendable`, as many connections to databases.
    private final class Connection {
        var statements = 0
        var threads: Set<pthread_t> = []
    }

    private actor Worker {
        let redlock: Redlock
        let connection = Connection()
        var count = 0

        init(_ redlock: Redlock) { self.redlock = redlock }

        var statements: Int { connection.statements }
        var threads: Set<pthread_t> { connection.threads }
        var thread: pthread_t { pthread_self() }

        func work(by call: Call) async throws {
            try await IsolationTests.lock(by: call, redlock, connection, on: self)
        }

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
            try await redlock.withLock("job") { _ in
                count += 1
                try await Task.sleep(for: .seconds(3_600))
            }
        }
    }

    /// The hard case: a function without an actor of its own, whose bodies would not go to the actor by themselves.
    private static func lock(
        by call: Call, _ redlock: Redlock, _ connection: Connection, on worker: Worker
    ) async throws {
        func execute() async {
            worker.preconditionIsolated()
            connection.threads.insert(pthread_self())
            await Task.yield()
            worker.preconditionIsolated()
            connection.threads.insert(pthread_self())
            connection.statements += 1
        }
        switch call {
        case .withLock: try await redlock.withLock("r") { _ in await execute() }
        case .reentrant:
            try await redlock.withLock("r") { _ in
                try await redlock.withLock("r", reentrant: true) { _ in await execute() }
            }
        case .withLockIfAvailable: try await redlock.withLockIfAvailable("r") { _ in await execute() }
        case .withPermit: try await redlock.withPermit("r", of: 2) { _ in await execute() }
        case .once: try await redlock.once("r", slot: Slot("1")) { _ in await execute() }
        case .lead:
            let candidacy = Candidacy()
            try await redlock.lead("r", candidacy: candidacy) { _ in
                await execute()
                candidacy.withdraw()
            }
        }
    }

    @Test("on the caller's actor, with a value that is not Sendable", arguments: Call.allCases)
    func onActor(_ call: Call) async throws {
        try await Redlock.withClient(nodes: InMemoryNodes(3, clock: ManualClock())) { redlock in
            let worker = Worker(redlock)
            try await worker.work(by: call)
            #expect(await worker.statements == 1)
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
            nodes.takeAway("job")
            await clock.advance(by: .seconds(4))
            let error = await #expect(throws: RedlockError.self) { try await work.value }
            #expect(error?.code == .lost)
        }
    }

    @Test("not on the coordinator's thread, even if the actor's caller prefers it", arguments: Call.allCases)
    func offLoop(_ call: Call) async throws {
        try await Redlock.withClient(nodes: InMemoryNodes(3, clock: ManualClock())) { redlock in
            let loop = await Task(executorPreference: redlock.taskExecutor) { pthread_self() }.value
            let worker = Worker(redlock)
            try await Task(executorPreference: redlock.taskExecutor) { try await worker.work(by: call) }.value
            #expect(await !worker.threads.contains(loop))
        }
    }

    @Test("the coordinator's thread runs no actor, because a body may be among the actor's jobs")
    func noActorOnLoop() async throws {
        try await Redlock.withClient(nodes: InMemoryNodes(3, clock: ManualClock())) { redlock in
            let worker = Worker(redlock)
            let (before, onActor, after) = await Task(executorPreference: redlock.taskExecutor) {
                (pthread_self(), await worker.thread, pthread_self())
            }.value
            #expect(onActor != before)
            #expect(after == before)
        }
    }
}
