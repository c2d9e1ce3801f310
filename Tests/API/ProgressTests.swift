import RedlockCore
import RedlockIO
import RedlockPlatform
import Testing

@testable import Redlock

@Suite struct ProgressTests {
    private func driver(defect: Defect?, observer: @escaping @Sendable (Redlock.Event) -> Void) throws -> Redlock {
        var configuration = Redlock.Configuration()
        configuration.observe(observer)
        return try Redlock(nodes: absentNodes(3), configuration: configuration, defect: defect)
    }

    private func timers(_ redlock: Redlock) async -> Int {
        let driver = redlock.driver
        return await withCheckedContinuation { continuation in
            driver.loop.perform { continuation.resume(returning: driver.timers) }
        }
    }

    @Test("An engine that stays due does not spin, and is reported once")
    func noSpin() async throws {
        let (reports, continuation) = AsyncStream.makeStream(of: Redlock.Event.self)
        let count = Locked(0)
        let redlock = try driver(defect: .retryInThePast) { event in
            guard event.kind == .noProgress else { return }
            count.withLock { $0 += 1 }
            continuation.yield(event)
        }
        let request = Task {
            try await redlock.acquire("x", ttl: .seconds(10), waitingUpTo: .seconds(3_600), autoRenew: false)
        }
        var iterator = reports.makeAsyncIterator()
        let report = try #require(await iterator.next())
        #expect(report.reason.contains("a lock is still due"))
        // Other turns run in between, as many as the machine can do. They must not make the timer fire sooner.
        let clock = ContinuousClock()
        let begin = clock.now
        let first = await timers(redlock)
        var last = first
        while last < first + 30 { last = await timers(redlock) }
        let most = Int(begin.duration(to: clock.now) / .milliseconds(10)) + 5
        #expect(last - first <= most, "\(last - first) timers, \(most) at most")
        #expect(count.withLock { $0 } == 1)
        request.cancel()
        _ = try? await request.value
        await redlock.shutdown()
    }

    @Test("An engine without a defect is not reported")
    func noReport() async throws {
        let count = Locked(0)
        let redlock = try driver(defect: nil) { event in
            if event.kind == .noProgress { count.withLock { $0 += 1 } }
        }
        _ = try? await redlock.acquire("x", ttl: .seconds(10), waitingUpTo: .milliseconds(300), autoRenew: false)
        await redlock.shutdown()
        #expect(count.withLock { $0 } == 0)
    }
}
