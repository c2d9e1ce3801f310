import RedlockCore
import RedlockTestSupport
import Testing

@testable import Redlock
@testable import RedlockJobs

@Suite("Whether a run is due, beside other clocks", .throttled(.tasks))
struct RunRequestTests {
    private func run(due: Int64) -> Run { Run(name: "\(due)", times: DueTimes(last: due, next: due + 60_000)) }

    private func failure(of run: Run, number: Int = 1, at end: Int64) -> RunAttempt {
        RunAttempt(
            run: run, number: number, holder: .init(name: "", lease: ""), startedAt: end, outcome: .failed(reason: ""),
            endedAt: end)
    }

    private func request(_ run: Run) -> RunRequest {
        RunRequest(run, attempts: 100, retryDelay: 5_000, retention: 1_000)
    }

    @Test("A run is superseded at the next due time, but not by a record from a clock that is ahead")
    func superseded() {
        var record = JobRecord()
        record.add(failure(of: run(due: 1_800_000), at: 1_800_000))
        let decisions = [59_999, 60_000].map { request(run(due: 0)).decide(after: nil, in: record, at: $0) }
        #expect(decisions == [.begin(attempt: 1), .decline(.tooLate)])
    }

    @Test("A run's record is kept until the next due time, plus two hours for clock skew")
    func lifetime() { #expect(request(run(due: 0)).lifetime == 7_260_000) }

    @Test("Without a job record, a run is skipped only if it was due before the schedule began")
    func firstRun() {
        var request = request(run(due: 0))
        request.scheduledSince = 0
        #expect(request.decide(after: nil, in: JobRecord(), at: 1) == .begin(attempt: 1))
        request.scheduledSince = 1
        #expect(request.decide(after: nil, in: JobRecord(), at: 1) == .decline(.notPending))
    }

    @Test("The record keeps the offset of the schedule's zone, and opens without one", arguments: [nil, -18_000])
    func storedOffset(offset: Int64?) {
        var record = JobRecord()
        record.version = 1
        record.add(failure(of: Run(name: "a", times: DueTimes(last: 0, next: 1), utcOffset: offset), at: 0))
        let value = record.value(under: [])
        #expect(JobRecord(value) == record && value.text.contains("utc_offset") == (offset != nil))
    }

    @Test("A stored record has a version, and no time that could overflow")
    func foreignRecord() throws {
        #expect(JobRecord(VersionedValue(version: 0, text: "{}")) == nil)
        let record = try #require(JobRecord(VersionedValue(version: 1, text: #"{"pending_from": \#(Int64.max)}"#)))
        #expect(record.pendingFrom == nil)
    }

    @Test("A process that starts a little early keeps the run that is about to be due")
    func earlyStart() throws {
        let due: Int64 = 1_800_000_000_000
        let timetable = try Schedule.every(.seconds(60)).timetable
        var request = try JobRequest(
            "job", run: timetable.run(startedAt: due - 1_000), of: timetable, ttl: .seconds(30), retention: .seconds(1),
            policy: JobPolicy(), configuration: Redlock.Configuration())
        request.moveOnIfSuperseded(at: due - 1_000)
        #expect(request.rules.run.times?.last == due)
    }

    @Test("The starting deadline does not stop a run that has begun")
    func deadline() {
        var request = request(run(due: 0))
        request.startingDeadline = 1_000
        let decisions = [nil, failure(of: request.run, at: 0)].map {
            request.decide(after: $0, in: JobRecord(), at: 9_000)
        }
        #expect(decisions == [.decline(.tooLate), .begin(attempt: 2)])
    }

    @Test("The retry delay is capped, ends with the period, and ignores a failure dated far in the future")
    func delay() {
        func decision(_ run: Run, number: Int, end: Int64) -> RunRequest.Decision {
            request(run).decide(after: failure(of: run, number: number, at: end), in: JobRecord(), at: 0)
        }
        #expect(decision(Run(name: "a"), number: 99, end: 0) == .decline(.backingOff(360_000)))
        #expect(decision(run(due: 0), number: 99, end: 0) == .decline(.backingOff(60_000)))
        #expect(decision(Run(name: "a"), number: 1, end: 86_400_000) == .begin(attempt: 2))
    }
}
