import Redlock
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("What a service needs", .timeLimit(.minutes(5)), .throttled(.tasks))
struct ServiceTests {
    /// Stands for a graceful shutdown.
    private struct Signal {
        private let pipe = AsyncStream.makeStream(of: Void.self)

        func send() { pipe.continuation.finish() }
        @Sendable func wait() async { for await _ in pipe.stream {} }
    }

    private let clock = ManualClock()
    private let nodes: InMemoryNodes
    private let redlock: Redlock
    private let signal = Signal()

    init() throws {
        nodes = InMemoryNodes(3, clock: clock)
        redlock = try Redlock(nodes: nodes)
    }

    @Test(
        "run(until:) shuts the client down at the shutdown signal, or when its task is cancelled",
        arguments: [false, true])
    func run(hasSignal: Bool) async throws {
        let service = Task { await redlock.run(until: signal.wait) }
        try await redlock.withLock("r", waitingUpTo: .zero) { _ in }
        if hasSignal { signal.send() } else { service.cancel() }
        await service.value
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.withLock("r", waitingUpTo: .zero) { _ in }
        }
        #expect(error?.code == .shutDown)
    }

    @Test("the shutdown signal ends a wait for a lock, even in a nested withWaitsEnding")
    func endsWait() async throws {
        nodes.holdAsAnotherClient("r", for: .seconds(60))
        let call = Task {
            try await redlock.withWaitsEnding(when: signal.wait) {
                try await redlock.withWaitsEnding(when: Signal().wait) {
                    try await redlock.lead("r") { _ in Issue.record("a term began") }
                }
            }
        }
        await nodes.wait { $0.waiters(for: "r") > 0 }
        signal.send()
        try await call.value
        #expect(await redlock.health.waiting == 0)
    }

    @Test("a running body continues after the shutdown signal, and can still acquire locks")
    func finishesBody() async throws {
        try await redlock.withWaitsEnding(when: signal.wait) {
            try await redlock.withLock("a", waitingUpTo: .zero) { lease in
                signal.send()
                await clock.advance(by: .seconds(30))
                #expect(lease.isValid && !Task.isCancelled)
                let hasLocked = try? await redlock.withLock("b", waitingUpTo: .zero) { _ in true }
                #expect(hasLocked == true)
            }
        }
    }

    @Test("the shutdown signal cancels a leader, which keeps its lock until it stops, and skips the pause")
    func endsTerm() async throws {
        try await redlock.withWaitsEnding(when: signal.wait) {
            try await redlock.lead("a", pause: .seconds(3_600)) { _ in
                signal.send()
                await Signal().wait()
                await clock.advance(by: .seconds(60))
                #expect(Task.isCancelled && nodes.isHeld("a"))
            }
        }
        #expect(!nodes.isHeld("a"))
    }

    @Test("a shutdown renews the lock of a body until that has stopped, and reports no loss")
    func slowStop() async throws {
        let events = redlock.events()
        let lease = try await redlock.acquire("by hand", waitingUpTo: .zero)
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.withLock("a", waitingUpTo: .zero) { _ in
                await redlock.shutdown()
                await clock.advance(by: .seconds(100))
                #expect(Task.isCancelled && nodes.isHeld("a") && !nodes.isHeld("by hand"))
                try Task.checkCancellation()
            }
        }
        await redlock.shutdown()
        #expect(error?.code == .shutDown && lease.loss?.code == .shutDown && !nodes.isHeld("a"))
        for await event in events { #expect(event.kind != .lost) }
    }

    @Test("a shutdown from a task that the body awaits returns at once", arguments: ["group", "task", "other client"])
    func shutdownFromChild(kind: String) async throws {
        let other = try Redlock(nodes: nodes)
        try await redlock.withLock("a", waitingUpTo: .zero) { [redlock] _ in
            switch kind {
            case "group": await withTaskGroup { $0.addTask { await redlock.shutdown() } }
            case "task": await Task { await redlock.shutdown() }.value
            default:
                try await Task { try await other.withLock("b", waitingUpTo: .zero) { _ in await redlock.shutdown() } }
                    .value
            }
            #expect(nodes.isHeld("a"))
        }
        #expect(!nodes.isHeld("a"))
    }

    @Test("a task that has outlived its body waits for the shutdown")
    func shutdownAfterBody() async throws {
        let (signals, signal) = AsyncStream.makeStream(of: Void.self)
        let task = try await redlock.withLock("a", waitingUpTo: .zero) { [redlock, nodes] _ in
            Task {
                for await _ in signals {}
                await redlock.shutdown()
                return nodes.isHeld("b")
            }
        }
        let lease = try await redlock.acquire("b", waitingUpTo: .zero)
        signal.finish()
        await lease.waitForLoss()
        await lease.release()
        #expect(await !task.value)
    }

    @Test("withLock returns the value of a body that finishes during a shutdown")
    func finishedWork() async throws {
        let value = try await redlock.withLock("a", waitingUpTo: .zero) { lease in
            await redlock.shutdown()
            await clock.advance(by: .seconds(100))
            #expect(lease.loss?.code == .shutDown)
            return "charged"
        }
        #expect(value == "charged" && !nodes.isHeld("a"))
    }

    @Test("a shutdown does not hide a loss that the release or a renewal finds", arguments: [0, 100])
    func lossDuringShutdown(seconds: Int) async throws {
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.withLock("a", waitingUpTo: .zero) { _ in
                await redlock.shutdown()
                await clock.advance(by: .seconds(1))
                nodes.deleteKey("a")
                await clock.advance(by: .seconds(seconds))
            }
        }
        #expect(error?.code == .lost)
    }

    @Test("withWaitsEnding rethrows a cancellation that the shutdown signal did not cause")
    func cancelled() async throws {
        await #expect(throws: CancellationError.self) {
            try await redlock.withWaitsEnding(when: signal.wait) { throw CancellationError() }
        }
    }

    @Test("if the credentials have worked before, NOPERM ends a wait only after 30 s", arguments: [25, 35])
    func deniedLater(seconds: Int) async throws {
        try await redlock.withLock("r", waitingUpTo: .zero) { _ in }
        for node in nodes { node.refuse(with: "NOPERM this user has no permissions") }
        let time = Task { while !Task.isCancelled { await clock.advance(by: .milliseconds(200)) } }
        defer { time.cancel() }
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("r", waitingUpTo: .seconds(seconds))
        }
        #expect(error?.code == (seconds < 30 ? .unavailable : .accessDenied))
    }

    @Test("lead and runOnSchedule fail with accessDenied if all nodes answer NOPERM")
    func denied() async throws {
        for node in nodes { node.refuse(with: "NOPERM this user has no permissions") }
        let time = Task { while !Task.isCancelled { await clock.advance(by: .milliseconds(200)) } }
        defer { time.cancel() }
        let leader = await #expect(throws: RedlockError.self) { try await redlock.lead("r") { _ in } }
        let job = await #expect(throws: RedlockError.self) {
            try await redlock.runOnSchedule("r", .every(.seconds(60))) { _ in }
        }
        #expect(leader?.code == .accessDenied && job?.code == .accessDenied)
    }

    @Test("a leader that stands by logs nothing above the debug level, and an outage is a warning")
    func severity() async throws {
        nodes.holdAsAnotherClient("r", for: .seconds(3_600))
        let events = redlock.events()
        let standby = immediateTask { try await redlock.lead("r") { _ in } }
        await clock.advance(by: .seconds(30))
        nodes[0].stop()
        await clock.advance(by: .seconds(1))
        let first = await events.first { $0.severity >= .info && $0.kind != .nodeAvailable }
        #expect(first?.kind == .nodeUnavailable && first?.severity == .warning)
        standby.cancel()
    }
}
