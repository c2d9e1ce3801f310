import RedlockTestSupport
import Testing

@testable import RedlockJobs

/// The job is due every ten hours, and the latest run is number 10.
@Suite("A job's record beside its schedule", .throttled(.computation))
struct RunCheckTests {
    private static let minute: Int64 = 60_000

    private func attempt(run: Int64, _ outcome: RunAttempt.Outcome?, endMinute: Int64 = 1, isLast: Bool = false)
        -> RunAttempt
    {
        let due = run * 600 * Self.minute
        var attempt = RunAttempt(
            run: Run(name: "\(run)", times: DueTimes(every: 600 * Self.minute, offset: 0, at: due)), number: 1,
            holder: RunAttempt.Holder(name: "", lease: ""), startedAt: due)
        attempt.outcome = outcome
        attempt.endedAt = outcome.map { _ in due + endMinute * Self.minute }
        attempt.isLastAllowed = isLast
        return attempt
    }

    private func check(_ attempts: RunAttempt..., minute: Int64) -> RunCheck {
        var record = JobRecord()
        for attempt in attempts { record.add(attempt) }
        let now = (6_000 + minute) * Self.minute
        let due = DueTimes(every: 600 * Self.minute, offset: 0, at: now)
        return RunCheck(record, due: due, previous: 5_400 * Self.minute, at: now)
    }

    @Test("A success of the latest run, or of an early next one, is done; one from a wrong clock is not")
    func done() {
        let checks = [10, 11, 12].map { check(attempt(run: $0, .succeeded), minute: 59) }
        #expect(checks == [.done, .done, .overdue])
    }

    @Test("A run may take two hours or twice its last time, and wait ten minutes for each attempt")
    func underWay() {
        let previous = attempt(run: 9, .succeeded)
        #expect([10, 11].map { check(previous, minute: $0) } == [.underWay, .overdue])
        #expect([120, 121].map { check(previous, attempt(run: 10, nil), minute: $0) } == [.underWay, .overdue])
        let slow = attempt(run: 9, .succeeded, endMinute: 100)
        #expect([200, 201].map { check(slow, attempt(run: 10, nil), minute: $0) } == [.underWay, .overdue])
        #expect(check(attempt(run: 10, nil), minute: 120) == .underWay)
        let failure = attempt(run: 10, .failed(reason: ""), endMinute: 20)
        #expect([30, 31].map { check(previous, failure, minute: $0) } == [.underWay, .overdue])
        #expect(check(previous, attempt(run: 10, .failed(reason: ""), isLast: true), minute: 1) == .overdue)
        #expect(check(previous, attempt(run: 10, .interrupted, isLast: true), minute: 1) == .underWay)
    }

    @Test("A job whose previous run is not done is overdue, even while it runs")
    func neverSucceeds() {
        #expect(check(minute: 0) == .overdue)
        #expect(check(attempt(run: 8, .succeeded), attempt(run: 10, nil), minute: 0) == .overdue)
    }
}
