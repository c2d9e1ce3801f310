import Platform
import Redlock
import RedlockTesting
import TestSupport
import Testing

/// Code of the user blocks here until another lease has its signal. If the signal waits for that code, the wait times out.
@Suite("Code that blocks at a loss", .timeLimit(.minutes(1)))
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

    /// Suspends until it is opened. Cancellation does not end the wait, so a blocked handler blocks no thread of the pool.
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
                if isJoined { try await redlock.withLock(name, reentrant: true, body) } else { await body(lease) }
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
        // More than a pool has threads.
        let count = 100
        let redlock = try Redlock(nodes: nodes)
        let healthy = try await redlock.acquire("healthy", ttl: .seconds(60))
        var holders: [Task<Void, any Error>] = []
        for number in 0..<count {
            let holder = try await hold("r\(number)", by: redlock, isJoined: isJoined) {
                meeting.arrive()
                meeting.wait(for: count + 1)
            }
            holders.append(holder)
        }
        for lease in leases.withLock({ $0 }) {
            nodes.takeAway(lease.resource)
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
        let healthy = try await redlock.acquire("healthy", ttl: .seconds(60))
        nodes.occupy("busy", for: .seconds(60))
        let holder = Task {
            try await redlock.withLock("r", ttl: .seconds(60)) { lease in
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
        nodes.takeAway("r")
        _ = try? await leases.withLock { $0[0] }.extend()
        await onOwnThread { meeting.wait(for: 1) }
        try await healthy.extend()
        meeting.arrive()
        await expectLosses(of: [holder])
        await healthy.release()
        await redlock.shutdown()
    }

    /// It takes a ttl of real time, because a manual clock waits for the coordinator.
    @Test("an observer delays neither the cancellation of a body nor waitForLoss")
    func observer() async throws {
        var configuration = Redlock.Configuration()
        configuration.lossMargin = .seconds(1)
        configuration.observe { if $0.kind == .lost, $0.resource == "first" { meeting.wait(for: 2) } }
        let redlock = try Redlock(nodes: nodes, configuration: configuration)
        // The watchdog sleeps for this lease, and must wake earlier for the others.
        let long = try await hold("long", by: redlock) {}
        let first = try await redlock.acquire("first", ttl: .seconds(60))
        let plain = try await redlock.acquire("plain", ttl: .seconds(3), extendingItself: true)
        let waiter = Task {
            defer { meeting.arrive() }
            return await plain.waitForLoss()
        }
        let holder = try await hold("body", by: redlock, ttl: .seconds(3)) { meeting.arrive() }
        nodes.takeAway("first")
        // This task's thread may take the turn that blocks.
        await onOwnThread { _ = Task.immediate { try await first.extend() } }
        #expect(await waiter.value?.message.contains("blocks the coordinator") == true)
        await onOwnThread { meeting.wait(for: 2) }
        await expectLosses(of: [holder])
        try await long.value
        await first.release()
        await plain.release()
        await redlock.shutdown()
    }

    /// It takes more than a ttl of real time.
    @Test("a lease that is extended in time is not given up")
    func extended() async throws {
        let redlock = try Redlock(nodes: nodes)
        try await redlock.withLock("r", ttl: .seconds(2)) { lease in
            let end = lease.validUntil
            try await Task.sleep(until: end + .seconds(1))
        }
        gate.open()
        await redlock.shutdown()
    }
}
