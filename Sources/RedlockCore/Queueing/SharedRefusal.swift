/// The outcome of one request's attempt, reused to refuse the requests that time out in the same local queue.
///
/// If each of those requests made its own last attempt, they would split the votes among themselves, and a hot lock
/// would be granted a quarter as often. But an outcome does not fit every request: readers block a writer, but not
/// another reader. The rule: *an attempt's outcome applies to a queued request only in these cases:*
///
/// - The attempt failed because of an outage.
/// - The attempt was granted, and the queued request cannot share the lock with that holder.
/// - The attempt was refused, had the same lock mode, and began after the queued request arrived.
/// - An earlier waiter of this process blocks the queued request.
struct SharedRefusal: Sendable {
    /// The refusal that a queued request receives.
    private(set) var refusal: Refusal
    /// The lock mode of the request whose attempt had this outcome.
    private let want: Want
    /// The time at which the original attempt was sent. A refusal proves nothing for a request that arrived later,
    /// because the lock may have been released in between.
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

    /// Whether this refusal is also a correct result for the queued `session`.
    ///
    /// - Parameter waiters: The lock modes of the requests ahead of `session` whose deadlines have not passed.
    func answers(_ session: borrowing LockSession, behind waiters: [Want]) -> Bool {
        let wanted = session.want
        if isOutage || waiters.contains(where: { $0.keepsOut(wanted) }) { return true }
        guard refusal.ahead != .holder else { return !want.canShare(with: wanted) }
        return wanted == want && session.requestedAt <= askedAt
    }
}

extension Want {
    /// Whether a waiter in this mode blocks a later request. Readers do not block each other. On a semaphore, a later
    /// request with a higher permit limit is not blocked, because it can use permits that the waiter cannot.
    fileprivate func keepsOut(_ later: Want) -> Bool {
        guard let permits, let laterPermits = later.permits else { return !canShare(with: later) }
        return laterPermits <= permits
    }
}
