internal import RedlockCore
package import RedlockJobs

/// The validated arguments of a job, from `once`, `runOnSchedule` or the `redlock` command.
package struct JobRequest: Sendable {
    let resource: Resource
    /// The key of the job's lock.
    let key: [UInt8]
    let ttl: Duration
    let timeLimit: Duration?
    package var rules: RunRequest
    /// Whether a try has ended because this machine's clock is wrong.
    package var hasWrongClock = false
    /// The job's schedule, if any. Used to switch to a newer run when the requested run is superseded.
    private let timetable: Timetable?

    package var run: ScheduledRun { ScheduledRun(rules.run) }

    /// Validates the arguments of a job.
    ///
    /// - Throws: ``RedlockError`` with the code `invalidArgument`.
    package init(
        _ resource: Resource, run: ScheduledRun, of timetable: Timetable? = nil, ttl: Duration?,
        retention: Duration? = nil,
        isRerun: Bool = false,
        policy: JobPolicy, configuration: Redlock.Configuration
    ) throws(RedlockError) {
        func invalid(_ problem: String) -> RedlockError { RedlockError(.invalidArgument, problem, resource: resource) }
        key = try configuration.key(of: resource)
        self.ttl = ttl ?? configuration.ttl
        try configuration.checkTTL(self.ttl, of: resource)
        if let problem = policy.problem { throw invalid(problem) }
        if let retention, !JobPolicy.timeLimits.contains(retention) {
            throw invalid("the run's retention time is \(retention); it must be from 1 second to 366 days")
        }
        try refuseURL(Array(run.name.utf8), as: "the run name")
        guard (1...Run.nameBytes).contains(run.name.utf8.count) else {
            throw invalid("the run name is \(run.name.utf8.count) bytes long; it must be 1 to \(Run.nameBytes) bytes")
        }
        guard key.count <= RecordKey.lockBytes else {
            throw invalid(
                "the job name is \(key.count) bytes including the key prefix; at most \(RecordKey.lockBytes) are allowed"
            )
        }
        self.resource = resource
        self.timetable = timetable
        timeLimit = policy.timeLimit
        rules = RunRequest(
            run.run, attempts: policy.attempts, retryDelay: policy.retryDelay.millisecondsRoundedUp,
            retention: retention?.millisecondsRoundedUp)
        rules.isRerun = isRerun
        if let schedule = run.timetable { rules.isOfOtherTimeZone = { schedule.conflicts(withZoneOf: $0) } }
        rules.startingDeadline = policy.startingDeadline?.millisecondsRoundedUp
    }

    /// Whether this process should report `runSkipped` if it misses the run. False only if the run was already due
    /// before this process called `runOnSchedule`.
    var isResponsible: Bool { (rules.scheduledSince ?? .min) <= (rules.run.times?.last ?? .max) }

    /// Switches the request to the latest due run, if a newer run has become due, or the clock has been set back by an
    /// hour or more. A rerun never switches.
    ///
    /// - Parameter now: Milliseconds since 1970.
    mutating func moveOnIfSuperseded(at now: Int64) {
        guard let times = rules.run.times, !(times.last - ClockError.tolerance..<times.next).contains(now),
            !rules.isRerun,
            let run = try? timetable?.run(at: now)
        else { return }
        rules.run = run.run
    }
}

extension Duration {
    var millisecondsRoundedUp: Int64 { Nanoseconds(self).millisecondsRoundedUp }
}
