internal import RedlockPlatform

/// The monotonic clock that `ContinuousClock` uses, which keeps running while the machine is suspended.
package enum BootClock {
    package static var nanoseconds: Int64 { readClock(continuousClockID) }
}
