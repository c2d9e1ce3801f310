/// The state of a job that is stored on the nodes.
package struct JobRecord: Hashable, Sendable {
    /// The record's version, which increases with each change. Zero for a job without a stored record.
    package var version: Int64 = 0
    package var latest: RunAttempt?
    package var lastSuccess: RunAttempt?
    package var lastFailure: RunAttempt?
    /// The due time of the first run in the most recent series of skipped runs.
    package var lastSkipped: Int64?
    /// The due time of the first scheduled run that is still pending, in milliseconds since 1970. A run is pending
    /// until it succeeds, fails or is skipped. Nil if the job has never had a schedule.
    package var pendingFrom: Int64?

    package init() {}

    /// Marks the pending runs before `due` as skipped. Returns their due times; nil if there are none.
    mutating func skipRuns(before due: Int64) -> Range<Int64>? {
        guard let first = pendingFrom, first < due else { return nil }
        lastSkipped = first
        pendingFrom = due
        return first..<due
    }

    /// Records the beginning or the end of an attempt.
    package mutating func add(_ attempt: RunAttempt) {
        latest = attempt
        var due = attempt.run.times?.next
        switch attempt.outcome {
        case .succeeded: lastSuccess = attempt
        case .failed: lastFailure = attempt
        case .interrupted, nil: due = attempt.run.times?.last
        }
        pendingFrom = due ?? pendingFrom
    }
}
