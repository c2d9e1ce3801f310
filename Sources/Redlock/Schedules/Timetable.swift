package import RedlockJobs
internal import RedlockPlatform
internal import RedlockText

/// The due times of a ``Schedule``, with its time zone loaded. Durations are in milliseconds, and points in time are in
/// milliseconds since 1970.
package enum Timetable: Sendable {
    case every(Int64, offset: Int64)
    /// On the heap, because every request of a job has room for a timetable.
    indirect case cron(CronSchedule, TimeZoneRules)

    private static let periods = Duration.seconds(1) ... .seconds(366 * 86_400)
    /// An arbitrary time in 2027, used to check that a cron expression is ever due. The time is fixed, so that the
    /// check does not depend on the clock.
    private static let sampleTime: Int64 = 1_800_000_000_000

    /// Creates a timetable that is due at each multiple of `period` since 1970, plus `offset`.
    ///
    /// - Throws: ``RedlockError`` with the code `invalidArgument`.
    init(every period: Duration, offset: Duration) throws(RedlockError) {
        guard Self.periods.contains(period) else {
            throw RedlockError(.invalidArgument, "the period is \(period); it must be from 1 second to 366 days")
        }
        guard offset >= .zero, offset < period else {
            throw RedlockError(
                .invalidArgument,
                "the offset is \(offset); it must be at least zero and less than the period, \(period)")
        }
        self = .every(period.millisecondsRoundedUp, offset: offset.millisecondsRoundedUp)
    }

    init(cron expression: String, timeZone: String?) throws(RedlockError) {
        var words = expression.split(whereSeparator: \.isWhitespace)
        var zone = timeZone
        if let first = words.first, first.hasPrefix("CRON_TZ=") || first.hasPrefix("TZ=") {
            guard zone == nil else {
                throw RedlockError(.invalidArgument, "the time zone is given twice; remove '\(first.excerpt())'")
            }
            zone = String(words.removeFirst().drop { $0 != "=" }.dropFirst())
        }
        if words.first == "@every" {
            try self.init(every: Self.period(words.dropFirst().joined()), offset: .zero)
        } else {
            self = .cron(try CronSchedule(words.joined(separator: " ")), try TimeZoneRules(named: zone))
            _ = try times(at: Self.sampleTime)
        }
    }

    /// Parses a duration in Go's format: `90s`, `1.5h`, `1h30m`. As in Kubernetes, the result is rounded down to whole
    /// seconds, and is at least 1 s.
    private static func period(_ text: String) throws(RedlockError) -> Duration {
        guard let period = Duration(withUnits: text) else {
            throw RedlockError(.invalidArgument, "@every needs a period such as 90s or 1h30m")
        }
        return .seconds(max(period.components.seconds, 1))
    }

    /// Returns the latest run that is due at or before `now`.
    func run(at now: Int64) throws(RedlockError) -> ScheduledRun { ScheduledRun(try times(at: now), of: self) }

    /// Returns the run for a process that an external scheduler, such as cron, started at `now`. Usually that is the
    /// run that last became due. If the next run is almost due, it is returned instead, because the scheduler's clock
    /// may be slightly ahead.
    package func run(startedAt now: Int64) throws(RedlockError) -> ScheduledRun {
        let times = try times(at: now)
        return times.startsEarly(at: now) ? try run(at: times.next) : ScheduledRun(times, of: self)
    }

    /// The seconds by which the time zone is ahead of UTC at `time`; nil if the timetable has no zone.
    func utcOffset(at time: Int64) -> Int64? {
        if case .cron(_, let zone) = self { zone.offset(at: time / 1_000) } else { nil }
    }

    /// Whether this timetable is in the local time zone, and a stored run was scheduled in another one. The two
    /// processes would then give one run two names, and each would perform it.
    ///
    /// The offsets are compared at the same instant, so daylight saving time and a zone's aliases make no difference.
    /// Another offset is harmless if it gives the same due times, as for a job that runs every five minutes.
    package func conflicts(withZoneOf stored: Run) -> Bool {
        guard case .cron(_, let zone) = self, zone.isLocal, let offset = stored.utcOffset, let due = stored.times
        else { return false }
        return utcOffset(at: due.last) != offset && (try? times(at: due.last)) != due
    }

    package func times(at now: Int64) throws(RedlockError) -> DueTimes {
        guard now >= Self.periods.upperBound.millisecondsRoundedUp else {
            throw RedlockError(.invalidArgument, "the system clock shows the year 1970; set the clock first")
        }
        switch self {
        case .every(let period, let offset): return DueTimes(every: period, offset: offset, at: now)
        case .cron(let fields, let zone):
            guard let times = fields.times(at: now, in: { minute in zone.offset(at: minute * 60) / 60 }) else {
                throw RedlockError(
                    .invalidArgument, "the schedule is never due: the day does not exist in the given months")
            }
            return times
        }
    }
}
