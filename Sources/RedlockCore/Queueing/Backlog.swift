/// The attempts and renewals that wait in this process until the nodes have capacity. Nothing was sent for them.
///
/// If a burst were sent at once, the commands would time out in the nodes' input, and leases would be lost. The rule: *while no quorum
/// is below its ``InFlightLimit``, attempts and renewals wait here and take turns, and urgent renewals come first.* This only decides
/// when a round begins, so the validity still counts from before its first command. A request is here once at most.
struct Backlog: Sendable {
    enum Admission {
        case attempt(Int), renewal(Int)
        /// Only the order has changed.
        case none
    }

    /// Leases, by when each is lost.
    private var renewals = DeadlineQueue()
    /// Requests, by when each came.
    private var attempts = DeadlineQueue()
    /// Since attempts began to wait.
    private var drainRate = DrainRate()
    private var wasLastTurnRenewal = false
    /// Whether an overload was reported since the backlog was last empty.
    private var isReported = false

    var isEmpty: Bool { renewals.count == 0 && attempts.count == 0 }

    var hasRenewals: Bool { renewals.count > 0 }

    func hasRenewal(_ index: Int) -> Bool { renewals.contains(index) }
    func hasAttempt(_ index: Int) -> Bool { attempts.contains(index) }

    /// Whether a new attempt or renewal must wait. It never passes those that wait already.
    func mustWait(_ nodes: borrowing Nodes, at context: borrowing Context) -> Bool {
        !isEmpty || !nodes.hasCapacity(at: context, waitsForStalled: false)
    }

    /// Even a request with a wait of zero may stay here this long, so that a short burst does not fail it.
    static func shortestWait(_ policy: Policy) -> Nanoseconds {
        policy.nodeTimeout * Limits.timeoutsInBacklog
    }

    /// Adds an attempt, and returns until when it may wait. Returns nil, and ends the wait of a new request, if the attempts ahead of it
    /// will take longer.
    mutating func addAttempt(of session: inout LockSession, nodes: borrowing Nodes, at context: borrowing Context)
        -> Instant?
    {
        let now = context.now
        let until = max(
            session.request.deadline, max(nodes.firstDialsDeadline ?? now, now) + Self.shortestWait(context.policy))
        drainRate.advance(to: now, nodeTimeout: context.policy.nodeTimeout)
        // Only a new request joins at the back, so only its wait follows from the length of the queue.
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

    /// Whether a request is here, and has nothing to send any more.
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

    /// Takes out what is to be sent next. The backlog must have something that the nodes have capacity for.
    mutating func admit(_ table: borrowing SessionTable, onlyRenewals: Bool, at context: borrowing Context) -> Admission
    {
        let now = context.now
        let timeout = context.policy.nodeTimeout
        if let (due, index) = renewals.first {
            let lostAt = table[index].machine.lease.lossInstant(context.policy)
            let ttl = table[index].machine.lease.ttl
            // Renewals are urgent after half of their time. So new leases are acquired only while half of the capacity suffices for renewals.
            let isUrgent = due - now < now - table[index].keys.latest.start
            if onlyRenewals || attempts.count == 0 || isUrgent || !wasLastTurnRenewal {
                wasLastTurnRenewal = true
                // Under overload, the first lease is always about to be lost. If all capacity went to such leases, none would be kept.
                let wasPostponed = due > lostAt
                let canFinishInTime = lostAt - now >= min(timeout, ttl / 10)
                guard wasPostponed || canFinishInTime else {
                    renewals.set(index, to: lostAt + ttl)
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

    /// Reports an overload once, until the backlog has been empty again.
    mutating func reportOverload(_ batch: inout Batch) {
        if !exchange(&isReported, with: true) { batch.report(.overloaded) }
    }
}

extension Backlog {
    /// Moves the first renewal of one of many leases to an earlier instant. Otherwise leases that were acquired together would be
    /// renewed together for as long as they are held.
    ///
    /// - Parameter group: The leases of one group share an instant, and so a write. Successive groups get instants far apart.
    static func staggerFirstRenewal(of machine: inout LockMachine, group: Int) {
        let nextRenewal = machine.lease.nextRenewal
        guard nextRenewal < .distantFuture else { return }
        let step = max(Rules.renewalInterval(ttl: machine.lease.ttl).count / Limits.renewalInstants, 1)
        // 40 is near the golden section of the 63 earlier instants, and has no factor in common with 63.
        let earlier = Int64(group) * 40 % (Limits.renewalInstants - 1)
        machine.advanceRenewal(to: Instant(nanoseconds: (nextRenewal.nanoseconds / step - earlier) * step))
    }
}
