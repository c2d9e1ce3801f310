/// Compares the record of a job with its schedule.
///
/// An alert must not fire while a run is under way, but a job that hangs or never starts must not pass either. A run
/// that is not done is overdue:
///
/// | State of the run | From when |
/// | --- | --- |
/// | the run before it is not done either, unless this is the job's first attempt ever | at once |
/// | it waits for its first or its next attempt | after ten minutes |
/// | an attempt is running | after two hours, and twice the time of the last success |
/// | its last allowed attempt has failed | at once |
package enum RunCheck: Hashable, Sendable {
    case done
    case underWay
    case overdue

    /// The longest normal delay before an attempt, in milliseconds. It leaves time for a scheduler to pull a container
    /// image, and exceeds ``RunRequest/longestDelay``.
    package static let usualDelay: Int64 = 600_000
    /// The milliseconds for which any attempt may run.
    private static let usualDuration: Int64 = 7_200_000

    /// - Parameters:
    ///   - due: The due times of the latest run and of the next.
    ///   - previous: The due time of the run before the latest.
    package init(_ record: JobRecord, due: DueTimes, previous: Int64, at now: Int64) {
        func hasSucceeded(from start: Int64) -> Bool {
            // The next run may have started early. A later one comes from a wrong clock, and must not hide a failure.
            record.lastSuccess?.run.times.map { (start...due.next).contains($0.last) } == true
        }
        let attempt = record.latest.flatMap { $0.run.times?.last == due.last ? $0 : nil }
        let isFirstAttemptEver = attempt != nil && record.lastSuccess == nil && record.lastFailure == nil
        if hasSucceeded(from: due.last) {
            self = .done
        } else if hasSucceeded(from: previous) || isFirstAttemptEver {
            let limit = attempt.map { Self.limit(of: $0, after: record.lastSuccess) } ?? due.last + Self.usualDelay
            self = now <= limit ? .underWay : .overdue
        } else {
            self = .overdue
        }
    }

    /// Returns the time by which this attempt must have ended, or the next one begun.
    private static func limit(of attempt: RunAttempt, after success: RunAttempt?) -> Int64 {
        guard let outcome = attempt.outcome else {
            let lastDuration = success.map { ($0.endedAt ?? $0.startedAt) - $0.startedAt } ?? 0
            return attempt.startedAt + max(usualDuration, 2 * lastDuration)
        }
        guard outcome == .interrupted || !attempt.isLastAllowed else { return .min }
        return (attempt.endedAt ?? attempt.startedAt) + usualDelay
    }
}
