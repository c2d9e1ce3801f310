/// The attempts and renewals that wait in this process because the nodes are too busy.
///
/// If a burst were sent at once, the commands would time out in the nodes' input buffers, and leases would be lost. The
/// rule: *attempts and renewals wait here until a quorum of nodes is below its ``InFlightLimit``. Urgent renewals are
/// sent first. Otherwise attempts and renewals alternate.*
///
/// Waiting here is safe: the client still starts to count down a lease's validity before any node sets the key's
/// expiry. A session has at most one entry here.
struct Backlog: Sendable {
    enum Admission {
        case attempt(Int), renewal(Int)
        /// Nothing to send. The renewal at the front was postponed, because it would probably finish too late.
        case none
    }

    /// The pending renewals, ordered by the time at which each lease would be lost.
    private var renewals = DeadlineQueue()
    /// The pending attempts, ordered by the arrival time of their requests.
    private var attempts = DeadlineQueue()
    /// The rate at which attempts leave the backlog. Reset whenever no attempt is pending.
    private var drainRate = DrainRate()
    private var wasLastTurnRenewal = false
    /// Whether an overload was reported since the backlog was last empty.
    private var isReported = false

    var isEmpty: Bool { renewals.count == 0 && attempts.count == 0 }

    var hasRenewals: Bool { renewals.count > 0 }

    func hasRenewal(_ index: Int) -> Bool { renewals.contains(index) }
    func hasAttempt(_ index: Int) -> Bool { attempts.contains(index) }

    /// Whether a new attempt or renewal must wait in the backlog. New entries never bypass a non-empty backlog.
    func mustWait(_ nodes: borrowing Nodes, at context: borrowing Context) -> Bool {
        !isEmpty || !nodes.hasCapacity(at: context, waitsForStalled: false)
    }

    /// Returns how long any attempt may wait in the backlog, even if its request's deadline is earlier. This keeps a
    /// short burst of load from failing the request.
    static func shortestWait(_ policy: Policy) -> Nanoseconds {
        policy.nodeTimeout * Limits.timeoutsInBacklog
    }

    /// Adds an attempt to the backlog, and returns the deadline for sending that attempt.
    ///
    /// Rejects a new request that would probably time out in the backlog. The result is then nil, and the request times
    /// out immediately.
    mutating func addAttempt(of session: inout LockSession, nodes: borrowing Nodes, at context: borrowing Context)
        -> Instant?
    {
        let now = context.now
        let until = max(
            session.request.deadline, max(nodes.firstDialsDeadline ?? now, now) + Self.shortestWait(context.policy))
        drainRate.advance(to: now, nodeTimeout: context.policy.nodeTimeout)
        // The backlog's length predicts the delay only for a new request, which joins at the back. An older request
        // joins further ahead, because the backlog is sorted by the requests' arrival time.
        let isNewRequest = session.requestedAt == now
        if isNewRequest, drainRate.takesLonger(attempts.count, than: until - now) {
            session.request.deadline = min(session.request.deadline, now)
            return nil
        }
        attempts.set(Int(session.id.index), to: session.requestedAt)
        return until
    }

    mutating func addRenewal(of session: borrowing LockSession, policy: Policy) {
        renewals.set(Int(session.id.index), to: session.machine.lease.lossInstant(policy))
    }

    /// Whether the session is in the backlog but no longer has anything to send.
    func isStale(_ session: borrowing LockSession) -> Bool {
        let index = Int(session.id.index)
        return hasAttempt(index) ? !session.machine.isUndecided : hasRenewal(index) && !session.machine.hasUnsentRenewal
    }

    mutating func remove(_ index: Int) {
        renewals.set(index, to: .distantFuture)
        attempts.set(index, to: .distantFuture)
        if attempts.count == 0 { drainRate = DrainRate() }
        if isEmpty { isReported = false }
    }

    /// Removes and returns the next attempt or renewal to send. The backlog must contain an entry for which the nodes
    /// have capacity.
    mutating func admit(_ table: borrowing SessionTable, onlyRenewals: Bool, at context: borrowing Context) -> Admission
    {
        let now = context.now
        let timeout = context.policy.nodeTimeout
        if let (due, index) = renewals.first {
            let lostAt = table[index].machine.lease.lossInstant(context.policy)
            let term = table[index].machine.lease.term
            // A renewal is urgent once half of the time from the lease's last confirmation to `due` has passed. Urgent
            // renewals go before all attempts, so a process that falls behind stops acquiring new leases.
            let isUrgent = due - now < now - table[index].keys.latest.start
            if onlyRenewals || attempts.count == 0 || isUrgent || !wasLastTurnRenewal {
                wasLastTurnRenewal = true
                // If this renewal probably cannot finish before the lease is lost, postpone it and serve other renewals
                // first. Otherwise, under overload, each renewal would reach the front too late, and all leases would
                // be lost.
                let wasPostponed = due > lostAt
                let canFinishInTime = lostAt - now >= min(timeout, term / 10)
                guard wasPostponed || canFinishInTime else {
                    renewals.set(index, to: lostAt + term)
                    return .none
                }
                remove(index)
                return .renewal(index)
            }
        }
        guard let index = attempts.first?.index else { preconditionFailure("the backlog is empty") }
        wasLastTurnRenewal = false
        drainRate.advance(to: now, nodeTimeout: timeout)
        drainRate.countAttempt()
        remove(index)
        return .attempt(index)
    }

    /// Reports an overload, but only once until the backlog has drained.
    mutating func reportOverload(_ batch: inout Batch) {
        if !exchange(&isReported, with: true) { batch.report(.overloaded) }
    }
}
