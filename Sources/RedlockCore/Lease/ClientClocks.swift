/// Compares the client's wall clock with its boot clock, which is the engine's time.
///
/// If the wall clock gained on the boot clock, it may have been set forward. Or the machine was stopped together with
/// its boot clock, as a virtual machine may be, and the wall clock was corrected afterwards. The two cases look the
/// same.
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
