/// A refusal for requests that time out while queued in this client. It is derived from another request's attempt.
///
/// If each request made its own last attempt, the attempts would split the votes, and a contended lock would be granted
/// far less often. But one attempt cannot answer every request. For example, a reader may succeed where a writer was
/// refused. The rule: *an attempt's outcome applies to a queued request only in these cases:*
///
/// - The attempt has just failed because of an outage, and the queued request was waiting for its result.
/// - The attempt was granted, and the queued request cannot share the lock with that holder.
/// - The attempt was refused, had the same lock mode, and began after the queued request arrived.
/// - An earlier waiter of this process blocks the queued request.
struct SharedRefusal: Sendable {
    /// The refusal for a request that times out while queued in this client.
    private(set) var refusal: Refusal
    /// The lock mode of the attempt from which this refusal is derived.
    private let want: Want
    /// The send time of the attempt from which this refusal is derived. A refusal proves nothing for a request that
    /// arrived later, because the lock may have been released in between.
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

    /// Whether `session` may receive this refusal instead of making its own attempt.
    ///
    /// - Parameter waiters: The lock modes of the requests that are ahead of `session` and have not timed out.
    func answers(_ session: borrowing LockSession, behind waiters: [Want]) -> Bool {
        let wanted = session.want
        if isOutage || waiters.contains(where: { $0.keepsOut(wanted) }) { return true }
        guard refusal.ahead != .holder else { return !want.canShare(with: wanted) }
        return wanted == want && session.requestedAt <= askedAt
    }
}

extension Want {
    /// Whether a waiter in this mode blocks a later request. Readers do not block each other. A waiter for one of 3
    /// permits does not block a request for one of 5, which can use the two extra permits.
    fileprivate func keepsOut(_ later: Want) -> Bool {
        guard let permits, let laterPermits = later.permits else { return !canShare(with: later) }
        return laterPermits <= permits
    }
}
