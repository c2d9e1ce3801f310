/// Compares the client's wall clock with its boot clock, which is the engine's time.
///
/// A stopped virtual machine may stop its boot clock too, so a lease can look valid after its keys have expired. The only local sign is
/// that the wall clock is corrected afterwards, and that looks like any other clock step. The rule: *time that the wall clock gains on
/// the boot clock counts as time that may have passed, and all leases are renewed at once.*
///
/// For example, a lease has 25 s left when the machine is stopped for 60 s. Afterwards the boot clock still shows 25 s left, but the wall
/// clock has gained 60 s, so the holder can no longer rely on the lease.
struct ClientClocks: Sendable {
    private var last: (wall: Int64, at: Instant)?

    /// Takes a reading of both clocks.
    ///
    /// - Parameter wall: Microseconds since 1970.
    /// - Returns: The gain of the wall clock since the last reading; nil if it is within the drift.
    mutating func detectGain(wall: Int64, at context: borrowing Context) -> Nanoseconds? {
        defer { last = (wall, context.now) }
        guard let last else { return nil }
        let elapsed = context.now - last.at
        let gain = wall - last.wall - elapsed.count / 1_000
        guard gain > context.policy.drift(of: elapsed).count / 1_000 else { return nil }
        return .microseconds(min(gain, Self.longestGain))
    }

    /// 30 days in microseconds, which is longer than any lease lasts.
    private static let longestGain: Int64 = 30 * 86_400 * 1_000_000
}
