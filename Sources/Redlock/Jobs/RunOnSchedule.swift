internal import RedlockCore
internal import RedlockIO
internal import RedlockJobs
internal import RedlockPlatform

extension Redlock {
    /// The maximum time that a schedule sleeps before reading the wall clock again, because the clock may have been
    /// changed.
    private static let wallClockInterval = Nanoseconds.seconds(60)

    /// Runs `body` once for each due time of the schedule, in one of the processes that call this function. Runs until
    /// it is cancelled or throws.
    ///
    /// ```swift
    /// try await redlock.withWaitsEnding(when: gracefulShutdown) {
    ///     try await redlock.runOnSchedule("report", .cron("0 3 * * *", timeZone: "Europe/Berlin")) { run in
    ///         try await report(named: run.name)
    ///     }
    /// }
    /// ```
    ///
    /// Runs never overlap. If several become due during a slow run or an outage, only the latest is performed. A
    /// process that starts late catches up in the same way, but a newly deployed job does not start runs that were due
    /// in the past.
    ///
    /// **An error thrown by `body` does not end the schedule.** One of the processes retries according to `policy`. The
    /// job's record stores only the error's type, and the event ``Event/Kind/runFailed`` has its text.
    ///
    /// - Parameters:
    ///   - resource: The name of the job, and of its lock: at most 512 bytes with the key prefix.
    ///   - schedule: The times at which the job is due.
    ///   - ttl: The time after which the lock expires if its holder dies: 10 ms (on etcd 5 s) to 24 hours. Default:
    ///     ``Configuration/ttl``, 30 s.
    ///   - policy: The retry policy and time limits.
    ///   - isolation: The caller's actor. Keep the default.
    ///   - body: The work, which must respond to cancellation.
    /// - Throws: `CancellationError`; or ``RedlockError`` with the code `accessDenied`, `shutDown`, `alreadyHeld` or
    ///   `invalidArgument`.
    public func runOnSchedule(
        _ resource: some ResourceConvertible, _ schedule: Schedule, ttl: Duration? = nil,
        policy: JobPolicy = JobPolicy(),
        isolation: isolated (any Actor)? = #isolation, _ body: (JobRun<Lease>) async throws -> Void
    ) async throws {
        try await follow(schedule, of: resource.lockResource, ttl: ttl, policy: policy, isolation: isolation, body)
    }

    /// Runs `body` on a schedule, with a fencing token: pass `.fenced`. Otherwise the same as
    /// ``runOnSchedule(_:_:ttl:policy:isolation:_:)``.
    public func runOnSchedule(
        _ resource: some ResourceConvertible, _ schedule: Schedule, _ kind: LockKind<FencedLease>,
        ttl: Duration? = nil, policy: JobPolicy = JobPolicy(),
        isolation: isolated (any Actor)? = #isolation, _ body: (JobRun<FencedLease>) async throws -> Void
    ) async throws {
        try await follow(schedule, of: resource.lockResource, ttl: ttl, policy: policy, isolation: isolation, body)
    }

    private func follow<Held>(
        _ schedule: Schedule, of resource: Resource, ttl: Duration?, policy: JobPolicy,
        isolation: isolated (any Actor)?, _ body: (JobRun<Held>) async throws -> Void
    ) async throws {
        let timetable = schedule.timetable
        let start = driver.clock.wallMilliseconds
        var request = try JobRequest(
            resource, run: timetable.run(at: start), of: timetable, ttl: ttl,
            policy: policy, configuration: configuration)
        request.rules.scheduledSince = start
        request.rules.retryMode = .endless
        try await driver.time.run(.schedule, isolation: isolation) {
            while true {
                if let setback = try await attemptRun(&request, isolation: isolation, body),
                    case .retry(let delay) = request.rules.nextStep(after: setback, at: driver.clock.wallMilliseconds)
                {
                    await Sleep(until: driver.clock.now() + .milliseconds(delay)).wait(on: driver)
                } else {
                    try await waitForRun(after: request)
                    request.rules.run = try timetable.run(at: driver.clock.wallMilliseconds).run
                }
            }
        }
    }

    /// Tries once to perform the scheduled run that is due, if any. Returns nil if nothing is left to do for that run.
    private func attemptRun<Held>(
        _ request: inout JobRequest, isolation: isolated (any Actor)?,
        _ body: (JobRun<Held>) async throws -> Void
    ) async throws -> RunRequest.Setback? {
        do {
            let start: RunStart<Held> = try await beginRun(&request, waitingUpTo: Duration(.forever))
            guard case .begun(let attempt, let holder) = start else { return nil }
            let nextRun = attempt.run.times?.next ?? .max
            let timer = holder.lease.driver.warnIfBodyRuns(
                under: holder.lease.session,
                after: Nanoseconds(clampingMilliseconds: nextRun - driver.clock.wallMilliseconds),
                reason: "run \(attempt.run.name) has not ended, and the next run is due")
            defer { holder.lease.driver.post(.cancelSleep(timer)) }
            let end = await work(on: attempt, as: holder, timeLimit: request.timeLimit, isolation: isolation) { run in
                try await driver.time.run(.body, isolation: isolation) { try await body(run) }
            }
            return end.outcome == .succeeded ? nil : .failed(attempt)
        } catch let error as RedlockError where error.code == .unavailable {
            var event = Event(kind: .runFailed)
            event.resource = request.resource
            event.run = request.run.name
            event.code = error.code
            event.reason = error.message
            event.votes = error.votes
            driver.observe(event)
            return .notAcquired()
        }
    }

    private func waitForRun(after request: JobRequest) async throws {
        while let times = request.rules.run.times, case let now = driver.clock.wallMilliseconds,
            (times.last..<times.next).contains(now)
        {
            let length = min(.milliseconds(times.next - now), Self.wallClockInterval)
            await Sleep(until: driver.clock.now() + length).wait(on: driver)
            try WaitScope.check()
            if driver.isShuttingDown.withLock({ $0 }) {
                throw RedlockError(.shutDown, Loss.Reason.shutDown.message, resource: request.resource)
            }
        }
    }
}
