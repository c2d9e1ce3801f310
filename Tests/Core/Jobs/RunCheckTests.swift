import RedlockTestSupport
import Testing

@testable import RedlockJobs

/// The job is due every hour, and the latest run is that of hour 10.
@Suite("A job's record beside its schedule", .throttled(.computation))
struct RunCheckTests {
    private static let minute: Int64 = 60_000

    private func attempt(hour: Int64, _ outcome: RunAttempt.Outcome?, endMinute: Int64 = 1, isLast: Bool = false)
        -> RunAttempt
    {
        let due = hour * 60 * Self.minute
        var attempt = RunAttempt(
            run: Run(name: "\(hour)", times: DueTimes(every: 60 * Self.minute, offset: 0, at: due)), number: 1,
            holder: RunAttempt.Holder(name: "", lease: ""), startedAt: due)
        attempt.outcome = outcome
        attempt.endedAt = outcome.map { _ in due + endMinute * Self.minute }
        attempt.isLastAllowed = isLast
        return attempt
    }

    private func check(_ attempts: RunAttempt..., minute: Int64) -> RunCheck {
        var record = JobRecord()
        for attempt in attempts { record.add(attempt) }
        let now = (600 + minute) * Self.minute
        let due = DueTimes(every: 60 * Self.minute, offset: 0, at: now)
        return RunCheck(record, due: due, previous: 540 * Self.minute, at: now)
    }

    @Test("A success of the latest run, or of an early next one, is done; one from a wrong clock is not")
    func done() {
        let checks = [10, 11, 12].map { check(attempt(hour: $0, .succeeded), minute: 59) }
        #expect(checks == [.done, .done, .overdue])
    }

    @Test("A run may run for as long as it takes, and wait ten minutes for each attempt")
    func underWay() {
        let previous = attempt(hour: 9, .succeeded)
        #expect([10, 11].map { check(previous, minute: $0) } == [.underWay, .overdue])
        #expect(check(previous, attempt(hour: 10, nil), minute: 59) == .underWay)
        let failure = attempt(hour: 10, .failed(reason: ""), endMinute: 20)
        #expect([30, 31].map { check(previous, failure, minute: $0) } == [.underWay, .overdue])
        #expect(check(previous, attempt(hour: 10, .failed(reason: ""), isLast: true), minute: 1) == .overdue)
        #expect(check(previous, attempt(hour: 10, .interrupted, isLast: true), minute: 1) == .underWay)
    }

    @Test("A job whose previous run is not done is overdue, even while it runs")
    func neverSucceeds() {
        #expect(check(minute: 0) == .overdue)
        #expect(check(attempt(hour: 8, .succeeded), attempt(hour: 10, nil), minute: 0) == .overdue)
    }
}
