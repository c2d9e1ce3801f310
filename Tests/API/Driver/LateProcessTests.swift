import Redlock
import RedlockCore
import RedlockIO
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("A process that did not run for a while", .timeLimit(.minutes(1)), .throttled(.tasks))
struct LateProcessTests {
    @Test("A node gets its whole timeout for a command that was written late")
    func lateWrite() async throws {
        var configuration = Redlock.Configuration()
        configuration.nodeTimeout = .milliseconds(200)
        configuration.maximumAttempts = 1
        let writtenAt = Locked<ContinuousClock.Instant?>(nil)
        func delayAndDrop(_ command: Command) -> Bool {
            if case .acquire = command.verb {
                usleep(200_000)
                writtenAt.withLock { $0 = .now }
            }
            return writtenAt.withLock { $0 == nil }
        }
        let redlock = try Redlock(nodes: ["a"], databases: ["a"], configuration: configuration) { loop, _ in
            InterceptedTransport(to: InMemoryNodes(1), loop: loop, shouldSend: delayAndDrop)
        }
        await #expect(throws: RedlockError.self) { try await redlock.acquire("r", waitingUpTo: .zero) }
        let start = try #require(writtenAt.withLock { $0 })
        #expect(start.duration(to: .now) >= configuration.nodeTimeout)
        await redlock.shutdown()
    }

    @Test(
        "A suspension that only the wall clock shows is subtracted from the lease's remaining time",
        arguments: [(10, 19), (40, 0)] as [(Int64, Int64)])
    func suspension(seconds: Int64, secondsLeft: Int64) async throws {
        let clock = ManualClock()
        let nodes = InMemoryNodes(1, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        let lease = try await redlock.acquire("r", ttl: .seconds(30), waitingUpTo: .zero)
        nodes[0].hang()
        clock.time.stepWallClock(byMicroseconds: seconds * 1_000_000)
        await clock.advance(by: .zero)
        #expect(lease.remaining.components.seconds == secondsLeft)
    }
}
