import Redlock
import RedlockAdmin
import RedlockCommandSupport
import RedlockJSON
import RedlockJobs

// Formats the status of a job as text and as JSON. A nil status means that the resource has no job record.

extension JobStatus? {
    var json: JSON {
        var object = JSON()
        object.add("state", value: map { $0.running == nil ? "idle" : "running" } ?? "no_record")
        object.add("running", value: self?.running?.json)
        object.add("interrupted", value: self?.interrupted?.json)
        object.add("last_success", value: self?.lastSuccess?.json)
        object.add("last_failure", value: self?.lastFailure?.json)
        object.add("last_skipped", value: self?.lastSkipped)
        return object
    }
}

extension JobStatus {
    var lines: [String] {
        let lines = [
            "running now:  \(running?.description ?? "no")",
            interrupted.map { "interrupted:  \($0)" },
            "last success: \(lastSuccess?.description ?? "never")",
            "\(lastFailure?.isOutcomeUnknown == true ? "not recorded" : "last failure"): \(lastFailure?.description ?? "never")",
            hasNoAttemptLeft ? "no attempts left for that run; use --rerun to try again" : nil,
            lastSkipped.map { "last skipped: run \($0)" },
        ]
        return lines.compactMap { $0 }
    }

    fileprivate var hasNoAttemptLeft: Bool { latest == lastFailure && latest?.isLastAllowed == true }

    /// The job's latest outcome, worded to follow the job's name: "is running: …".
    var summary: String {
        guard let latest else { return "is not running; it skipped run \(lastSkipped ?? "")" }
        return switch latest {
        case running: "is running: \(latest)"
        case interrupted: "is not running; it was interrupted: \(latest)"
        case lastFailure where latest.isOutcomeUnknown: "is not running; last seen: \(latest)"
        case lastFailure:
            "is not running; it failed\(hasNoAttemptLeft ? " with no attempts left" : ""): \(latest)"
        default: "is not running; it succeeded: \(latest)"
        }
    }
}

extension JobStatus.Attempt {
    fileprivate var isOutcomeUnknown: Bool { failure == RunAttempt.unknownOutcome }

    /// The time since the attempt ended, measured with this machine's wall clock.
    var age: Duration { Redlock.Timestamp.now - startTime - (duration ?? .zero) }

    fileprivate var json: JSON {
        var object = JSON()
        object.add("run", value: run)
        object.add("attempt", value: number)
        object.add("last_allowed", value: isLastAllowed)
        object.add("holder", value: holder)
        object.add("started_unix", value: Int(startTime.millisecondsSince1970 / 1_000))
        object.add("duration_us", value: duration?.microseconds)
        object.add("reason", value: failure)
        object.add("exit_code", value: exitCode)
        return object
    }
}

extension ScheduleStatus {
    var json: JSON {
        var object = JSON()
        object.add("last_due_unix", value: Int(lastDueTime.millisecondsSince1970 / 1_000))
        object.add("next_due_unix", value: Int(nextDueTime.millisecondsSince1970 / 1_000))
        object.add("done", value: isDone)
        object.add("overdue", value: isOverdue)
        return object
    }
}
