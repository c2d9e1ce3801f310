import Redlock
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

/// Code of the user blocks here until another lease has its signal. If the signal waits for that code, the wait times
/// out.
@Suite("Code that blocks at a loss", .timeLimit(.minutes(1)), .throttled(.tasks))
struct BlockingTests {
    /// Counts arrivals, for threads that block until there are enough.
    private struct Meeting {
        private let arrivals = Monitor(0)
        private let timeOuts = Locked(0)

        var isMissed: Bool { timeOuts.withLock { $0 > 0 } }

        func arrive() { arrivals.update { $0 += 1 } }

        func wait(for count: Int) {
            guard !isMissed, arrivals.wait(atMost: 20_000_000_000, for: { $0 >= count ? true : nil }) == nil else {
                return
            }
            timeOuts.withLock { $0 += 1 }
        }
    }

    /// Suspends until it is opened. Cancellation does not end the wait, so a blocked handler blocks no thread of the
    /// pool.
    private struct Gate {
        private let pipe = AsyncStream.makeStream(of: Void.self)
        private let waiting: Task<Void, Never>

        init() { waiting = Task { [pipe] in for await _ in pipe.stream {} } }

        func open() { pipe.continuation.finish() }
        func wait() async { await waiting.value }
    }

    private let nodes = InMemoryNodes(3)
    private let meeting = Meeting()
    private let gate = Gate()
    private let leases = Locked<[Lease]>([])

    /// Starts a body that waits for the gate. Returns when its cancellation handler is installed.
    private func hold(
        _ name: String, by redlock: Redlock, ttl: Duration = .seconds(60), isJoined: Bool = false,
        onCancel: @escaping @Sendable () -> Void
    ) async throws -> Task<Void, any Error> {
        let body: @Sendable (Lease) async -> Void = { lease in
            await withTaskCancellationHandler(
                operation: {
                    leases.withLock { $0.append(lease) }
                    await gate.wait()
                }, onCancel: onCancel)
        }
        let holder = Task {
            try await redlock.withLock(name, ttl: ttl, waitingUpTo: .seconds(30)) { lease in
                if isJoined {
                    try await redlock.withLock(name, waitingUpTo: .zero, reentrant: true, body)
                } else {
                    await body(lease)
                }
            }
        }
        try await eventually("the body runs") { leases.withLock { $0.last?.resource == Resource(name) } }
        return holder
    }

    private func expectLosses(of holders: [Task<Void, any Error>]) async {
        gate.open()
        for holder in holders {
            #expect(await #expect(throws: RedlockError.self) { try await holder.value }?.code == .lost)
        }
        #expect(!meeting.isMissed)
    }

    @Test("cancellation handlers delay neither other losses nor extensions", arguments: [false, true])
    func handlers(isJoined: Bool) async throws {
        let count = 8
        let redlock = try Redlock(nodes: nodes)
        let healthy = try await redlock.acquire("healthy", ttl: .seconds(60), waitingUpTo: .zero, autoRenew: false)
        var holders: [Task<Void, any Error>] = []
        for number in 0..<count {
            let holder = try await hold("r\(number)", by: redlock, isJoined: isJoined) {
                meeting.arrive()
                meeting.wait(for: count + 1)
            }
            holders.append(holder)
        }
        for lease in leases.withLock({ $0 }) {
            nodes.deleteKey(lease.resource)
            await #expect(throws: RedlockError.self) { try await lease.extend() }
        }
        await onOwnThread { meeting.wait(for: count) }
        try await healthy.extend()
        meeting.arrive()
        await expectLosses(of: holders)
        await healthy.release()
        await redlock.shutdown()
    }

    @Test("a cancellation handler around a wait for another lock delays no extension")
    func handlerAroundWait() async throws {
        let redlock = try Redlock(nodes: nodes)
        let healthy = try await redlock.acquire("healthy", ttl: .seconds(60), waitingUpTo: .zero, autoRenew: false)
        nodes.holdAsAnotherClient("busy", for: .seconds(60))
        let holder = Task {
            try await redlock.withLock("r", ttl: .seconds(60), waitingUpTo: .zero) { lease in
                leases.withLock { $0.append(lease) }
                try await withTaskCancellationHandler {
                    try await redlock.withLock("busy", waitingUpTo: .seconds(60)) { _ in }
                } onCancel: {
                    meeting.arrive()
                    meeting.wait(for: 2)
                }
            }
        }
        await nodes.wait { $0.waiters(for: "busy") == 1 }
        nodes.deleteKey("r")
        _ = try? await leases.withLock { $0[0] }.extend()
        await onOwnThread { meeting.wait(for: 1) }
        try await healthy.extend()
        meeting.arrive()
        await expectLosses(of: [holder])
        await healthy.release()
        await redlock.shutdown()
    }

    @Test("a cancellation handler around a call of a lease delays no extension", arguments: [false, true])
    func handlerAroundCall(isRelease: Bool) async throws {
        // No command times out on this clock.
        let nodes = InMemoryNodes(3, clock: ManualClock())
        let redlock = try Redlock(nodes: nodes)
        let healthy = try await redlock.acquire("healthy", ttl: .seconds(60), waitingUpTo: .zero, autoRenew: false)
        let lease = try await redlock.acquire("r", ttl: .seconds(60), waitingUpTo: .zero, autoRenew: false)
        for node in nodes { node.hang() }
        // It is suspended in the call when `immediate` returns.
        let caller = immediateTask {
            try await withTaskCancellationHandler {
                if isRelease { await lease.release() } else { try await lease.extend() }
            } onCancel: {
                meeting.arrive()
                meeting.wait(for: 2)
            }
        }
        try startThread { caller.cancel() }
        await onOwnThread { meeting.wait(for: 1) }
        for node in nodes { node.resume() }
        try await healthy.extend()
        meeting.arrive()
        try await caller.value
        await expectLosses(of: [])
        await lease.release()
        await healthy.release()
        await redlock.shutdown()
    }

    /// It takes a TTL of real time, because a manual clock waits for the coordinator.
    @Test("a lease expires on time while an observer blocks, and the loss is reported afterwards")
    func observer() async throws {
        let redlock = try Redlock(nodes: nodes)
        let first = try await redlock.acquire("first", ttl: .seconds(60), waitingUpTo: .zero, autoRenew: false)
        let lease = try await redlock.acquire("r", ttl: .seconds(2), waitingUpTo: .seconds(30), autoRenew: true)
        let waiter = immediateTask { await lease.waitForLoss() }
        redlock.observe { if $0.kind == .lost, $0.resource == "first" { meeting.wait(for: 1) } }
        _ = await redlock.health
        nodes.deleteKey("first")
        // This task's thread may take the turn that blocks.
        try startThread { _ = immediateTask { try await first.extend() } }
        try await eventually("the lease is not valid") { !lease.isValid }
        // A loss that the engine does not know would not stop the extensions.
        #expect(lease.loss == nil)
        #expect(lease.validUntil <= .now + .milliseconds(1))
        meeting.arrive()
        #expect(await waiter.value?.code == .lost)
        #expect(await redlock.health.leases == 0)
        await expectLosses(of: [])
        await first.release()
        await lease.release()
        await redlock.shutdown()
    }
}
