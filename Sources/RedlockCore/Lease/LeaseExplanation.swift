/// The evidence that goes with a failed renewal, or the loss of a lease. No decision depends on it.
///
/// It has the votes of the round in which the lease was last in question: the attempt, or a renewal that failed. If this process has
/// paused since a quorum last confirmed the lease, it blames the pause, and shows only votes from after it.
struct LeaseExplanation: Sendable {
    private var askedAt = Instant.distantPast
    private var tally = Tally(nodes: 0)
    private(set) var round: UInt32 = 0

    init() {}

    init(_ attempt: Attempt) {
        askedAt = attempt.askedAt
        tally = attempt.tally
    }

    init(_ renewal: Renewal) {
        askedAt = renewal.start
        tally = renewal.tally
        round = renewal.round
    }

    /// Adds a vote that has come after the decision.
    mutating func record(_ vote: Vote, from node: Int, round: UInt32) {
        if round == self.round { tally.record(vote, of: node) }
    }

    func loss(
        _ reason: Loss.Reason, of lease: HeldLease, votes: [Vote]?, confirmedAt: Instant, at context: borrowing Context
    ) -> Loss {
        var loss = Loss(
            reason: reason, validUntil: lease.validUntil, votes: votes ?? tally.votes,
            clockGain: lease.clockGain?.length)
        guard let pause = context.pauseExplainingExpiry(since: confirmedAt, ttl: lease.ttl) else { return loss }
        if [.expired, .notExtended].contains(reason) {
            loss.votes = self.votes(since: pause.end, of: lease)
            loss.pause = pause.length
        } else if reason == .taken, askedAt >= pause.end {
            loss.pause = pause.length
        }
        return loss
    }

    func refusal(
        _ reason: ExtensionRefusal.Reason, of machine: LockMachine, confirmedAt: Instant, at context: borrowing Context
    ) -> ExtensionRefusal {
        let hasRunOut = reason == .expired || machine.state == .lost(.notExtended)
        if hasRunOut, let pause = context.pauseExplainingExpiry(since: confirmedAt, ttl: machine.lease.ttl) {
            return ExtensionRefusal(
                reason: reason, votes: votes(since: pause.end, of: machine.lease), pause: pause.length)
        }
        let pause = reason == .notExtended ? context.pauseExplainingTimeouts(since: askedAt) : nil
        return ExtensionRefusal(reason: reason, votes: tally.votes, pause: pause)
    }

    /// The votes on commands that were sent at this instant or later; pending if there were none.
    private func votes(since instant: Instant, of lease: HeldLease) -> [Vote] {
        if let renewal = lease.renewal, renewal.start >= instant { return renewal.tally.votes }
        return askedAt >= instant ? tally.votes : tally.votes.map { _ in .pending }
    }
}
