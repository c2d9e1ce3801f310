/// Detects that the client's host may have been paused, by comparing the wall clock with the boot clock (the monotonic
/// clock that times leases).
///
/// When a virtual machine is stopped, its boot clock may stop too. A lease can then look valid after its keys have
/// expired. The only local sign is that the wall clock jumps forward afterwards, and the client cannot tell that jump
/// from an ordinary clock correction. The rule: *when the wall clock jumps ahead of the boot clock, assume that this
/// much time may really have passed, and renew all leases at once.*
///
/// For example, a lease has 25 s left when the machine is stopped for 60 s. Afterwards the boot clock still shows 25 s
/// left, but the wall clock has gained 60 s, so the holder can no longer rely on the lease.
struct ClientClocks: Sendable {
    private var last: (wall: Int64, at: Instant)?

    /// Compares a new reading of both clocks with the previous reading.
    ///
    /// - Parameter wall: Microseconds since 1970.
    /// - Returns: How far the wall clock has jumped ahead of the boot clock; nil if normal drift explains the jump.
    mutating func detectGain(wall: Int64, at context: borrowing Context) -> Nanoseconds? {
        defer { last = (wall, context.now) }
        guard let last else { return nil }
        let elapsed = context.now - last.at
        let gain = wall - last.wall - elapsed.count / 1_000
        guard gain > context.policy.drift(of: elapsed).count / 1_000 else { return nil }
        return .microseconds(min(gain, Self.longestGain))
    }

    /// The cap on the reported size of a clock jump: 30 days, in microseconds. No lease lasts that long.
    private static let longestGain: Int64 = 30 * 86_400 * 1_000_000
}
