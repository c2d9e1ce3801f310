import Redlock
import RedlockIO
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("A job that is due each minute, on three instances with deploys, crashes and failing bodies", .throttled(.tasks))
struct JobWeekTests {
    private struct Broken: Error {}

    private let clock = ManualClock()
    private let events = Locked<[Redlock.Event]>([])
    private let working = Locked(0)

    /// The faults have periods that are prime, so they meet in all combinations.
    @Sendable private func body(_ run: JobRun<Lease>) async throws {
        working.withLock { $0 += 1 }
        defer { working.withLock { $0 -= 1 } }
        #expect(working.withLock { $0 } == 1, "\(run.name) runs beside another")
        let minute = (run.dueTime?.millisecondsSince1970 ?? 0) / 60_000
        try await run.work(for: .seconds(minute.isMultiple(of: 43) ? 150 : 2))
        if minute.isMultiple(of: 17) || minute.isMultiple(of: 5) && run.attempt == 1 { throw Broken() }
    }

    /// CI simulates six hours. For a week, run
    /// `REDLOCK_TEST_JOB_DAYS=7 REDLOCK_TEST_SLOW=all swift test --filter JobWeekTests`.
    @Test(
        "across crashes and deploys, job runs never overlap, and each is done once, fails or is skipped",
        .slowInCI("simulates hundreds of runs"))
    func week() async throws {
        let days = unsafe getenv("REDLOCK_TEST_JOB_DAYS").flatMap { unsafe Int64(String(cString: $0)) }
        let minutes = days.map { $0 * 1_440 } ?? 360
        let nodes = InMemoryNodes(3, clock: clock)
        func start() throws -> JobInstance {
            try JobInstance(on: nodes, schedule: .every(.seconds(60)), events: events, body: body)
        }
        let first = clock.time.wallMicroseconds / 1_000
        var instances = try (0..<3).map { _ in try start() }
        await clock.advance(by: .seconds(1))
        for minute in 1...minutes {
            for index in instances.indices where minute.isMultiple(of: 13) {
                await instances[index].stop()
                instances[index] = try start()
            }
            await clock.advance(by: .zero)
            for index in instances.indices where minute.isMultiple(of: [7, 11, 19][index]) || minute.isMultiple(of: 31)
            {
                instances[index].kill()
                instances[index] = try start()
            }
            await clock.advance(by: .seconds(60))
        }
        await clock.advance(by: .seconds(300))
        for instance in instances { await instance.stop() }
        check(runs: (0..<minutes).map { ScheduledRun.name(at: first + $0 * 60_000) })
    }

    private func check(runs: [String]) {
        let events = events.withLock { $0 }
        let eventsOfRun = Dictionary(grouping: events, by: \.run)
        let skipped = events.filter { $0.kind == .runSkipped && $0.reason?.contains("continues with") == true }.map {
            ($0.run ?? "")..<String(($0.reason ?? "").suffix(runs[0].count))
        }
        for run in runs {
            let kinds = eventsOfRun[run, default: []].map(\.kind)
            let failures = kinds.count { $0 == .runFailed }
            let fromSuccess = kinds.drop { $0 != .runSucceeded }
            #expect(failures <= 7 && fromSuccess.count <= 1, "\(run): \(kinds)")
            #expect(
                !fromSuccess.isEmpty || failures > 0 || kinds.contains(.runSkipped)
                    || skipped.contains { $0.contains(run) }, "\(run): \(kinds)")
        }
        #expect(events.count { $0.kind == .runSucceeded } > runs.count * 3 / 4)
        #expect(
            Set(events.map(\.kind)).count == 6 && events.contains { $0.reason?.contains("the process died") == true })
    }
}
