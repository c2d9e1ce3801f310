/// The outcome of one request, as an answer to the queued requests for the same resource whose wait is over.
///
/// If each of them made a last attempt, the attempts of one process would split the votes among themselves, and a hot lock would be granted
/// a quarter as often. But an outcome says little about another kind of request: readers keep a writer out, and not a further reader. The
/// rule: *a refusal answers a queued request if the same kind of request asked for it during the call, or if a waiter of this process
/// keeps that request out. A grant answers the requests that cannot share the lock.* An outage answers every request.
struct SharedRefusal: Sendable {
    /// What a queued request is told.
    private(set) var refusal: Refusal
    /// What the request wanted that had this outcome.
    private let want: Want
    /// When that request asked the nodes. The lock may have been released between then and the arrival of the votes.
    private let askedAt: Instant

    init(_ refusal: Refusal, of want: Want, askedAt: Instant) {
        self.refusal = refusal
        self.refusal.attempts = 0
        self.refusal.ahead = .contender
        self.refusal.pause = nil
        self.want = want
        self.askedAt = askedAt
    }

    init(behind holder: borrowing LockSession) {
        let votes: [Vote] = holder.machine.attempt.tally.votes.map { $0 == .granted ? .heldByAnother : .notAsked }
        self.init(
            Refusal(reason: .heldByAnother, attempts: 0, votes: votes), of: holder.want,
            askedAt: holder.machine.attempt.askedAt)
        refusal.ahead = .holder
    }

    var isOutage: Bool { refusal.reason != .heldByAnother }

    /// - Parameter waiters: What the requests ahead of this one want, as far as they have time left.
    func answers(_ session: borrowing LockSession, behind waiters: [Want]) -> Bool {
        let wanted = session.want
        if isOutage || waiters.contains(where: { $0.keepsOut(wanted) }) { return true }
        guard refusal.ahead != .holder else { return !want.canShare(with: wanted) }
        return wanted == want && session.requestedAt <= askedAt
    }
}

extension Want {
    /// Whether a waiter for this comes before a later request. It does not if they can share the lock, or the later one may use more permits.
    fileprivate func keepsOut(_ later: Want) -> Bool {
        guard let permits, let laterPermits = later.permits else { return !canShare(with: later) }
        return laterPermits <= permits
    }
}
