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

/// Time that the boot clock may have missed since a quorum last granted.
struct Doubt: Sendable {
    var gain: Nanoseconds
    /// Whether the validity is over if that time has passed.
    var isOver: Bool
}

extension LockMachine {
    /// Treats a gain of the wall clock as time that may have passed. A new renewal decides whether the lease is still held. It replaces
    /// the one under way, which says nothing about the time after the gain.
    mutating func doubt(gain: Nanoseconds, _ batch: inout Batch) {
        if isAcquiring { attempt.start = attempt.start - gain }
        guard isHeld, Rules.mayExtend(validUntil: hold.validUntil, now: batch.now) else { return }
        let isOver = hold.doubt?.isOver == true || hold.validUntil - batch.now <= gain
        hold.doubt = Doubt(gain: (hold.doubt?.gain ?? .zero) + gain, isOver: isOver)
        if !isOver { hold.validUntil = hold.validUntil - gain }
        let ttl = max(hold.unplannedTTL(at: batch.now), hold.renewal?.ttl ?? .zero, hold.queued?.ttl ?? .zero)
        hold.beginRenewal(ttl: ttl, callers: hold.cancelRenewals(), at: batch.context)
        batch.answer(.doubted(id, validUntil: isOver ? batch.now : hold.validUntil))
    }
}
