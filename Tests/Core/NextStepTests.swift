import RedlockCore
import RedlockTestSupport
import Testing

@testable import RedlockJobs

/// The run is due at 0 s, and the next one at 100 s. It has three attempts, and a retry delay of 10 s.
@Suite("Wait, retry, skip or give up", .throttled(.computation))
struct NextStepTests {
    private static let run = Run(name: "run", times: DueTimes(last: 0, next: 100_000))

    private static func request(_ retryMode: RunRequest.RetryMode) -> RunRequest {
        var request = RunRequest(run, attempts: 3, retryDelay: 10_000, retention: nil)
        request.retryMode = retryMode
        return request
    }

    private static func failed(_ number: Int, obstacle: String? = nil) -> RunRequest.Setback {
        .failed(
            RunAttempt(run: run, number: number, holder: .init(name: "", lease: ""), startedAt: 0), obstacle: obstacle)
    }

    private static let exhausted = RunRequest.Step.giveUp(reason: "no attempts left before the next run")
    private static let timedOut = RunRequest.Step.giveUp(reason: "the lock could not be acquired in time")

    @Test(
        "Only the attempts, the next due time and an obstacle end the retries of a scheduled run",
        arguments: [
            (.untilNextRun, failed(1), 89, .retry()), (.untilNextRun, failed(1), 90, exhausted),
            (.untilNextRun, failed(2), 79, .retry()), (.untilNextRun, failed(2), 80, exhausted),
            (.untilNextRun, failed(3), 0, exhausted),
            (.untilNextRun, failed(1, obstacle: "input"), 0, .giveUp(reason: "input")),
            (.untilNextRun, .notAcquired(running: 1), 0, .skip),
            (.untilNextRun, .notAcquired(), 99, timedOut),
            (.untilNextRun, .notAcquired(), 100, .giveUp(reason: "the next run is due")),
            (.endless, failed(3), 100, .retry()), (.endless, .notAcquired(), 100, .retry(after: 10_000)),
            (.oneAttempt, failed(1), 0, .giveUp(reason: nil)),
            (.whileRunningElsewhere, failed(1), 0, .giveUp(reason: nil)),
            (.oneAttempt, .notAcquired(running: 1), 0, .giveUp(reason: nil)),
        ] as [(RunRequest.RetryMode, RunRequest.Setback, Int64, RunRequest.Step)])
    func step(retryMode: RunRequest.RetryMode, setback: RunRequest.Setback, seconds: Int64, step: RunRequest.Step) {
        var request = Self.request(retryMode)
        #expect(request.nextStep(after: setback, at: seconds * 1_000) == step)
    }

    @Test("A named run waits until it has not been seen in progress for a whole wait")
    func looks() {
        var request = Self.request(.whileRunningElsewhere)
        #expect(request.lockWait(upTo: .seconds(36), at: 0) == .seconds(12))
        let steps = [false, false, true, false, false, false].map {
            request.nextStep(after: .notAcquired(running: $0 ? 1 : nil), at: 0)
        }
        #expect(steps == Array(repeating: .retry(), count: 5) + [.giveUp(reason: nil)])
    }

    @Test("Each wait for the lock has the whole limit, but a scheduler's process stops when the next run is due")
    func waits() {
        let waits = [0, 90_000, 200_000].map { Self.request(.untilNextRun).lockWait(upTo: .seconds(35), at: $0) }
        #expect(waits == [.seconds(35), .seconds(10), .seconds(1)])
        #expect(Self.request(.oneAttempt).lockWait(upTo: .seconds(35), at: 90_000) == .seconds(35))
    }
}
