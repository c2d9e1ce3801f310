import RedlockCore

// A run that has succeeded or used up its attempts does not begin again, and a minimum hold needs work that began.

/// What has happened to one run of a job.
struct RunHistory: Sendable {
    /// When the request for its first attempt was made.
    let since: Int64
    var attempts = 0
    var hasSucceeded = false
}

extension Checker {
    mutating func recordWork(_ step: HistoryRecord.WorkStep, of caller: Int) {
        let resource = callers[caller].resource
        switch step {
        case .began: works.insert(attempt(of: caller))
        case .storedSuccess(let run): uses[resource].runs[run]?.hasSucceeded = true
        case .beganRun(let run):
            var history = uses[resource].runs[run] ?? RunHistory(since: callers[caller].askedAt)
            history.attempts += 1
            uses[resource].runs[run] = history
            // The guarantee needs nodes that keep the record.
            guard valuesLostAt < history.since else { return }
            countCheck(.once)
            guard history.hasSucceeded || history.attempts > SimulationOptions.jobAttempts else { return }
            let past = history.hasSucceeded ? "had succeeded" : "had used up its attempts"
            violate(
                .once,
                message: "\(name(attempt(of: caller))) began a run of job \(Format.letter(resource)) that \(past)")
        }
    }

    /// Checks a release that leaves a minimum hold.
    mutating func checkMinimumHold(leftBy attempt: Int32) {
        guard attempt >= 0 else { return }
        countCheck(.work)
        if !works.contains(attempt) {
            violate(.work, message: "\(name(attempt)) left a minimum hold, and its work never began")
        }
    }
}
