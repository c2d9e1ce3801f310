import Redlock
import RedlockIO
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("The pause of a leader between two terms", .timeLimit(.minutes(1)), .throttled(.tasks))
struct LeaderPauseTests {
    private let clock: ManualClock
    private let nodes: InMemoryNodes
    private let redlock: Redlock
    private let terms = Locked(0)

    init() throws {
        clock = ManualClock()
        nodes = InMemoryNodes(3, clock: clock)
        redlock = try Redlock(nodes: nodes)
    }

    /// Starts a leader that pauses for 60 to 90 minutes. Returns when its first term has ended.
    private func start() async -> Task<Void, any Error> {
        let (wait, ended) = AsyncStream.makeStream(of: Void.self)
        redlock.observe { if $0.kind == .released { ended.finish() } }
        let leader = Task {
            try await redlock.lead("a", pause: .seconds(3_600)) { term in terms.withLock { $0 = term.number } }
        }
        for await _ in wait {}
        return leader
    }

    @Test("the pause between leader terms follows a manual clock")
    func manualClock() async throws {
        let leader = await start()
        await clock.advance(by: .seconds(3_599))
        #expect(terms.withLock { $0 } == 1)
        try await eventually("the next term begins") {
            await clock.advance(by: .seconds(600))
            return terms.withLock { $0 } > 1
        }
        leader.cancel()
        await #expect(throws: CancellationError.self) { try await leader.value }
    }

    @Test("the pause between leader terms has a jitter of up to half its length")
    func jitter() async throws {
        let starts = Locked<[Duration]>([])
        let leader = immediateTask {
            try await clock.time.run(.schedule, isolation: nil) {
                try await redlock.lead("a", pause: .seconds(2)) { _ in
                    starts.withLock { $0.append(.microseconds(clock.time.wallMicroseconds)) }
                }
            }
        }
        await clock.advance(by: .seconds(60))
        leader.cancel()
        await #expect(throws: CancellationError.self) { try await leader.value }
        let pauses = starts.withLock { zip($0.dropFirst(), $0).map { $0 - $1 } }
        #expect(pauses.allSatisfy((Duration.seconds(2) ... .seconds(3)).contains), "\(pauses)")
        #expect(Set(pauses).count > 10)
    }

    @Test("a shutdown ends the pause between leader terms")
    func shutdown() async throws {
        let leader = await start()
        await redlock.shutdown()
        let error = await #expect(throws: RedlockError.self) { try await leader.value }
        #expect(error?.code == .shutDown)
    }

    @Test("health counts a leader as waiting during the pause between terms")
    func counts() async throws {
        let leader = await start()
        #expect(await redlock.health.waiting == 1)
        leader.cancel()
        await #expect(throws: CancellationError.self) { try await leader.value }
        #expect(await redlock.health.waiting == 0)
    }
}
