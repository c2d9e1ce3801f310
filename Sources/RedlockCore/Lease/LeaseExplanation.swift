/// The diagnostic details that are reported with a failed renewal or a lost lease. No locking decision depends on them.
///
/// The report normally shows the votes of the last failed renewal. If no renewal has failed, it shows the votes that
/// acquired the lock.
///
/// A lease can also expire because this process was paused. The report then names the pause as the cause, and leaves
/// out the votes from before the pause.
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

    /// Adds a vote that arrived after the round was decided.
    mutating func record(_ vote: Vote, from node: Int, round: UInt32) {
        if round == self.round { tally.record(vote, of: node) }
    }

    func loss(
        _ reason: Loss.Reason, of lease: HeldLease, votes: [Vote]?, confirmedAt: Instant, at context: borrowing Context
    ) -> Loss {
        var loss = Loss(
            reason: reason, validUntil: lease.validUntil, votes: votes ?? tally.votes,
            clockGain: lease.clockGain?.length)
        guard let pause = context.pauseExplainingExpiry(since: confirmedAt, ttl: lease.term) else { return loss }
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
        if hasRunOut, let pause = context.pauseExplainingExpiry(since: confirmedAt, ttl: machine.lease.term) {
            return ExtensionRefusal(
                reason: reason, votes: votes(since: pause.end, of: machine.lease), pause: pause.length)
        }
        let pause = reason == .notExtended ? context.pauseExplainingTimeouts(since: askedAt) : nil
        return ExtensionRefusal(reason: reason, votes: tally.votes, pause: pause)
    }

    /// Returns the votes to report after a process pause that ended at `instant`. Only a round that began after the
    /// pause counts. Without such a round, every node is reported as `pending`.
    private func votes(since instant: Instant, of lease: HeldLease) -> [Vote] {
        if let renewal = lease.renewal, renewal.start >= instant { return renewal.tally.votes }
        return askedAt >= instant ? tally.votes : tally.votes.map { _ in .pending }
    }
}
