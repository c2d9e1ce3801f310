public import Redlock

/// A clock that a test advances manually, for ``InMemoryNodes`` and every `Redlock` on them.
///
/// A test can let a 30 s lease run out without waiting in real time:
///
/// ```swift
/// let clock = ManualClock()
/// let nodes = InMemoryNodes(5, clock: clock)
/// let redlock = try Redlock(nodes: nodes)
/// let lease = try await redlock.acquire("invoice:42", waitingUpTo: .seconds(5), autoRenew: false)
/// await clock.advance(by: .seconds(29))
/// print(lease.isValid)  // false: the lease counts as lost 3 s (a tenth of the TTL) before it expires
/// ```
///
/// Leases and events use this clock, including `Lease.remaining` and `Lease.isValid`. `Task.sleep` does not.
public final class ManualClock: Sendable {
    package let time: ManualTime
    /// The maximum value of `time`, in nanoseconds. The clock cannot be advanced further.
    private let end: Int64
    /// The milliseconds since 1970 at which the clock may start. It can advance by 50 years, and clients take a node's
    /// time from 2100 on for an error.
    private static let starts: Range<Int64> = 315_532_800_000..<2_524_608_000_000

    /// Creates a clock that does not move until it is advanced. For schedules, it shows Tuesday, 2023-11-14, 22:30 UTC.
    public convenience init() { self.init(ManualTime()) }

    /// Creates a clock that shows `start` to schedules, so that a test reaches a date at once.
    ///
    /// ```swift
    /// let clock = ManualClock(startingAt: Redlock.Timestamp("2027-03-28T00:30Z")!)  // Summer time begins at 01:00Z.
    /// ```
    ///
    /// - Parameter start: A time from 1980 to 2049.
    public convenience init(startingAt start: Redlock.Timestamp) {
        precondition(Self.starts.contains(start.millisecondsSince1970), "a manual clock must start from 1980 to 2049")
        self.init(ManualTime(wallMicroseconds: start.millisecondsSince1970 * 1_000))
    }

    private init(_ time: ManualTime) {
        self.time = time
        end = time.nanoseconds + Duration.longestInMemory.limitedNanoseconds
    }

    /// The time that the clock shows to schedules.
    public var now: Redlock.Timestamp { Redlock.Timestamp(millisecondsSince1970: time.wallMicroseconds / 1_000) }

    /// Advances the clock one deadline at a time, so that renewals, timeouts, retries and expiries happen at their
    /// scheduled times. Returns when all of them have been processed. Resumed tasks may not have run yet.
    ///
    /// An active `runOnSchedule` call performs every run and retry that becomes due. The clock waits up to one second
    /// of real time for each run's body to finish. The limit prevents a deadlock if the body is waiting for the test.
    ///
    /// - Parameter duration: The time to advance by, which must not be negative. Zero processes everything that is due
    ///   now. The clock stops after 50 years.
    public func advance(by duration: Duration) async {
        precondition(duration >= .zero, "cannot advance by a negative duration: \(duration)")
        await time.advance(by: min(duration.limitedNanoseconds, max(end - time.nanoseconds, 0)))
    }
}
