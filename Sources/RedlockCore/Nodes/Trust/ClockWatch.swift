/// Detects when a node's wall clock jumps ahead of the client's clock.
///
/// A node expires keys by its wall clock, so the keys expire early if that clock is set forward or runs too fast. The
/// rule has two parts:
///
/// 1. *After any jump, holders renew at once, and the node's votes on renewals still count.* A renewal that finds the
///    key proves that no other client has had the lock. It also sets the expiry by the corrected clock.
/// 2. *After a jump of more than 3 s between two readings, this client also quarantines the node.*
///
/// For example, a jump of 0.5 s only causes an early renewal. A jump of 40 s expires the node's keys. The holder learns
/// that within a second, and each client that saw the jump starts a quarantine.
///
/// The client does not record the jump on the node (in the data-loss marker), because the client's own clock may be the
/// wrong one. A new process therefore knows nothing of the quarantine, and may take the lock. That is why a holder must
/// not reclaim a missing key after a jump (Reclaim.swift).
struct ClockWatch: Sendable {
    /// The shortest time between two samples.
    static let interval = Nanoseconds.seconds(1)

    /// The baseline for detecting jumps: the lowest lead of the node's clock over ours since the last jump, in
    /// nanoseconds (see ``lead(of:at:policy:)``). Because of network delay, a sample gives only a range of possible
    /// leads. The baseline uses the top of that range, so that a slow reply never looks like a jump.
    ///
    /// Each sample is compared with the baseline, so that many small jumps add up and are detected.
    private var lowestLead: Int64?
    /// The earliest time at which the node's clock may be sampled again.
    private(set) var due = Instant.distantPast
    /// The estimated offset of the node's clock from ours (node minus client); nil before the first reply. Used only to
    /// order the wait queues.
    private(set) var offset: Nanoseconds?
    /// The time of the node's last reply to a clock query. An error reply counts too.
    var answeredAt = Instant.distantPast

    mutating func recordSampleSent(at now: Instant) { due = now + Self.interval }

    /// Updates ``offset`` from a clock sample. The node read its clock between `sentAt` and `now`, which gives a range
    /// of possible offsets. The estimate moves only if it is outside that range, so a slow reply does not distort it.
    mutating func estimate(wall: Nanoseconds, sentAt: Instant, at now: Instant) {
        let least = wall.count - now.nanoseconds
        let most = wall.count - sentAt.nanoseconds
        let midpoint = least + (most - least) / 2
        let guess = offset?.count ?? midpoint
        offset = Nanoseconds(min(max(guess, least), most))
    }

    /// Checks whether the node's clock has jumped ahead. Each jump is returned only once.
    ///
    /// - Parameter wall: The node's time, which the node read between `sentAt` and now.
    /// - Returns: The minimum size of the jump, after subtracting the allowed drift; nil if the reading does not prove
    ///   a jump.
    mutating func detectGain(wall: Nanoseconds, sentAt: Instant, at context: borrowing Context) -> Nanoseconds? {
        let least = Self.lead(of: wall, at: context.now, policy: context.policy)
        let most = Self.lead(of: wall, at: sentAt, policy: context.policy)
        let before = lowestLead ?? most
        let gain = Nanoseconds(least - before)
        guard gain > context.policy.drift(of: .zero) else {
            lowestLead = min(before, most)
            return nil
        }
        lowestLead = most
        return gain
    }

    /// Returns how far the node's clock is ahead of ours, in nanoseconds, after subtracting the allowed drift. If this
    /// value increases, the node's clock has jumped or runs faster than allowed.
    private static func lead(of wall: Nanoseconds, at instant: Instant, policy: Policy) -> Int64 {
        let (millions, rest) = instant.nanoseconds.quotientAndRemainder(dividingBy: 1_000_000)
        let rate = Rules.clockGain(partsPerMillion: policy.driftPartsPerMillion)
        return wall.count - instant.nanoseconds - (millions * rate + rest * rate / 1_000_000)
    }
}

extension Rules {
    /// Returns how much faster than ours a node's clock may run, in parts per million, rounded up. For example, with 1%
    /// drift a lease is valid for 99% of the TTL, so the node's clock may run 100/99 times as fast as ours.
    package static func clockGain(partsPerMillion: Int64) -> Int64 {
        (partsPerMillion * 1_000_000 + 999_999 - partsPerMillion) / (1_000_000 - partsPerMillion)
    }
}
