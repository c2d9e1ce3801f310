/// The ID of the clock that `ContinuousClock` uses. The clock is monotonic, and keeps running while the machine is
/// suspended.
@inlinable
public var continuousClockID: clockid_t {
    #if canImport(Darwin)
    CLOCK_MONOTONIC_RAW
    #else
    CLOCK_BOOTTIME
    #endif
}

/// Returns the current time of a clock, in nanoseconds.
@inlinable
public func readClock(_ clock: clockid_t) -> Int64 {
    var time = timespec()
    _ = unsafe clock_gettime(clock, &time)
    return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
}

extension timespec {
    /// Creates a `timespec` from a non-negative number of nanoseconds.
    @inlinable
    public init(nanoseconds: Int64) {
        self.init(tv_sec: Int(nanoseconds / 1_000_000_000), tv_nsec: Int(nanoseconds % 1_000_000_000))
    }
}
