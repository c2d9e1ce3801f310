internal import RedlockIO
internal import RedlockText

extension Redlock {
    /// A point in time on a wall clock, with a resolution of one millisecond.
    ///
    /// With Foundation, convert it with `Date(timeIntervalSince1970: Double(timestamp.millisecondsSince1970) / 1_000)`.
    public struct Timestamp: Hashable, Comparable, Sendable, CustomStringConvertible {
        /// The Unix time: milliseconds since 1970-01-01T00:00Z, without leap seconds.
        public let millisecondsSince1970: Int64

        /// Creates a timestamp from the Unix time in milliseconds.
        public init(millisecondsSince1970: Int64) {
            self.millisecondsSince1970 = millisecondsSince1970
        }

        /// Parses a time in whole seconds with its offset from UTC, such as `2027-03-28T00:30Z` or
        /// `2027-03-28T01:30:00+01:00`. Returns nil for any other text.
        public init?(_ text: String) {
            guard let seconds = secondsSince1970(iso8601: text) else { return nil }
            self.init(millisecondsSince1970: seconds * 1_000)
        }

        package static var now: Timestamp { Timestamp(millisecondsSince1970: WallClock.microseconds / 1_000) }

        /// The time in UTC, such as `2026-12-01T03:00:02Z`. The seconds are omitted if they are zero.
        public var description: String { ScheduledRun.name(at: millisecondsSince1970) }

        /// Whether the first time is earlier than the second.
        public static func < (one: Timestamp, other: Timestamp) -> Bool {
            one.millisecondsSince1970 < other.millisecondsSince1970
        }

        /// The time from `start` to `end`; negative if `end` is earlier.
        public static func - (end: Timestamp, start: Timestamp) -> Duration {
            Duration.milliseconds(end.millisecondsSince1970) - Duration.milliseconds(start.millisecondsSince1970)
        }
    }

    /// The time on this client's wall clock, which a test may control.
    package var now: Timestamp { Timestamp(millisecondsSince1970: driver.clock.wallMilliseconds) }
}
