/// The Redlock algorithm for one lock, as a state machine.
///
///     idle ⇄ acquiring → held → (lost) → releasing → ended
///
/// Each mutating method is an event, and returns the action that the caller must carry out. The machine sends nothing
/// and reads no clock. Only this file changes the machine's state, and only ``decideAttempt(ignoring:at:)`` and
/// ``decideRenewal(at:)`` grant or extend validity. Every other event can at most shorten the validity.
struct LockMachine: Sendable {
    enum State: Hashable, Sendable {
        /// The state before the first attempt, and between two attempts.
        case idle
        case acquiring
        case held
        /// The holder has been told to stop. The keys stay on the nodes until the holder releases them.
        case lost(Loss.Reason)
        case releasing
        case ended

        fileprivate func leads(to next: State) -> Bool {
            switch (self, next) {
            case (.idle, .acquiring), (.idle, .idle), (.acquiring, .idle), (.acquiring, .held): true
            case (.held, .lost), (.held, .releasing), (.lost, .releasing): true
            case (.idle, .ended), (.held, .ended), (.releasing, .ended): true
            default: false
            }
        }
    }

    let terms: LockTerms
    private(set) var state = State.idle
    /// The latest attempt. It is kept after the decision, because late votes still show which nodes have the key.
    private(set) var attempt = Attempt()
    /// The lease; meaningful only if ``hasLease`` is true.
    private(set) var lease = HeldLease()
    private(set) var release = Release()

    init(_ terms: LockTerms) { self.terms = terms }

    var isAcquiring: Bool { state == .acquiring }
    var isHeld: Bool { state == .held }
    /// Whether the caller is still waiting: the lock has been neither granted nor refused.
    var isUndecided: Bool { state == .idle || isAcquiring }
    var hasLease: Bool { !isUndecided && state != .ended }
    var canRelease: Bool { state.leads(to: .releasing) }

    /// Whether the lease is held, and has not expired by this client's clock. If that clock has stopped for a while
    /// (``ClockGain``), the result is unreliable until the next successful renewal.
    func isValid(at now: Instant) -> Bool { isHeld && Rules.isValid(until: lease.validUntil, at: now) }

    private mutating func become(_ next: State) {
        precondition(state.leads(to: next), "a lock that is \(state) cannot become \(next)")
        state = next
    }
}

// MARK: - Acquire

extension LockMachine {
    enum AttemptAction: Sendable {
        case wait
        /// Offer a higher fencing token to these nodes.
        case raise(TokenRaise)
        /// The lock is held. Give the caller its lease.
        case grant
        /// A quorum is no longer possible. Call ``abortAttempt()``. The caller may first wait for more votes, to learn
        /// why the attempt failed.
        case noQuorum
        /// A quorum has granted the lock, but too late. Call ``abortAttempt()``.
        case expired
    }

    /// Starts timing a new attempt. The caller must then send `SET key ownerID NX PX ttl` to all nodes.
    mutating func beginAttempt(as ownerID: OwnerID, proposedToken: Int64? = nil, at context: borrowing Context) {
        become(.acquiring)
        attempt = Attempt(
            number: attempt.number + 1, ownerID: ownerID, start: context.now, askedAt: context.now,
            tally: Tally(nodes: context.policy.nodeCount), fencing: proposedToken.map { Fencing(proposing: $0) })
    }

    /// The instant at which the attempt expires if it has not succeeded.
    func attemptDeadline(_ policy: Policy) -> Instant {
        let validUntil = terms.validUntil(start: attempt.start, policy: policy)
        return min(validUntil, attempt.start + policy.longestAttempt)
    }

    /// The instant at which the attempt gives up on slow nodes. Until then, a reply counts even if it arrives after the
    /// node timeout.
    func lateReplyDeadline(_ policy: Policy) -> Instant {
        attempt.isOverdue ? attempt.askedAt + policy.lateReplyTimeout : .distantFuture
    }

    /// Records the nodes that were sent a command that sets the key, so that the release is sent to all of them.
    mutating func recordSent(to nodes: NodeSet) { attempt.asked = attempt.asked.union(nodes) }

    /// Records a node's vote on the acquire command.
    mutating func recordVote(_ vote: Vote, from node: Int, unconfirmed: NodeSet, at context: borrowing Context)
        -> AttemptAction
    {
        attempt.record(vote, from: node, policy: context.policy)
        guard isAcquiring else { return .wait }
        if let raise = attempt.offerRaisedToken(to: node) { return .raise(raise) }
        return decideAttempt(ignoring: unconfirmed, at: context)
    }

    /// Records a node's vote on the latest ``TokenRaise``.
    mutating func recordRaiseVote(_ vote: Vote, from node: Int, unconfirmed: NodeSet, at context: borrowing Context)
        -> AttemptAction
    {
        attempt.record(vote, from: node, policy: context.policy)
        return isAcquiring ? decideAttempt(ignoring: unconfirmed, at: context) : .wait
    }

    /// Records failed votes for nodes that could not be asked, or whose grants no longer count. The attempt is decided
    /// only after the last failure is recorded, so that the caller's error lists every failed node.
    mutating func recordFailures(_ failures: [NodeFailure], unconfirmed: NodeSet, at context: borrowing Context)
        -> AttemptAction
    {
        for (node, failure) in failures { attempt.record(.failed(failure), from: node, policy: context.policy) }
        return decideAttempt(ignoring: unconfirmed, at: context)
    }

    /// Records the fencing counter that a node has reported. Returns false if the counter is implausible. The node's
    /// vote then counts as failed.
    mutating func recordCounter(_ counter: Int64, from node: Int, policy: Policy) -> Bool {
        attempt.fencing?.recordCounter(counter, from: node, policy: policy) ?? true
    }

    /// Decides the attempt as soon as the pending votes cannot change the outcome.
    ///
    /// - Parameter unconfirmed: The nodes whose server may no longer be the primary (``PrimaryCheck``).
    private mutating func decideAttempt(ignoring unconfirmed: NodeSet, at context: borrowing Context) -> AttemptAction {
        let quorum = context.policy.quorum
        guard attempt.isWon(quorum) else {
            if attempt.isLost(quorum) {
                guard attempt.awaitsLateNodes(quorum) else { return .noQuorum }
                attempt.isOverdue = true
            }
            return attempt.raiseToken(quorum: quorum).map { .raise($0) } ?? .wait
        }
        let isConfirmed = quorum.isMet(by: attempt.tally.granted.subtracting(unconfirmed))
        guard context.now < attemptDeadline(context.policy), isConfirmed else { return .expired }
        become(.held)
        let validUntil = terms.validUntil(start: attempt.start, policy: context.policy)
        lease = HeldLease(terms, start: attempt.start, wonAt: context.now, validUntil: validUntil)
        return .grant
    }

    /// Aborts the latest attempt. Returns the nodes on which the attempt's key must be released.
    mutating func abortAttempt() -> NodeSet {
        become(.idle)
        return attempt.asked
    }
}

// MARK: - Renew

extension LockMachine {
    /// The result of a vote on a renewal. After `renewed` or `failed`, call ``beginPendingRenewal(at:)``.
    enum RenewalAction: Sendable {
        case wait
        /// The renewal succeeded.
        case renewed(Renewal)
        /// The renewal failed, and the validity is unchanged. An automatic renewal is retried while the lease is valid.
        case failed(Renewal, ExtensionRefusal.Reason)
        /// Tell the holder to stop.
        case lost(Renewal, Loss.Reason)
    }

    enum TimerAction: Sendable {
        case stillHeld
        /// Tell the holder to stop.
        case lost(Loss.Reason)
    }

    /// The instant at which ``handleLeaseTimer(at:)`` must next be called while the lock is held.
    func leaseDeadline(_ policy: Policy) -> Instant {
        min(min(lease.lossInstant(policy), lease.renewalDeadline), lease.callersDeadline)
    }

    /// Marks the lease as lost if it has expired or is about to. Otherwise begins a renewal if one is due.
    mutating func handleLeaseTimer(at context: borrowing Context) -> TimerAction {
        if let reason = lease.dueLoss(at: context) {
            lose(reason)
            return .lost(reason)
        }
        if lease.renewalDeadline <= context.now { lease.beginDueRenewal(at: context) }
        return .stillHeld
    }

    /// Requests a renewal outside the regular schedule. Returns the reason if the request is refused; nil if the
    /// renewal has begun or is queued.
    @discardableResult
    mutating func renew(ttl: Nanoseconds, for callers: [ExtensionID], at context: borrowing Context) -> ExtensionRefusal
        .Reason?
    {
        switch state {
        case .held where isValid(at: context.now):
            lease.requestRenewal(ttl: ttl, callers: callers, at: context)
            return nil
        case .held, .lost(.expired): return .expired
        case .lost: return .lost
        case .releasing, .ended: return .released
        case .idle, .acquiring: preconditionFailure("cannot extend a lock that is not held")
        }
    }

    /// Whether a renewal has commands that are not sent yet. ``takeRenewalToSend(at:)`` returns them.
    var hasUnsentRenewal: Bool { lease.renewal?.unsent.isEmpty == false }

    /// Returns the renewal to send now, and its target nodes. Returns nil if the lease has expired meanwhile; the lease
    /// timer reports that loss.
    mutating func takeRenewalToSend(at now: Instant) -> (renewal: Renewal, nodes: NodeSet)? {
        let nodes = lease.markRenewalSent(at: now)
        return isValid(at: now) ? lease.renewal.map { ($0, nodes) } : nil
    }

    mutating func recordRenewalVote(_ vote: Vote, from node: Int, round: UInt32, at context: inout Context)
        -> RenewalAction
    {
        guard round == lease.renewal?.round else { return .wait }
        lease.renewal?.tally.record(vote, of: node)
        return decideRenewal(at: &context)
    }

    /// Records failed votes on the renewal for the nodes that could not be asked.
    mutating func recordRenewalFailures(_ failures: [NodeFailure], at context: inout Context) -> RenewalAction {
        for (node, failure) in failures { lease.renewal?.tally.record(.failed(failure), of: node) }
        return decideRenewal(at: &context)
    }

    private mutating func decideRenewal(at context: inout Context) -> RenewalAction {
        guard let renewal = lease.renewal else { return .wait }
        // A renewal normally gives slow nodes extra time after the node timeout. Skip that extra time if the client's
        // clock may have stopped (``ClockGain``): the lease may have expired unnoticed, and the holder must find out
        // quickly.
        guard let outcome = renewal.outcome(context.policy.quorum, waitsForLateNodes: lease.clockGain == nil) else {
            lease.planRetryOfFailedNodes(at: context.now)
            return .wait
        }
        lease.renewal = nil
        switch outcome {
        case .won where isValid(at: context.now):
            lease.recordSuccess(of: renewal, policy: context.policy)
            return .renewed(renewal)
        case .won:
            // The quorum was reached after the lease had expired. The lease timer reports the loss.
            return .failed(renewal, .expired)
        case .keyGone:
            lose(.taken)
            return .lost(renewal, .taken)
        case .noQuorum where lease.clockGain?.exceedsValidity == true:
            lose(.clockGained)
            return .lost(renewal, .clockGained)
        case .noQuorum:
            // The client's clock may have stopped for a while (``ClockGain``). That time has already been subtracted
            // from the validity, so `clockGain` can be cleared even though the renewal failed.
            lease.clockGain = nil
            lease.planRetry(at: &context)
            return .failed(renewal, .notExtended)
        }
    }

    /// Begins the renewal that was requested while the previous renewal was in progress.
    mutating func beginPendingRenewal(at context: borrowing Context) { lease.beginPendingRenewal(at: context) }

    /// Discards a node's vote on the current renewal, and asks that node again.
    mutating func repeatRenewal(on node: Int) { lease.renewal?.askAgain(NodeSet(node)) }

    /// Removes and returns the callers of `extend` that have waited too long for slow nodes (the late-reply timeout).
    /// The renewal continues without these callers.
    mutating func takeOverdueCallers(at now: Instant) -> [ExtensionID] {
        lease.callersDeadline <= now ? lease.takeCallers() : []
    }

    /// Moves the next regular renewal to `instant`, unless it is already scheduled earlier.
    mutating func advanceRenewal(to instant: Instant) { lease.nextRenewal = min(instant, lease.nextRenewal) }

    /// Schedules one extra renewal, even for a lease without automatic renewal.
    mutating func planExtraRenewal(at instant: Instant) { lease.extraRenewal = instant }

    /// Cancels the renewal in progress and any renewal queued behind it. Returns their waiting callers. Call this
    /// method whenever the lease is lost, released or detached.
    mutating func cancelRenewals() -> [ExtensionID] { lease.cancelRenewals() }

    /// Shortens the validity of the attempt or the lease by `gain`: the time for which the client's clock may have been
    /// stopped, for example in a paused VM (see ``ClockGain``).
    ///
    /// - Returns: The instant until which the holder may still rely on the lease; nil if there is no valid lease.
    mutating func recordClockGain(_ gain: Nanoseconds, at context: borrowing Context) -> Instant? {
        if isAcquiring { attempt.start = attempt.start - gain }
        return isValid(at: context.now) ? lease.subtract(gain, at: context) : nil
    }

    /// Marks the lease as lost, but does not delete its keys, because the holder may still be working. Any remaining
    /// keys stay until they are released or expire.
    mutating func lose(_ reason: Loss.Reason) { become(.lost(reason)) }
}

// MARK: - Release

extension LockMachine {
    enum ReleaseAction: Sendable {
        case wait
        /// The release is decided: further votes cannot change the result for the holder. Call ``end()``.
        case finish
    }

    /// Returns the nodes on which to delete the key.
    mutating func beginRelease(at context: borrowing Context) -> NodeSet {
        release = Release(followsLoss: !isHeld, lateReplyDeadline: context.now + context.policy.lateReplyTimeout)
        become(.releasing)
        return attempt.asked
    }

    /// Records a node's vote on the release.
    ///
    /// - Parameter wasUnprotected: Whether the node lacked our key, and could have granted the lock to another client.
    @discardableResult
    mutating func recordReleaseVote(_ vote: Vote, from node: Int, wasUnprotected: Bool, policy: Policy) -> ReleaseAction
    {
        release.record(vote, from: node, wasUnprotected: wasUnprotected)
        return release.isDecided(policy) ? .finish : .wait
    }

    /// Stops tracking the lock. Keys that were not released expire with their TTL.
    mutating func end() { become(.ended) }
}
