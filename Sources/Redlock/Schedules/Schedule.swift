internal import RedlockCore
internal import RedlockIO
internal import RedlockPlatform

/// When a job is due.
public struct Schedule: Hashable, Sendable {
    private enum Form: Hashable {
        case every(Duration, offset: Duration)
        case cron(String)
    }

    private let form: Form

    /// Due at each multiple of the period since 1970 (UTC), plus the offset.
    ///
    /// - Parameters:
    ///   - period: 1 s to 366 days.
    ///   - offset: From zero, the default, to less than the period.
    public static func every(_ period: Duration, offset: Duration = .zero) -> Schedule {
        Schedule(form: .every(period, offset: offset))
    }

    /// Due by the five fields of a crontab(5) line, such as `0 3 * * *`, or by a word such as `@daily`.
    ///
    /// The fields are in the time zone of this process, which must be the same on all machines. A time of day that a change of the clock
    /// skips is due right after the change. One that it repeats is due the first time.
    public static func cron(_ fields: String) -> Schedule { Schedule(form: .cron(fields)) }

    /// The run that is due now by this machine's wall clock. A process that starts late gets the run that it missed. A run counts as due
    /// 10 s early, or a tenth of the period if that is less, because this clock may be behind the one that starts the job.
    ///
    /// - Throws: ``RedlockError`` with the code `invalidArgument` if the schedule is invalid or never due, or `TZ` names no time zone.
    public func dueRun() throws(RedlockError) -> ScheduledRun {
        try run(at: WallClock.microseconds / 1_000, clockSkew: nil)
    }

    /// - Parameter now: Milliseconds since 1970.
    fileprivate func run(at now: Int64, clockSkew: Duration?) throws(RedlockError) -> ScheduledRun {
        switch form {
        case .every(let period, let offset):
            return try ScheduledRun.due(every: period, offset: offset, clockSkew: clockSkew, at: now)
        case .cron(let fields):
            if let problem = LocalZone.load() { throw RedlockError(.invalidArgument, problem) }
            return try ScheduledRun.due(schedule: fields, clockSkew: clockSkew, at: now, in: LocalZone.offset)
        }
    }
}

extension Redlock {
    /// Runs `body` once for each due time of the schedule, in one of the processes that call this. It never returns by itself.
    ///
    /// ```swift
    /// try await redlock.runOnSchedule("report", .cron("0 3 * * *")) { _ in try await report() }
    /// ```
    ///
    /// It begins with the next due time. Each run is a call of ``once(_:_:run:ttl:waitingUpTo:rememberedFor:isolation:_:)`` that waits until
    /// the following run is due, so another process takes over if this one fails. A run that finds no quorum in that time is skipped, and
    /// the events say so. A run that takes longer than the period may overlap the next one in another process.
    ///
    /// - Parameters:
    ///   - resource: The name of the job.
    ///   - schedule: When it is due.
    ///   - kind: `.exclusive` or `.fenced`.
    ///   - ttl: How long a run is blocked by a process that dies: 10 ms to 24 hours. Default 30 s.
    ///   - isolation: The actor that `body` runs on. Default: the caller's.
    ///   - body: The work. It must heed cancellation.
    /// - Throws: The error that `body` threw; `CancellationError`; or ``RedlockError`` with the code `accessDenied`, `shutDown` or
    ///   `invalidArgument`.
    public func runOnSchedule<Held>(
        _ resource: some ResourceConvertible, _ schedule: Schedule, _ kind: LockKind<Held>,
        ttl: Duration = Redlock.defaultTTL,
        isolation: isolated (any Actor)? = #isolation, _ body: (Held) async throws -> Void
    ) async throws {
        let resource = resource.lockResource
        try configuration.checkTTL(ttl, resource)
        var now: Int64 { driver.clock.wall / 1_000 }
        var run = try schedule.run(at: now, clockSkew: .zero)
        while let due = run.next {
            while case let left = due - now, left > 0 {
                // The wall clock may be set meanwhile.
                await Pause(until: driver.clock.now() + min(.milliseconds(left), .seconds(60))).wait(on: driver)
                try WaitScope.check()
                if driver.isShuttingDown.withLock({ $0 }) {
                    throw RedlockError(.shutDown, Refusal.Reason.shutDown.message, resource: resource)
                }
            }
            run = try schedule.run(at: max(now, due), clockSkew: .zero)
            while let end = run.next, now < end, try await !attempt(run, until: end) {}
        }

        /// Returns false if the run may still have to be done.
        func attempt(_ run: ScheduledRun, until end: Int64) async throws -> Bool {
            _ = isolation
            var wait = self.wait(upTo: .milliseconds(end - now))
            wait.endsIfDenied = true
            do {
                _ = try await once(
                    resource, kind, run: run, ttl: ttl, &wait, rememberedFor: .seconds(60), isolation: isolation, body)
                return true
            } catch let error as RedlockError where error.resource == run.lock(of: resource) {
                guard [.lost, .heldByAnother, .unavailable, .expired, .notRemembered].contains(error.code) else {
                    throw error
                }
                return error.code != .lost
            }
        }
    }
}
