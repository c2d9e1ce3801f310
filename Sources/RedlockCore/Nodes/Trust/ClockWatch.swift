/// Compares the wall clock of one node with the client's clock. If it gains more than is allowed, it was set forward or
/// runs too fast, and the node's keys end early.
///
/// A sample is what the node's clock read at some moment between sending the question and getting the answer. The clock
/// offset is how far that clock is ahead of ours, less the gain that is allowed since our origin. A sample gives two
/// bounds for it. While the clock keeps to the allowance, the offset never rises. So the lowest offset is kept: gains
/// by steps, or by a rate that is a little too high, then add up, however often the clock is sampled.
struct ClockWatch: Sendable {
    /// The shortest time between two samples, except before renewals.
    static let interval = Nanoseconds.seconds(1)

    /// Lower and upper bound of the clock offset.
    private struct Bounds {
        var least: Int64
        var most: Int64

        func lowered(to other: Bounds) -> Bounds {
            Bounds(least: min(least, other.least), most: min(most, other.most))
        }
    }

    /// The lowest offset so far.
    private var lowest: Bounds?
    /// When the offset was last found to have risen, and the lowest offset since then. Keys that are set from then on
    /// compare with that.
    private var rise: (at: Instant, lowest: Bounds)?
    private(set) var lastSample: Instant?
    /// The best guess of the node's clock minus ours; nil before the first answer. Only the order in the wait queues depends on it.
    private(set) var offset: Nanoseconds?
    /// When the node last answered a sample, with a time or an error.
    var answeredAt = Instant.distantPast

    var due: Instant { lastSample.map { $0 + Self.interval } ?? Instant.distantPast }

    mutating func recordSampleSent(at now: Instant) {
        lastSample = now
    }

    /// Moves the guess into the bounds of a sample. So a sample that was read late does not spoil it.
    mutating func estimate(wall: Nanoseconds, sentAt: Instant, at now: Instant) {
        let least = wall.count - now.nanoseconds
        let most = wall.count - sentAt.nanoseconds
        let midpoint = least + (most - least) / 2
        let guess = offset?.count ?? midpoint
        offset = Nanoseconds(min(max(guess, least), most))
    }

    struct Jump: Hashable, Sendable {
        var by: Nanoseconds
        /// How long keys that were set before the jump may end too early.
        var lasting: Nanoseconds
    }

    /// Takes a sample; nil if the clock has kept to the allowance.
    mutating func detectJump(wall: Nanoseconds, sentAt: Instant, at context: borrowing Context) -> Jump? {
        let now = context.now
        let latest = Bounds(
            least: adjustedOffset(wall, at: now, policy: context.policy),
            most: adjustedOffset(wall, at: sentAt, policy: context.policy))
        let recoveryTime = context.policy.times.recovery
        // All keys from before the last rise are over.
        if let rise, rise.at + recoveryTime <= now {
            lowest = rise.lowest
            self.rise = nil
        }
        guard let kept = lowest else {
            lowest = latest
            return nil
        }
        lowest = kept.lowered(to: latest)
        let gained = Nanoseconds(latest.least - kept.most)
        let lasting = Rules.clockQuarantine(
            gainedAtLeast: gained, atMost: Nanoseconds(latest.most - kept.least),
            partsPerMillion: context.parameters.driftPartsPerMillion, recovery: recoveryTime)
        guard let lasting else {
            rise = nil
            return nil
        }
        let rise = updatedRise(with: latest, at: context)
        self.rise = rise
        return Jump(by: gained, lasting: min(lasting, rise.at + recoveryTime - now))
    }

    /// The samples after a jump show the same jump. The offset has risen again only if a sample is higher than those.
    private func updatedRise(with latest: Bounds, at context: borrowing Context) -> (at: Instant, lowest: Bounds) {
        guard let rise, latest.least - rise.lowest.most <= context.policy.drift(of: .zero).count else {
            return (context.now, latest)
        }
        return (rise.at, rise.lowest.lowered(to: latest))
    }

    private func adjustedOffset(_ wall: Nanoseconds, at instant: Instant, policy: Policy) -> Int64 {
        wall.count - instant.nanoseconds - gain(instant.nanoseconds, policy: policy)
    }

    /// How much a clock may gain in this many nanoseconds.
    private func gain(_ time: Int64, policy: Policy) -> Int64 {
        let (millions, rest) = time.quotientAndRemainder(dividingBy: 1_000_000)
        let rate = Rules.clockGain(partsPerMillion: policy.parameters.driftPartsPerMillion)
        return millions * rate + rest * rate / 1_000_000
    }
}

// MARK: - What follows for the node

extension NodeTrust {
    /// Compares the node's clock with the client's, and quarantines the node if its clock jumped. Returns that quarantine.
    mutating func compareClock(_ answer: Answer, sentAt: Instant, into batch: inout Batch) -> Quarantine? {
        // A failing server may answer every command with another kind of error for a time.
        if case .failed(let error) = answer, error.kind == .denied || error.kind == .invalid {
            warn(.clock, report: .unverified(node: node, error.text), into: &batch)
        }
        clock.answeredAt = batch.now
        guard case .clock(let wall) = answer else { return nil }
        clock.estimate(wall: wall, sentAt: sentAt, at: batch.now)
        guard batch.context.parameters.watchesClocks,
            let jump = clock.detectJump(wall: wall, sentAt: sentAt, at: batch.context)
        else { return nil }
        var quarantine = Quarantine(.clockJumped(by: jump.by), since: batch.now, until: batch.now + jump.lasting)
        var isNew = true
        // The samples after a jump show the same jump again.
        if let known = distrust, batch.now < known.until, case .clockJumped(let by) = known.reason {
            quarantine.since = known.since
            quarantine.reason = .clockJumped(by: max(by, jump.by))
            isNew = false
        }
        if distrust(quarantine, at: batch.now), isNew {
            batch.report(.quarantined(node: node, quarantine))
        }
        return quarantine
    }
}

extension Rules {
    /// How much a node's clock may gain on ours, in parts per million, rounded up. This is more than the drift: a lease
    /// that is valid for 99 % of the TTL tolerates a clock that does 100 % in that time.
    package static func clockGain(partsPerMillion: Int64) -> Int64 {
        (partsPerMillion * 1_000_000 + 999_999 - partsPerMillion) / (1_000_000 - partsPerMillion)
    }

    /// How long a node is quarantined whose wall clock gained this much on ours beyond the allowed rate; nil if the gain is
    /// within the allowance.
    ///
    /// A key has a margin: the gain that is allowed until its expiry, and has not happened yet. So
    /// only keys with little time left can end too early. A small step quarantines the node for a short time, and longer locks
    /// are in no danger.
    ///
    /// With the TTL L, the time left R, the drift f, the allowed gain g = f / (1 − f), and the gain beyond that, E: the
    /// lease is in danger if f·L + 2 ms < E + g·(L − R), which is R < (E − 2 ms) / g + f·L.
    package static func clockQuarantine(
        gainedAtLeast least: Nanoseconds, atMost most: Nanoseconds, partsPerMillion: Int64, recovery: Nanoseconds
    ) -> Nanoseconds? {
        let granularity = drift(of: .zero, partsPerMillion: partsPerMillion)
        guard least > granularity else { return nil }
        let beyond = most - granularity
        let driftOfLongest = drift(of: recovery, partsPerMillion: partsPerMillion)
        guard beyond < driftOfLongest - granularity else { return recovery }
        let length = beyond * 1_000 / clockGain(partsPerMillion: partsPerMillion) * 1_000 + driftOfLongest
        return min(length, recovery)
    }
}
