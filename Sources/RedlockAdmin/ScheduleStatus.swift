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
    fileprivate let check: RunCheck

    /// Whether the latest due run has succeeded.
    public var isDone: Bool { check == .done }
    /// Whether the latest due run has failed or is late. Alert on this property, and not on ``isDone``, which is false
    /// during each run. The guide to jobs has the limits.
    public var isOverdue: Bool { check == .overdue }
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
        let previous = try schedule.timetable.times(at: due.last - 1).last
        var scheduled = record
        // The success of a named run has replaced that of the last scheduled one, which its own key still has.
        if let success = record.lastSuccess, success.run.times == nil {
            scheduled.lastSuccess = nil
            for time in [previous, due.last] {
                let attempt = try await jobRecord(of: resource, run: ScheduledRun.name(at: time)).latest
                if attempt?.outcome == .succeeded { scheduled.lastSuccess = attempt }
            }
        }
        return ScheduleStatus(
            lastDueTime: Timestamp(millisecondsSince1970: due.last),
            nextDueTime: Timestamp(millisecondsSince1970: due.next), job: JobStatus(record),
            check: RunCheck(scheduled, due: due, previous: previous, at: now))
    }
}
