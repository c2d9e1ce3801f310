import Redlock
import RedlockTesting
import Testing

@Suite("A task that is started in a body, and joins its lease", .timeLimit(.minutes(1)))
struct JoinedTaskTests {
    private struct Broken: Error {}

    private let clock: ManualClock
    private let nodes: InMemoryNodes
    private let redlock: Redlock

    init() throws {
        clock = ManualClock()
        nodes = InMemoryNodes(3, clock: clock)
        redlock = try Redlock(nodes: nodes)
    }

    /// Starts a call of `withLock` whose body starts a task that joins it. Returns when `inner` has begun.
    ///
    /// - Parameter rest: What the outer body does after that.
    private func start(
        inner: @escaping @Sendable (Lease) async throws -> Void = { _ in try await Task.sleep(for: .seconds(3_600)) },
        rest: @escaping @Sendable (Lease) async throws -> Void = { _ in }
    ) async throws -> (outer: Task<Void, any Error>, inner: Task<Void, any Error>) {
        let (tasks, started) = AsyncStream.makeStream(of: Task<Void, any Error>.self)
        let outer = Task { [redlock] in
            try await redlock.withLock("a") { lease in
                let (wait, begun) = AsyncStream.makeStream(of: Void.self)
                let task = Task {
                    try await redlock.withLock("a", reentrant: true) { lease in
                        begun.finish()
                        try await inner(lease)
                    }
                }
                for await _ in wait {}
                started.yield(task)
                try await rest(lease)
            }
        }
        return (outer, try #require(await tasks.first { _ in true }))
    }

    @Test("keeps the lock after the outer body has returned")
    func keeps() async throws {
        let (wait, go) = AsyncStream.makeStream(of: Void.self)
        let (outer, inner) = try await start(inner: { lease in
            for await _ in wait {}
            #expect(lease.isValid && !Task.isCancelled)
        })
        await clock.advance(by: .seconds(30))
        #expect(nodes.isHeld("a"))
        go.finish()
        try await inner.value
        try await outer.value
        #expect(!nodes.isHeld("a"))
    }

    @Test("is cancelled by a loss while the outer body goes on, and throws it")
    func loss() async throws {
        let (wait, go) = AsyncStream.makeStream(of: Void.self)
        let (outer, inner) = try await start(rest: { _ in await Task { for await _ in wait {} }.value })
        nodes.takeAway("a")
        await clock.advance(by: .seconds(4))
        let error = await #expect(throws: RedlockError.self) { try await inner.value }
        #expect(error?.code == .lost)
        go.finish()
        await #expect(throws: RedlockError.self) { try await outer.value }
    }

    @Test("is cancelled with the outer call")
    func cancelled() async throws {
        let (outer, inner) = try await start()
        outer.cancel()
        await #expect(throws: CancellationError.self) { try await inner.value }
        try await outer.value
    }

    @Test("is cancelled if the outer body throws")
    func fails() async throws {
        let (outer, inner) = try await start(rest: { _ in throw Broken() })
        await #expect(throws: CancellationError.self) { try await inner.value }
        await #expect(throws: Broken.self) { try await outer.value }
    }

    @Test("is cancelled by a release by hand, and throws `released`")
    func released() async throws {
        let (outer, inner) = try await start(rest: { await $0.release() })
        let error = await #expect(throws: RedlockError.self) { try await inner.value }
        #expect(error?.code == .released)
        try await outer.value
    }

    @Test("runs under a lock also if it races with the end of the outer body")
    func race() async throws {
        for _ in 0..<200 {
            let task = try await redlock.withLock("a", waitingUpTo: .seconds(60)) { [redlock] _ in
                Task {
                    try await redlock.withLock("a", waitingUpTo: .seconds(60), reentrant: true) { lease in
                        await Task.yield()
                        return lease.isValid
                    }
                }
            }
            #expect(try await task.value)
        }
    }

    @Test("is cancelled while the outer body waits for it", arguments: [false, true])
    func awaited(isLost: Bool) async throws {
        let (wait, begun) = AsyncStream.makeStream(of: Void.self)
        let outer = Task { [redlock] in
            try await redlock.withLock("a") { _ in
                try await Task {
                    try await redlock.withLock("a", reentrant: true) { lease in
                        begun.finish()
                        await lease.waitForLoss()
                        #expect(isLost || Task.isCancelled)
                    }
                }.value
            }
        }
        for await _ in wait {}
        if isLost {
            nodes.takeAway("a")
            await clock.advance(by: .seconds(4))
            await #expect(throws: RedlockError.self) { try await outer.value }
        } else {
            outer.cancel()
            try await outer.value
        }
        #expect(!nodes.isHeld("a"))
    }

    @Test("begins cancelled if it joins after the outer call has failed or was cancelled", arguments: [false, true])
    func late(outerThrows: Bool) async throws {
        let (outer, inner) = try await start(
            inner: { [redlock] lease in
                await lease.waitForLoss()
                let late = Task { try await redlock.withLock("a", reentrant: true) { _ in Task.isCancelled } }
                let isCancelled = try await late.value
                #expect(isCancelled)
            },
            rest: { _ in if outerThrows { throw Broken() } })
        if !outerThrows { outer.cancel() }
        try await inner.value
        _ = await outer.result
    }

    @Test("does not run its body if it is cancelled already")
    func cancelledCaller() async throws {
        try await redlock.withLock("a") { [redlock] lease in
            let task = Task {
                await lease.waitForLoss()
                try await redlock.withLock("a", reentrant: true) { _ in _ = Issue.record("the body ran") }
            }
            task.cancel()
            await #expect(throws: CancellationError.self) { try await task.value }
        }
    }

    @Test("leaves a slot undone by its error only if the body of `once` passes the error on", arguments: [false, true])
    func failsInSlot(isPassedOn: Bool) async throws {
        try? await redlock.once("job", slot: Slot("1")) { [redlock] lease in
            let task = Task { try await redlock.withLock(lease.resource, reentrant: true) { _ in throw Broken() } }
            if case .failure(let error) = await task.result, isPassedOn { throw error }
        }
        let ranAgain = try await redlock.once("job", slot: Slot("1")) { _ in true } ?? false
        #expect(ranAgain == isPassedOn)
    }
}
