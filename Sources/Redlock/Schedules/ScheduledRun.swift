package import RedlockJobs
internal import RedlockText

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
            let text = utcText(secondsSince1970: milliseconds / 1_000)
            return text.hasSuffix(":00Z") ? text.dropLast(4) + "Z" : text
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
