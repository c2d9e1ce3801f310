public import Redlock
internal import RedlockJobs

/// The state of a job, compared with its schedule; see `Redlock.jobStatus(of:schedule:)`.
public struct ScheduleStatus: Hashable, Sendable {
    /// The time at which the latest run became due.
    public let lastDueTime: Redlock.Timestamp
    /// The time at which the next run becomes due.
    public let nextDueTime: Redlock.Timestamp
    /// The job's attempts; nil if the nodes have no record of the job.
    public let job: JobStatus?
    private let check: RunCheck

    /// Whether the latest due run has succeeded.
    public var isDone: Bool { check == .done }
    /// Whether the job needs attention. Alert on this property, and not on ``isDone``.
    ///
    /// A run that is not done is overdue if the run before it was missed, if it has waited for an attempt for ten
    /// minutes, or if an attempt has taken two hours and twice as long as the last success.
    public var isOverdue: Bool { check == .overdue }

    init(_ record: JobRecord, due: DueTimes, previous: Int64, at now: Int64) {
        lastDueTime = Redlock.Timestamp(millisecondsSince1970: due.last)
        nextDueTime = Redlock.Timestamp(millisecondsSince1970: due.next)
        job = JobStatus(record)
        check = RunCheck(record, due: due, previous: previous, at: now)
    }
}

extension ScheduleStatus: CustomStringConvertible {
    /// A one-line summary: `run 2026-12-01T03:00Z is done; the next is due at 2026-12-02T03:00Z`.
    public var description: String {
        let state = isDone ? "done" : isOverdue ? "overdue" : "under way"
        return "run \(lastDueTime) is \(state); the next is due at \(nextDueTime)"
    }
}

extension Redlock {
    /// Reads the record of a job, and checks it against the job's schedule, by this client's clock.
    ///
    /// ```swift
    /// let status = try await redlock.jobStatus(of: "report", schedule: .cron("0 3 * * MON-FRI", timeZone: "UTC"))
    /// if status.isOverdue { print(status) }
    /// ```
    ///
    /// - Throws: The errors of ``jobStatus(of:)``. The code is also `invalidArgument` if the schedule names no time
    ///   zone, and the job's last run was scheduled in another zone than this machine's.
    public func jobStatus(of resource: some ResourceConvertible, schedule: Schedule) async throws(RedlockError)
        -> ScheduleStatus
    {
        let resource = resource.lockResource
        // Read the clock first, so that a run that becomes due during the read is not expected yet.
        let now = self.now.millisecondsSince1970
        let record = try await currentRecord(of: resource)
        if let run = record.latest?.run, schedule.timetable.conflicts(withZoneOf: run) {
            throw RedlockError(
                .invalidArgument,
                "the job was scheduled in another time zone than this machine's; name its zone with `--time-zone` or `timeZone:`",
                resource: resource)
        }
        let due = try schedule.timetable.times(at: now)
        return ScheduleStatus(record, due: due, previous: try schedule.timetable.times(at: due.last - 1).last, at: now)
    }
}
