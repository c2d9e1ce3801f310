internal import RedlockPlatform

/// The clock behind `ContinuousClock`: monotonic, and it continues while the machine is suspended.
package enum BootClock {
    package static var nanoseconds: Int64 { readClock(continuousClockID) }
}
