/// A duration in whole nanoseconds, which may be negative.
///
/// The core uses integers for time, because they give the same results on every machine, and are fast enough to
/// simulate millions of events.
package struct Nanoseconds: Hashable, Comparable, Sendable {
    package var count: Int64

    package init(_ count: Int64) {
        self.count = count
    }

    /// Creates a duration from a value that a server reported, clamped to the range from zero to ``forever``.
    package init(clampingMilliseconds milliseconds: Int64) {
        self = .milliseconds(min(max(milliseconds, 0), Self.forever.count / 1_000_000))
    }

    package static let zero = Nanoseconds(0)

    /// Practically forever (146 years), but safe to add to any instant.
    package static let forever = Nanoseconds(Int64.max / 2)

    package static func microseconds(_ count: Int64) -> Nanoseconds { Nanoseconds(count * 1_000) }
    package static func milliseconds(_ count: Int64) -> Nanoseconds { Nanoseconds(count * 1_000_000) }
    package static func seconds(_ count: Int64) -> Nanoseconds { Nanoseconds(count * 1_000_000_000) }

    /// The duration in whole milliseconds, rounded up so that a TTL sent to Redis is never too short.
    package var millisecondsRoundedUp: Int64 { roundedUp(toUnitsOf: 1_000_000) }

    /// The duration in whole seconds for display, rounded up so that a positive duration is never shown as zero.
    package var secondsRoundedUp: Int64 { roundedUp(toUnitsOf: 1_000_000_000) }

    private func roundedUp(toUnitsOf unit: Int64) -> Int64 { count / unit + (count % unit > 0 ? 1 : 0) }

    package static func < (left: Nanoseconds, right: Nanoseconds) -> Bool { left.count < right.count }
    package static func + (left: Nanoseconds, right: Nanoseconds) -> Nanoseconds {
        Nanoseconds(left.count + right.count)
    }
    package static func - (left: Nanoseconds, right: Nanoseconds) -> Nanoseconds {
        Nanoseconds(left.count - right.count)
    }
    package static func * (left: Nanoseconds, right: Int64) -> Nanoseconds { Nanoseconds(left.count * right) }
    package static func / (left: Nanoseconds, right: Int64) -> Nanoseconds { Nanoseconds(left.count / right) }
}

/// An instant on the client's monotonic clock, which keeps running while the machine is suspended.
///
/// An instant is the number of nanoseconds since an origin that the driver chooses, so instants of two processes cannot
/// be compared.
package struct Instant: Hashable, Comparable, Sendable {
    package var nanoseconds: Int64

    package init(nanoseconds: Int64) {
        self.nanoseconds = nanoseconds
    }

    package static let distantPast = Instant(nanoseconds: Int64.min / 2)
    package static let distantFuture = Instant(nanoseconds: Int64.max / 2)

    package static func < (left: Instant, right: Instant) -> Bool { left.nanoseconds < right.nanoseconds }

    /// Adds a duration. The result saturates at `distantFuture`, so that an unlimited wait cannot overflow.
    package static func + (left: Instant, right: Nanoseconds) -> Instant {
        let (sum, overflow) = left.nanoseconds.addingReportingOverflow(right.count)
        return overflow || sum > distantFuture.nanoseconds ? distantFuture : Instant(nanoseconds: sum)
    }

    package static func - (left: Instant, right: Nanoseconds) -> Instant {
        Instant(nanoseconds: left.nanoseconds - right.count)
    }

    package static func - (left: Instant, right: Instant) -> Nanoseconds {
        Nanoseconds(left.nanoseconds - right.nanoseconds)
    }
}

extension Nanoseconds {
    /// Creates a duration between zero and `limit` from a uniformly random number.
    init(upTo limit: Nanoseconds, random: UInt64) { self.init(Int64(random % UInt64(limit.count + 1))) }
}
