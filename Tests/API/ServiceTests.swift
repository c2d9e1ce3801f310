import Redlock
import RedlockPlatform
import RedlockTesting
import Testing

@Suite("What a service needs", .timeLimit(.minutes(1)))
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

    @Test("run shuts the instance down at its signal, or when it is cancelled", arguments: [false, true])
    func run(hasSignal: Bool) async throws {
        let service = Task { hasSignal ? await redlock.run(until: signal.wait) : try await redlock.run() }
        try await redlock.withLock("r") { _ in }
        if hasSignal { signal.send() } else { service.cancel() }
        try await service.value
        let error = await #expect(throws: RedlockError.self) { try await redlock.withLock("r") { _ in } }
        #expect(error?.code == .shutDown)
    }

    @Test("the signal ends a wait for a lock, also in a nested call")
    func endsWait() async throws {
        nodes.occupy("r", for: .seconds(60))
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

    @Test("a body that runs at the signal finishes and may still lock, and no pause follows it")
    func finishesBody() async throws {
        var terms = 0
        try await redlock.withWaitsEnding(when: signal.wait) {
            try await redlock.lead("a", pause: .seconds(3_600)) { term in
                signal.send()
                await clock.advance(by: .seconds(30))
                #expect(term.lease.isValid && !Task.isCancelled)
                try await redlock.withLock("b") { _ in terms += 1 }
            }
        }
        #expect(terms == 1 && !nodes.isHeld("a"))
    }

    @Test("a cancellation is not taken for the signal")
    func cancelled() async throws {
        await #expect(throws: CancellationError.self) {
            try await redlock.withWaitsEnding(when: signal.wait) { throw CancellationError() }
        }
    }

    @Test("of three instances, one runs a scheduled job in each period")
    func schedule() async throws {
        let runs = Locked<[Resource]>([])
        let instances = try (0..<3).map { _ in try Redlock(nodes: nodes) }
        let loops = instances.map { redlock in
            Task {
                try await redlock.runOnSchedule("job", .every(.seconds(60))) { lease in
                    runs.withLock { $0.append(lease.resource) }
                }
            }
        }
        while runs.withLock({ $0.count }) < 5 {
            await clock.advance(by: .milliseconds(500))
            await Task.yield()
        }
        for instance in instances { await instance.shutdown() }
        for loop in loops {
            #expect(await #expect(throws: RedlockError.self) { try await loop.value }?.code == .shutDown)
        }
        #expect(runs.withLock { Set($0).count == $0.count })
    }

    @Test("an error of a scheduled job ends the loop, and another instance takes the run over")
    func failedRun() async throws {
        struct Broken: Error {}
        let (runs, other) = (Locked<[Resource]>([]), try Redlock(nodes: nodes))
        let time = Task { while !Task.isCancelled { await clock.advance(by: .milliseconds(200)) } }
        defer { time.cancel() }
        await withDiscardingTaskGroup { group in
            for redlock in [redlock, other] {
                group.addTask {
                    await #expect(throws: Broken.self) {
                        try await redlock.runOnSchedule("job", .cron("*/5 * * * *")) { lease in
                            runs.withLock { $0.append(lease.resource) }
                            throw Broken()
                        }
                    }
                }
            }
        }
        #expect(runs.withLock { $0.count == 2 && $0[0] == $0[1] })
    }

    @Test("a call that would wait for ever ends if the nodes refuse its user")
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

    @Test("once says how many nodes have the completion record if they are too few")
    func notRemembered() async throws {
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.once("job", run: ScheduledRun("1")) { _ in
                for node in nodes.prefix(2) { node.refuse(with: "OOM") }
                Task {
                    await nodes.wait { $0.keys(of: "job@1")[2]?.remaining ?? .zero > .seconds(60) }
                    await clock.advance(by: .seconds(31))
                }
                return
            }
        }
        #expect(error?.code == .notRemembered && error?.message.contains("only 1 of 3 nodes") == true)
    }
}
