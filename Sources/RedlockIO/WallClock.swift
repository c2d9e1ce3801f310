internal import RedlockPlatform
internal import RedlockText

/// The machine's wall clock, used for schedules, for reports, and to propose fencing tokens.
package enum WallClock {
    /// The current time in microseconds since 1970. The value jumps when the system clock is set.
    package static var microseconds: Int64 {
        var now = timespec()
        unsafe clock_gettime(CLOCK_REALTIME, &now)
        return Int64(now.tv_sec) * 1_000_000 + Int64(now.tv_nsec) / 1_000
    }

    /// The current time for logs, to the microsecond: `2026-02-03T04:05:06.123456Z`.
    package static var text: String {
        let (seconds, fraction) = microseconds.quotientAndRemainder(dividingBy: 1_000_000)
        return "\(utcText(secondsSince1970: seconds).dropLast()).\(String(1_000_000 + fraction).dropFirst())Z"
    }
}
