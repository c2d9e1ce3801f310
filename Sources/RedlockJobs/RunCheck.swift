/// Compares the record of a job with its schedule.
///
/// An alert must not fire while a run is under way, but a job that always hangs or never starts must not pass either.
/// The rule: *a run that is not done is on time only if the run before it is done, and it is running, or has been
/// waiting for its next attempt for at most ten minutes.*
package enum RunCheck: Hashable, Sendable {
    case done
    case underWay
    case overdue

    /// The longest normal delay before an attempt, in milliseconds. It leaves time for a scheduler to pull a container
    /// image, and exceeds ``RunRequest/longestDelay``.
    package static let usualDelay: Int64 = 600_000

    /// - Parameters:
    ///   - due: The due times of the latest run and of the next.
    ///   - previous: The due time of the run before the latest.
    package init(_ record: JobRecord, due: DueTimes, previous: Int64, at now: Int64) {
        // The next run may have started early. A later one comes from a wrong clock, and must not hide a failure.
        guard let success = record.lastSuccess?.run.times?.last, (previous...due.next).contains(success) else {
            self = .overdue
            return
        }
        if success >= due.last {
            self = .done
        } else if let attempt = record.latest, attempt.run.times?.last == due.last {
            let isSpent = attempt.isLastAllowed && attempt.outcome != .interrupted
            let awaitsRetry = !isSpent && now - (attempt.endedAt ?? attempt.startedAt) <= Self.usualDelay
            self = attempt.outcome == nil || awaitsRetry ? .underWay : .overdue
        } else {
            self = now - due.last <= Self.usualDelay ? .underWay : .overdue
        }
    }
}
