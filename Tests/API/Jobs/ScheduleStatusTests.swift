import Redlock
import RedlockAdmin
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("A schedule on a clock that starts at a date", .timeLimit(.minutes(5)), .throttled(.tasks))
struct ScheduleStatusTests {
    @Test("A job for weekdays is done over the weekend, and overdue ten minutes after Monday's due time")
    func weekdays() async throws {
        let clock = ManualClock(startingAt: try #require(Redlock.Timestamp("2027-01-08T03:00Z")))
        let redlock = try Redlock(nodes: InMemoryNodes(1, clock: clock))
        let schedule = try Schedule.cron("0 3 * * MON-FRI", timeZone: "UTC")
        let before = try await redlock.jobStatus(of: "report", schedule: schedule)
        #expect(before.isOverdue && before.job == nil)
        _ = try await redlock.once("report", run: schedule.dueRun(on: redlock), waitingUpTo: .zero) { _ in }
        var seen: [String] = []
        for minutes in [72 * 60 - 1, 11, 1] {
            await clock.advance(by: .seconds(60 * minutes))
            seen.append(try await redlock.jobStatus(of: "report", schedule: schedule).description)
        }
        #expect(
            seen == [
                "run 2027-01-08T03:00Z is done; the next is due at 2027-01-11T03:00Z",
                "run 2027-01-11T03:00Z is under way; the next is due at 2027-01-12T03:00Z",
                "run 2027-01-11T03:00Z is overdue; the next is due at 2027-01-12T03:00Z",
            ])
    }

    @Test("A time that summer time skips is due right after the change")
    func summerTime() async throws {
        let clock = ManualClock(startingAt: try #require(Redlock.Timestamp("2027-03-28T01:55:00+01:00")))
        let events = Locked<[Redlock.Event]>([])
        let job = try JobInstance(
            on: InMemoryNodes(1, clock: clock), schedule: .cron("30 2 * * *", timeZone: "Europe/Berlin"),
            policy: JobPolicy(), events: events
        ) { _ in }
        await clock.advance(by: .seconds(600))
        await job.stop()
        #expect(events.withLock { $0.filter { $0.kind == .runSucceeded }.map(\.run) } == ["2027-03-28T01:00Z"])
    }

    @Test(
        "A text that is no time with an offset is refused",
        arguments: ["", "2027-03-28", "2027-03-28T01:00", "2027-02-30T00:30Z", "2027-03-28T00:30Zjunk"])
    func invalid(text: String) { #expect(Redlock.Timestamp(text) == nil) }
}
