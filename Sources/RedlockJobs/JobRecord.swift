/// What the nodes remember of a job.
package struct JobRecord: Hashable, Sendable {
    /// Rises with each change. Zero for a job without a record.
    package var version: Int64 = 0
    package var latest: RunAttempt?
    package var lastSuccess: RunAttempt?
    package var lastFailure: RunAttempt?
    /// The due time of the first of the runs that were skipped last.
    package var lastSkipped: Int64?
    /// The due time of the first scheduled run that has not succeeded, failed or been skipped, in milliseconds since 1970. Nil for a
    /// job that has had no schedule yet.
    package var pendingFrom: Int64?

    package init() {}

    /// Gives up the pending runs before a due time. Returns their due times; nil if there are none.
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
