internal import RedlockCore
internal import RedlockIO

/// The name of one run of a job that must run once, such as `2026-12-01T03:00Z`.
///
/// All processes must give one run the same name. ``Schedule/dueRun()`` derives it from a schedule and the clock.
public struct ScheduledRun: Sendable {
    /// The name: part of the lock's key, after the resource and an `@`.
    public let name: String
    /// For how long a process that starts later may still ask for this run; zero without a schedule.
    private(set) var lifetime = Duration.zero

    /// When the next run is due, in milliseconds since 1970; nil without a schedule.
    private(set) var next: Int64?

    /// Creates a run from its name, which must not be empty.
    public init(_ name: String) {
        self.name = name
    }

    /// For how long the nodes remember that the run is done, if the caller asks for this time.
    package func memory(atLeast time: Duration) -> Duration { max(time, lifetime) }
}

extension ScheduledRun: Hashable, CustomStringConvertible {
    /// Whether the names are the same.
    public static func == (one: ScheduledRun, other: ScheduledRun) -> Bool { one.name == other.name }
    /// Hashes the name.
    public func hash(into hasher: inout Hasher) { hasher.combine(name) }
    /// The name.
    public var description: String { name }
}

// MARK: - Schedules

extension ScheduledRun {
    private static let periods = Duration.seconds(1) ... .seconds(366 * 86_400)
    package static let clockSkews = Duration.zero ... .seconds(3_600)

    /// The run that is due now by this machine's wall clock: the last multiple of the period since 1970 (UTC), plus the
    /// offset. A process that starts late gets the run that it missed.
    ///
    /// - Parameters:
    ///   - period: The time from one run to the next: 1 s to 366 days.
    ///   - offset: When the job is due within a period: from zero to less than the period. Default zero.
    ///   - clockSkew: How long before its time a run counts as due, because this clock may be behind the one that starts the
    ///     job: zero to 1 hour. At most half of the period counts. Default nil: 10 s, and at most a tenth of the period.
    /// - Throws: ``RedlockError`` with the code `invalidArgument` if an argument is out of its range.
    package static func due(
        every period: Duration, offset: Duration = .zero, clockSkew: Duration? = nil
    ) throws(RedlockError) -> ScheduledRun {
        try due(every: period, offset: offset, clockSkew: clockSkew, at: WallClock.microseconds / 1_000)
    }

    /// The run that is due now by the five fields of a crontab line, such as `0 3 * * *`. Its name is the due time in UTC.
    ///
    /// The fields are in the time zone of this process: that of the variable `TZ`, or else the machine's. All processes must
    /// have the same. If a change of the clock skips a fixed time of day, that time is due right after the change. If a change
    /// repeats it, it is due the first time. A schedule whose minute or hour begins with `*` follows the clock.
    ///
    /// - Parameters:
    ///   - schedule: Minute, hour, day, month and weekday as in crontab(5), or a word such as `@daily`.
    ///   - clockSkew: As for ``due(every:offset:clockSkew:)``.
    /// - Throws: ``RedlockError`` with the code `invalidArgument` if the schedule is invalid or never due, if `TZ` names no
    ///   time zone, or if the skew is out of its range.
    package static func due(schedule: String, clockSkew: Duration? = nil) throws(RedlockError) -> ScheduledRun {
        if let problem = LocalZone.load() { throw RedlockError(.invalidArgument, problem) }
        return try due(
            schedule: schedule, clockSkew: clockSkew, at: WallClock.microseconds / 1_000, in: LocalZone.offset)
    }

    /// - Parameter now: Milliseconds since 1970, here and below.
    static func due(
        every period: Duration, offset: Duration, clockSkew: Duration?, at now: Int64
    ) throws(RedlockError) -> ScheduledRun {
        guard periods.contains(period) else {
            throw RedlockError(.invalidArgument, "the period is \(period); it must be from 1 second to 366 days")
        }
        guard offset >= .zero, offset < period else {
            throw RedlockError(
                .invalidArgument, "the offset is \(offset); it must be from zero to less than the period, \(period)")
        }
        return try due(at: now, clockSkew) {
            DueTimes(every: milliseconds(period), offset: milliseconds(offset), at: $0)
        }
    }

    static func due(
        schedule text: String, clockSkew: Duration?, at now: Int64, in zone: CronSchedule.Zone
    ) throws(RedlockError) -> ScheduledRun {
        let schedule: CronSchedule
        do { schedule = try CronSchedule(text) } catch { throw RedlockError(.invalidArgument, error.message) }
        return try due(at: now, clockSkew) { schedule.times(at: $0, in: zone) }
    }

    private static func due(
        at now: Int64, _ skew: Duration?, _ schedule: (Int64) -> DueTimes?
    ) throws(RedlockError) -> ScheduledRun {
        if let skew, !clockSkews.contains(skew) {
            throw RedlockError(.invalidArgument, "the clock skew is \(skew); it must be from zero to 1 hour")
        }
        guard now >= milliseconds(periods.upperBound) else {
            throw RedlockError(.invalidArgument, "the clock of this machine shows the year 1970; set it first")
        }
        guard let around = schedule(now),
            let times = around.startsEarly(at: now, skew: skew.map(milliseconds)) ? schedule(around.next) : around
        else { throw RedlockError(.invalidArgument, "the schedule is never due: its months have no such day") }
        var run = ScheduledRun(name(of: times.last / 1_000))
        run.next = times.next
        // Until the next run is due on a clock that is behind as far as may be.
        run.lifetime =
            .milliseconds(times.next - now) + min(.milliseconds(times.next - times.last), clockSkews.upperBound)
        return run
    }

    private static func milliseconds(_ time: Duration) -> Int64 { Nanoseconds(time).millisecondsRoundedUp }

    /// A time since 1970 as `2026-12-01T03:00Z`; with seconds if they are not zero.
    private static func name(of seconds: Int64) -> String {
        func twoDigits(_ number: Int64) -> String { (number < 10 ? "0" : "") + String(number) }
        let date = CivilDate(days: seconds / 86_400)
        let clock = [seconds / 3_600 % 24, seconds / 60 % 60] + (seconds % 60 == 0 ? [] : [seconds % 60])
        return
            "\(date.year)-\(twoDigits(date.month))-\(twoDigits(date.day))T\(clock.map(twoDigits).joined(separator: ":"))Z"
    }
}
