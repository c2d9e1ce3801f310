/// What the holder of a valid lease has been told about its ``Risk``.
///
/// A holder that is warned can save its work. The rule: *report a risk when it is greater than the last one, and report once that none
/// is left.* No decision depends on it.
struct RiskState: Sendable {
    fileprivate var reported: Risk?
    /// Since when it is known that no spare node is left; the distant future if there is one.
    fileprivate var withoutSpareSince = Instant.distantFuture
}

extension Rules {
    /// How long a lease may lack a spare node before that is reported: a fifth of the TTL, or a tenth and the node timeout if that is
    /// more; at most two fifths. That is time for two repairs, because a contender may hold a node for a moment at the first.
    package static func repairTime(ttl: Nanoseconds, nodeTimeout: Nanoseconds) -> Nanoseconds {
        max(ttl / 5, min(ttl / 10 + nodeTimeout, ttl / 5 * 2))
    }
}

extension Hold {
    /// When a risk begins that is greater than the reported one. The instant of a lesser one would stay due for ever.
    func riskDeadline(_ policy: Policy) -> Instant {
        let late = wantsRenewal && risk.reported ?? .noSpareNode < .notExtended ? lateInstant : .distantFuture
        guard risk.withoutSpareSince < .distantFuture, risk.reported == nil, areNodesKnown else { return late }
        return min(late, repairEnd(policy))
    }

    /// When half of the TTL is left. A renewal was due after a third at the latest.
    private var lateInstant: Instant { validUntil - ttl / 2 }

    private func repairEnd(_ policy: Policy) -> Instant {
        risk.withoutSpareSince
            + Rules.repairTime(ttl: Rules.retryScale(ttl: ttl), nodeTimeout: policy.parameters.nodeTimeout)
    }

    /// Returns the present risk. While votes are missing, it is not known whether a node is spare, and that part does not change.
    fileprivate mutating func assessRisk(at context: borrowing Context) -> Risk? {
        let hasSpare = context.policy.quorum.hasSpare(among: keys.nodes)
        if hasSpare {
            risk.withoutSpareSince = .distantFuture
        } else if areNodesKnown {
            risk.withoutSpareSince = min(risk.withoutSpareSince, context.now)
        }
        if doubt != nil { return .clockGained }
        if isFailing || wantsRenewal && context.now >= lateInstant { return .notExtended }
        guard !hasSpare else { return nil }
        guard areNodesKnown else { return risk.reported }
        return risk.reported != nil || context.now >= repairEnd(context.policy) ? .noSpareNode : nil
    }

    fileprivate func votes(showing risk: Risk) -> [Vote] {
        switch risk {
        case .clockGained: lastVotes
        case .notExtended: isFailing ? lastVotes : renewal?.tally.votes ?? lastVotes
        case .noSpareNode: keysVotes.votes
        }
    }
}

extension LockMachine {
    /// Tells the holder if the risk has changed. Call it after every change of a held lease.
    mutating func reportRisk(_ batch: inout Batch) {
        let reported = hold.risk.reported
        guard let risk = hold.assessRisk(at: batch.context) else {
            guard hold.risk.reported.take() != nil else { return }
            batch.report(.recovered(id, validUntil: hold.validUntil))
            return batch.answer(.recovered(id, validUntil: hold.validUntil))
        }
        if let reported, reported >= risk { return }
        hold.risk.reported = risk
        var report = RiskReport(
            risk: risk, validUntil: hold.validUntil, votes: hold.votes(showing: risk), clockGain: hold.doubt?.gain)
        explain(&report, at: batch.context)
        batch.report(.atRisk(id, report))
        batch.answer(.atRisk(id, report))
    }
}
