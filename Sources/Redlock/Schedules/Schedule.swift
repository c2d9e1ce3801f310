internal import RedlockIO

extension Redlock {
    /// The times at which a job is due.
    public struct Schedule: Sendable {
        package let timetable: Timetable

        /// Creates a schedule that is due at each multiple of the period since 1970 (UTC), plus the offset.
        ///
        /// - Parameters:
        ///   - period: 1 s to 366 days.
        ///   - offset: From zero, the default, to less than the period.
        /// - Throws: ``RedlockError`` with the code `invalidArgument` if the period or the offset is out of its range.
        public static func every(_ period: Duration, offset: Duration = .zero) throws(RedlockError) -> Schedule {
            Schedule(timetable: try Timetable(every: period, offset: offset))
        }

        /// Creates a schedule from a crontab(5) or Kubernetes CronJob expression: `0 3 * * *`, `0/5 * ? * MON-FRI`,
        /// `@daily`, `@every 1h30m`. As in Quartz, the day `L` is the last of the month.
        ///
        /// If a daylight saving change skips the scheduled time of day, the run is due right after the change. If that
        /// time occurs twice, the run is due at the first occurrence.
        ///
        /// - Parameters:
        ///   - expression: The cron expression. It may begin with `CRON_TZ=ZONE` or `TZ=ZONE`, instead of `timeZone`.
        ///   - timeZone: A name such as `Europe/Berlin`, which needs the package tzdata, or `UTC`. By default, the zone
        ///     comes from the variable `CRON_TZ`, or else `TZ`, or else the machine's zone. A job whose last run was
        ///     scheduled in another zone than that default throws `invalidArgument`, because it could run twice.
        /// - Throws: ``RedlockError`` with the code `invalidArgument` if the expression is invalid or never due, or its
        ///   time zone is unknown.
        public static func cron(_ expression: String, timeZone: String? = nil) throws(RedlockError) -> Schedule {
            Schedule(timetable: try Timetable(cron: expression, timeZone: timeZone))
        }

        /// Returns the run that is due now. A process that starts late gets the run that it missed.
        ///
        /// This machine's clock may be behind the clock of the scheduler that starts the job. So a run counts as due
        /// slightly early. The margin is a tenth of the period, but at most 10 s.
        ///
        /// - Parameter client: The client whose clock to use, so that a test can set the time. Default: the machine's
        ///   clock.
        /// - Throws: ``RedlockError`` with the code `invalidArgument` if the clock is not set, and shows the year 1970.
        public func dueRun(on client: Redlock? = nil) throws(RedlockError) -> ScheduledRun {
            try timetable.run(startedAt: client?.driver.clock.wallMilliseconds ?? WallClock.microseconds / 1_000)
        }
    }
}
