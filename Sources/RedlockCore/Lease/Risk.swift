/// What the holder of a valid lease has been told about its ``Risk``.
///
/// A holder that is warned can save its work. The rule: *report a risk when it is greater than the last one, and report once that none
/// is left.* No decision depends on it.
struct RiskState: Sendable {
    enum Change {
        case unchanged
        case rose(to: Risk)
        case ended
    }

    /// When the lack of a spare node becomes a risk, because repairs have had their time; the distant future if there is one.
    private var repairEnd = Instant.distantFuture
    private var reported: Risk?

    /// When a risk begins that is greater than the reported one. The instant of a lesser one would stay due for ever.
    func deadline(for lease: borrowing Hold, keys: borrowing ConfirmedKeys) -> Instant {
        if let reported, reported >= .notExtended { return .distantFuture }
        guard repairEnd < .distantFuture, reported == nil, keys.areSettled(for: lease) else {
            return lease.renewalOverdueAt
        }
        return min(lease.renewalOverdueAt, repairEnd)
    }

    mutating func update(for lease: borrowing Hold, keys: borrowing ConfirmedKeys, at context: borrowing Context)
        -> Change
    {
        guard let risk = assess(lease, keys: keys, at: context) else {
            return reported.take() == nil ? .unchanged : .ended
        }
        if let reported, reported >= risk { return .unchanged }
        reported = risk
        return .rose(to: risk)
    }

    /// Returns the present risk. While votes are missing, it is not known whether a node is spare, and that part does not change.
    private mutating func assess(_ lease: borrowing Hold, keys: borrowing ConfirmedKeys, at context: borrowing Context)
        -> Risk?
    {
        let hasSpare = context.policy.quorum.hasSpare(among: keys.latest.nodes)
        if hasSpare {
            repairEnd = .distantFuture
        } else if keys.areSettled(for: lease) {
            let time = Rules.repairTime(
                ttl: Rules.retryScale(ttl: lease.ttl), nodeTimeout: context.parameters.nodeTimeout)
            repairEnd = min(repairEnd, context.now + time)
        }
        if lease.clockGain != nil { return .clockGained }
        if lease.isFailing || context.now >= lease.renewalOverdueAt { return .notExtended }
        guard !hasSpare else { return nil }
        guard keys.areSettled(for: lease) else { return reported }
        return reported != nil || context.now >= repairEnd ? .noSpareNode : nil
    }
}

extension Hold {
    /// When half of the TTL is left. A renewal was due after a third at the latest.
    fileprivate var renewalOverdueAt: Instant { wantsRenewal ? validUntil - ttl / 2 : .distantFuture }
}

extension Rules {
    /// How long a lease may lack a spare node before that is reported: a fifth of the TTL, or a tenth and the node timeout if that is
    /// more; at most two fifths. That is time for two repairs, because a contender may hold a node for a moment at the first.
    package static func repairTime(ttl: Nanoseconds, nodeTimeout: Nanoseconds) -> Nanoseconds {
        max(ttl / 5, min(ttl / 10 + nodeTimeout, ttl / 5 * 2))
    }
}
