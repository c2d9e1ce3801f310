import RedlockTestSupport
import Testing

@testable import RedlockCLI

@Suite("Retry, skip or give up", .throttled(.computation))
struct RunDecisionTests {
    private static let delay = Duration.seconds(10)
    private static let hour = Duration.seconds(3_600)

    @Test(
        "A failed attempt is retried unless there is a reason against it",
        arguments: [
            (FailedAttempt(delay: delay, waitLeft: hour), nil),
            (FailedAttempt(delay: nil, waitLeft: hour), "no attempts left"),
            (FailedAttempt(delay: delay, waitLeft: delay), "--wait would expire"),
            (FailedAttempt(delay: delay, waitLeft: hour, obstacle: "input"), "input"),
            (FailedAttempt(delay: delay, waitLeft: hour, hasSurvivors: true), "processes of the failed attempt"),
        ] as [(FailedAttempt, String?)])
    func failed(attempt: FailedAttempt, reason: String?) {
        #expect(attempt.reasonToGiveUp.map { String($0.prefix(reason?.count ?? 0)) } == reason)
    }

    @Test("After the wait, a run is skipped if it is done, or is scheduled and running elsewhere")
    func expired() {
        #expect(ExpiredWait(isScheduled: false, isDone: true).reasonToGiveUp == nil)
        #expect(ExpiredWait(isScheduled: true, isRunningElsewhere: true).reasonToGiveUp == nil)
        #expect(
            ExpiredWait(isScheduled: false, isRunningElsewhere: true).reasonToGiveUp?.hasSuffix("timed out") == true)
        #expect(ExpiredWait(isScheduled: true, isNextRunDue: true).reasonToGiveUp?.hasSuffix("is due") == true)
    }
}
