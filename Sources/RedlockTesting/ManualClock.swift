package import RedlockIO

/// A clock that a test moves by hand, for ``InMemoryNodes`` and every `Redlock` on them.
///
/// A test of a lock that is lost after 30 s takes a moment:
///
/// ```swift
/// let clock = ManualClock()
/// let nodes = InMemoryNodes(5, clock: clock)
/// let redlock = try Redlock(nodes: nodes)
/// let lease = try await redlock.acquire("invoice:42", waitingUpTo: .seconds(5), autoRenew: false)
/// await clock.advance(by: .seconds(29))
/// print(lease.isValid)  // false: the loss was reported a tenth of the TTL ahead
/// ```
///
/// The times in leases and events count on this clock; `Lease.remaining` and `Lease.isValid` go by it. `Task.sleep` does not.
public final class ManualClock: Sendable {
    package let time = ManualTime()
    /// The reading of `time` at which the clock stops, in nanoseconds.
    private let end: Int64

    /// Creates a clock that does not move until it is advanced. For schedules, it shows Tuesday, 2023-11-14, 22:30 UTC.
    public init() {
        end = time.nanoseconds + Duration.longestInMemory.limitedNanoseconds
    }

    /// Moves the clock on, from deadline to deadline: renewals, timeouts, retries and expiries on the way happen at their times.
    /// Returns when all of that is done. Tasks that it resumed may not have run yet.
    ///
    /// A call of `runOnSchedule` that has begun gets each of its runs and retries on the way. The clock stands still until the body has ended, but
    /// for at most one second of real time, so that a body can also wait for the test.
    ///
    /// - Parameter duration: Zero or more. Zero lets everything happen that is due now. The clock stops after 50 years.
    public func advance(by duration: Duration) async {
        precondition(duration >= .zero, "time does not go back: \(duration)")
        await time.advance(by: min(duration.limitedNanoseconds, max(end - time.nanoseconds, 0)))
    }
}
