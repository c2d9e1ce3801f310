package import RedlockJobs

extension Redlock {
    /// One run of a schedule, from ``Schedule/dueRun(on:)``. All processes derive the same run from the same due time.
    public struct ScheduledRun: Sendable {
        let run: Run
        /// The schedule from which the run was derived, if any.
        private(set) var timetable: Timetable?

        /// The name of the run: its due time in UTC, such as `2026-12-01T03:00Z`.
        public var name: String { run.name }
        /// The time when the run is due; nil for a named run.
        package var dueTime: Timestamp? { run.times.map { Timestamp(millisecondsSince1970: $0.last) } }

        /// Creates a named run, which has no schedule.
        package init(_ name: String) { run = Run(name: name) }

        package init(_ run: Run) { self.run = run }

        init(_ times: DueTimes, of timetable: Timetable) {
            run = Run(name: Self.name(at: times.last), times: times, utcOffset: timetable.utcOffset(at: times.last))
            self.timetable = timetable
        }

        /// Formats milliseconds since 1970 as `2026-12-01T03:00Z`. Seconds are included only if they are not zero.
        package static func name(at milliseconds: Int64) -> String {
            func twoDigits(_ number: Int64) -> String { (number < 10 ? "0" : "") + String(number) }
            let seconds = milliseconds / 1_000
            let date = CivilDate(days: seconds / 86_400)
            let clock = [seconds / 3_600 % 24, seconds / 60 % 60] + (seconds % 60 == 0 ? [] : [seconds % 60])
            return
                "\(date.year)-\(twoDigits(date.month))-\(twoDigits(date.day))T\(clock.map(twoDigits).joined(separator: ":"))Z"
        }
    }
}

extension Redlock.ScheduledRun: Hashable, CustomStringConvertible {
    /// Whether the two runs have the same name.
    public static func == (one: Redlock.ScheduledRun, other: Redlock.ScheduledRun) -> Bool { one.name == other.name }
    /// Hashes the name.
    public func hash(into hasher: inout Hasher) { hasher.combine(name) }
    /// The name of the run.
    public var description: String { name }
}
