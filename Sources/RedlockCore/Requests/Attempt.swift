/// One try of a request at all nodes, with an owner ID of its own.
///
/// The properties are in the order that leaves no gaps, because each lease keeps its attempt.
struct Attempt: Sendable {
    private(set) var start: Instant
    /// Nil for a lock without fencing.
    @Boxed var fencing: Fencing?
    /// Nil until a node says more than its vote. It is one reference, because each makes every copy of an attempt slower.
    var storedRemarks: OnHeap<Remarks>?
    var tally: Tally
    /// The nodes that the SET was sent to, or will be sent to.
    var asked = NodeSet()
    var ownerID: OwnerID
    /// Counted from 1.
    var number: UInt32
    /// Whether a node that refuses it says why. A plain SET does not.
    var asksWhy = false
    /// How many attempts in a row have found no holder, with this one once it is refused.
    var splits: UInt8 = 0

    init(number: UInt32, ownerID: OwnerID, start: Instant, tally: Tally, fencing: Fencing? = nil) {
        (self.number, self.ownerID, self.start, self.tally) = (number, ownerID, start, tally)
        _fencing = Boxed(wrappedValue: fencing)
    }

    /// Data that few attempts have: the details of refusals, the entry in the wait queues, and the lease that is adopted.
    struct Remarks: Sendable {
        var obstacles = Obstacles()
        var permanentRefusals = PermanentRefusals()
        var adoption: Adoption?
        var queue: QueueState?
        /// The nodes that have notified the request while they were being asked.
        var notified = NodeSet()
        /// Whether a notification makes the next attempt earlier.
        var awaitsNotification = false
        /// Nil if it is the start.
        var askedAt: Instant?
    }

    /// When the nodes were asked. The start may have been moved back since.
    var askedAt: Instant { storedRemarks?.value.askedAt ?? start }

    /// Nil unless its commands have an entry.
    var queue: QueueState? { storedRemarks?.value.queue }

    /// Nil unless it adopts a lease.
    var adoption: Adoption? { storedRemarks?.value.adoption }

    var remarks: Remarks {
        get { storedRemarks?.value ?? Remarks() }
        set { storedRemarks = OnHeap(newValue) }
    }

    mutating func moveStart(back time: Nanoseconds) {
        remarks.askedAt = askedAt
        start = start - time
    }
}

// MARK: - Votes

extension Attempt {
    /// What the votes so far decide.
    enum Step: Hashable, Sendable {
        /// A quorum granted.
        case won
        case refused(Refusal.Reason)
        /// Refused, and another attempt is useless.
        case refusedPermanently(Refusal.Reason)
        /// Offer a higher fencing token.
        case raise(Raise)
    }

    /// Counts a vote, and decides as soon as the missing votes cannot change the outcome.
    mutating func count(_ vote: Vote, of node: Int, at context: borrowing Context) -> Step? {
        _ = record(vote, of: node, context.policy)
        if let raise = changeFencing({ $0.lateOffer(to: node, &$1) }) { return .raise(raise) }
        return decide(context.policy)
    }

    /// Counts a vote on the last raise.
    mutating func countRaise(_ vote: Vote, of node: Int, _ policy: Policy) -> Step? {
        precondition(fencing != nil, "only an attempt with fencing raises")
        _ = record(vote, of: node, policy)
        return decide(policy)
    }

    /// Records a vote, and returns it as it counts.
    mutating func record(_ vote: Vote, of node: Int, _ policy: Policy) -> Vote {
        let vote = changeFencing { $0.hear(vote, of: node, &$1, policy) } ?? vote
        tally.record(vote, of: node)
        return vote
    }

    private mutating func decide(_ policy: Policy) -> Step? {
        if isWon(policy) { return .won }
        if isLost(policy) { return refusal(policy.quorum) }
        return changeFencing { $0.nextRaise(&$1, policy.quorum) }.map { .raise($0) }
    }

    /// Changes the fencing tokens together with the tally; nil for a lock without fencing.
    private mutating func changeFencing<R>(_ body: (inout Fencing, inout Tally) -> R?) -> R? {
        guard var fencing else { return nil }
        defer { self.fencing = fencing }
        return body(&fencing, &tally)
    }

    /// Why the attempt is lost; nil if missing votes can still confirm a permanent refusal, or show a holder.
    private func refusal(_ quorum: Quorum) -> Step? {
        let permanentRefusals = remarks.permanentRefusals
        if !permanentRefusals.nodes.isEmpty {
            guard permanentRefusals.areConfirmed(quorum) || tally.isComplete else { return nil }
            if let reason = permanentRefusals.verdict(tally, quorum) { return .refusedPermanently(reason) }
        }
        // An outage, and not contention, if a quorum is out of reach whatever the others say.
        let useless = tally.failed.union(permanentRefusals.nodes)
        guard !quorum.isOutOfReach(without: useless) else { return .refused(.unavailable) }
        let mayShowHolder =
            asksWhy && !remarks.obstacles.haveQuorum(quorum)
            && remarks.obstacles.haveQuorum(quorum, with: tally.pending)
        return mayShowHolder ? nil : .refused(.heldByAnother)
    }

    /// Whether the refusals show that the request cannot have the lock now: see ``Obstacles``.
    func isConclusive(_ quorum: Quorum) -> Bool {
        let unknown = tally.votes.count - tally.declined.count
        return remarks.obstacles.haveQuorum(quorum)
            && !remarks.obstacles.freePermits.mayHaveQuorum(quorum, unknown: unknown)
    }

    /// Whether a quorum granted and, with fencing, accepted the number.
    func isWon(_ policy: Policy) -> Bool {
        policy.quorum.isMet(by: tally.locked)
            && (fencing == nil || policy.acceptanceQuorum.isMet(by: tally.granted))
    }

    /// Whether the missing votes cannot make a quorum any more; with fencing, also if too few can accept and no raise
    /// is left.
    func isLost(_ policy: Policy) -> Bool {
        if policy.quorum.isOutOfReach(without: tally.declined) { return true }
        guard let fencing, !fencing.mayRaise else { return false }
        return policy.quorum.isOutOfReach(without: tally.declined.union(tally.tooLow))
    }

    /// Nodes that are known to have our key, including nodes that have not answered a raise yet.
    var owners: NodeSet { fencing?.owned ?? tally.granted }

    /// The votes on commands that were sent at this instant or later; pending if there were none.
    func votes(on instant: Instant) -> [Vote] {
        askedAt >= instant ? tally.votes : [Vote](repeating: .pending, count: tally.votes.count)
    }
}

// MARK: - Validity

extension AcquireRequest {
    /// The end of validity of a lease that is won by an attempt that began at `start`. It is never later than the end
    /// of the maximum hold: an attempt that took so long has nothing left to grant.
    func validUntil(start: Instant, wonAt: Instant, _ policy: Policy) -> Instant {
        min(
            policy.rules.validUntil(start: start, wonAt: wonAt, ttl: ttl, drift: policy.drift(of: ttl)),
            end(from: start))
    }

    /// The end of the maximum hold of a lease.
    func end(from start: Instant) -> Instant {
        maximumHold.map { start + $0 } ?? .distantFuture
    }
}
