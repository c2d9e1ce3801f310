package import RedlockJobs

extension Redlock {
    /// One run of a job, such as `v42` or `2026-12-01T03:00Z`.
    ///
    /// All processes must use the same name for a run. ``Schedule/dueRun(on:)`` derives it from a schedule and the
    /// clock.
    public struct ScheduledRun: Sendable {
        let run: Run

        /// The name of the run. For a run of a schedule, the name is the due time in UTC.
        public var name: String { run.name }
        /// The time when the run is due; nil if the job has no schedule.
        public var dueTime: Timestamp? { run.times.map { Timestamp(millisecondsSince1970: $0.last) } }

        /// Creates a run from its name: 1 to 128 bytes of UTF-8.
        public init(_ name: String) { run = Run(name: name) }

        package init(_ run: Run) { self.run = run }

        init(_ times: DueTimes) { run = Run(name: Self.name(at: times.last), times: times) }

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

extension Redlock.ScheduledRun: ExpressibleByStringInterpolation {
    /// Creates a run from its name, as in `run: "v42"`.
    public init(stringLiteral name: String) { self.init(name) }
}
