/// Compares the wall clock of one node with the client's clock.
///
/// A node expires keys by its wall clock, so they end early if that clock is set forward or runs too fast. The rule: *when a node's clock
/// gains, holders renew at once, and renewals always count. A client that sees a gain of more than 3 s between two readings applies the
/// ordinary quarantine to its own attempts.* A renewal that finds the key shows that no other client has had it, and sets its expiry by
/// the corrected clock.
///
/// For example, a clock gains 0.5 s: the holder renews within a second, and no request notices. A clock gains 40 s: its keys are gone, and
/// the holder learns that within a second, while the clients that saw the jump apply their quarantine.
/// The holder does not reclaim, because a new process has not seen the jump and may have had the lock.
/// The node record does not store the jump, because the client's own clock may be the wrong one.
struct ClockWatch: Sendable {
    /// The shortest time between two samples.
    static let interval = Nanoseconds.seconds(1)

    /// The lowest upper bound of ``lead(of:at:policy:)`` since the last gain. So small gains add up, however often the clock is sampled.
    private var lowestLead: Int64?
    /// When the next sample may be sent.
    private(set) var due = Instant.distantPast
    /// The best guess of the node's clock minus ours; nil before the first answer. Only the order in the wait queues depends on it.
    private(set) var offset: Nanoseconds?
    /// When the node last answered a sample, with a time or an error.
    var answeredAt = Instant.distantPast

    mutating func recordSampleSent(at now: Instant) { due = now + Self.interval }

    /// Moves the guess into the bounds of a sample. So a sample that was read late does not spoil it.
    mutating func estimate(wall: Nanoseconds, sentAt: Instant, at now: Instant) {
        let least = wall.count - now.nanoseconds
        let most = wall.count - sentAt.nanoseconds
        let midpoint = least + (most - least) / 2
        let guess = offset?.count ?? midpoint
        offset = Nanoseconds(min(max(guess, least), most))
    }

    /// Takes a reading that the node made between `sentAt` and now. Returns the least that its clock has gained beyond the allowed drift;
    /// nil if it may have gained nothing. Each gain is returned once.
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

    /// How far the node's clock is ahead of ours, less all gain that the drift allows. It never rises while the clock keeps to the drift.
    private static func lead(of wall: Nanoseconds, at instant: Instant, policy: Policy) -> Int64 {
        let (millions, rest) = instant.nanoseconds.quotientAndRemainder(dividingBy: 1_000_000)
        let rate = Rules.clockGain(partsPerMillion: policy.driftPartsPerMillion)
        return wall.count - instant.nanoseconds - (millions * rate + rest * rate / 1_000_000)
    }
}

extension Rules {
    /// How much a node's clock may gain on ours, in parts per million, rounded up. This is more than the drift: a lease
    /// that is valid for 99 % of the TTL tolerates a clock that does 100 % in that time.
    package static func clockGain(partsPerMillion: Int64) -> Int64 {
        (partsPerMillion * 1_000_000 + 999_999 - partsPerMillion) / (1_000_000 - partsPerMillion)
    }
}
