/// The Redlock algorithm for one lock, as a state machine.
///
///     idle ⇄ acquiring → held → (lost) → releasing → ended
///
/// Each mutating method is an event, and returns the action that the caller must carry out. The machine sends nothing and reads no
/// clock. Only this file changes its state, and only ``decideAttempt(by:at:)`` and ``decideRenewal(at:)`` give validity. Every other
/// event can at most take validity away.
struct LockMachine: Sendable {
    enum State: Hashable, Sendable {
        /// Before the first attempt, and between two.
        case idle
        case acquiring
        case held
        /// The holder has been told to stop. Its keys stay until it releases them.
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
    /// The last attempt. It stays after its decision, because late votes still show which nodes have the key.
    private(set) var attempt = Attempt()
    /// The lease. It has a meaning only if ``hasLease``.
    private(set) var lease = HeldLease()
    private(set) var release = Release()

    init(_ terms: LockTerms) { self.terms = terms }

    var isAcquiring: Bool { state == .acquiring }
    var isHeld: Bool { state == .held }
    /// Whether the caller has neither a lease nor a refusal yet.
    var isUndecided: Bool { state == .idle || isAcquiring }
    var hasLease: Bool { !isUndecided && state != .ended }
    var canRelease: Bool { state.leads(to: .releasing) }

    /// Whether the lease is held, and has not expired by this client's clock. After a ``ClockGain``, a renewal must confirm that.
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
        /// No quorum can grant any more. Call ``abortAttempt()``, now or when more votes have shown the reason.
        case noQuorum
        /// A quorum has granted too late. Call ``abortAttempt()``.
        case expired
    }

    /// Starts the time of an attempt. Afterwards, send `SET key ownerID NX PX ttl` to all nodes.
    mutating func beginAttempt(as ownerID: OwnerID, proposedToken: Int64? = nil, at context: borrowing Context) {
        become(.acquiring)
        attempt = Attempt(
            number: attempt.number + 1, ownerID: ownerID, start: context.now, askedAt: context.now,
            tally: Tally(nodes: context.policy.nodeCount), fencing: proposedToken.map { Fencing(proposing: $0) })
    }

    /// When the attempt has expired unless it is won.
    func attemptDeadline(_ policy: Policy) -> Instant { terms.attemptEnd(start: attempt.start, policy: policy) }

    /// When the attempt stops waiting for late nodes.
    func lateReplyDeadline(_ policy: Policy) -> Instant {
        attempt.isOverdue ? attempt.askedAt + policy.lateReplyTimeout : .distantFuture
    }

    /// Notes the nodes that were sent a command which sets the key. They all get the release.
    mutating func recordSent(to nodes: NodeSet) { attempt.asked = attempt.asked.union(nodes) }

    /// Counts a node's vote on the attempt.
    mutating func recordVote(_ vote: Vote, from node: Int, quorum: GrantQuorum, at context: borrowing Context)
        -> AttemptAction
    {
        attempt.record(vote, from: node, policy: context.policy)
        guard isAcquiring else { return .wait }
        if let raise = attempt.offerRaisedToken(to: node) { return .raise(raise) }
        return decideAttempt(by: quorum, at: context)
    }

    /// Counts a node's vote on the last raise.
    mutating func recordRaiseVote(_ vote: Vote, from node: Int, quorum: GrantQuorum, at context: borrowing Context)
        -> AttemptAction
    {
        attempt.record(vote, from: node, policy: context.policy)
        return isAcquiring ? decideAttempt(by: quorum, at: context) : .wait
    }

    /// Counts nodes that could not be asked, or whose grants are taken back. They come together, so that a refusal names them all.
    mutating func recordFailures(_ failures: [NodeFailure], quorum: GrantQuorum, at context: borrowing Context)
        -> AttemptAction
    {
        for (node, failure) in failures { attempt.record(.failed(failure), from: node, policy: context.policy) }
        return decideAttempt(by: quorum, at: context)
    }

    /// Notes the fencing counter that a node has reported. Returns whether it is plausible; if not, the node's vote has failed.
    mutating func recordCounter(_ counter: Int64, from node: Int, policy: Policy) -> Bool {
        attempt.fencing?.recordCounter(counter, from: node, policy: policy) ?? true
    }

    /// Decides as soon as the missing votes cannot change the outcome.
    private mutating func decideAttempt(by quorum: GrantQuorum, at context: borrowing Context) -> AttemptAction {
        guard attempt.isWon(quorum) else {
            if attempt.isLost(quorum) {
                guard attempt.awaitsLateNodes(quorum) else { return .noQuorum }
                attempt.isOverdue = true
            }
            return attempt.raiseToken(quorum: context.policy.quorum).map { .raise($0) } ?? .wait
        }
        guard context.now < attemptDeadline(context.policy), quorum.isConfirmed(attempt.tally) else { return .expired }
        become(.held)
        let validUntil = terms.validUntil(start: attempt.start, policy: context.policy)
        lease = HeldLease(terms, start: attempt.start, wonAt: context.now, validUntil: validUntil)
        return .grant
    }

    /// Gives up the last attempt. Returns the nodes on which to release its key.
    mutating func abortAttempt() -> NodeSet {
        become(.idle)
        return attempt.asked
    }
}

// MARK: - Renew

extension LockMachine {
    /// After `renewed` and `failed`, call ``beginPendingRenewal(at:)``.
    enum RenewalAction: Sendable {
        case wait
        /// The lease is valid for longer.
        case renewed(Renewal)
        /// The lease keeps its validity. While that lasts, an automatic renewal is retried.
        case failed(Renewal, ExtensionRefusal.Reason)
        /// Tell the holder to stop.
        case lost(Renewal, Loss.Reason)
    }

    enum TimerAction: Sendable {
        case stillHeld
        /// Tell the holder to stop.
        case lost(Loss.Reason)
    }

    /// When a held lock needs ``handleLeaseTimer(at:)``.
    func leaseDeadline(_ policy: Policy) -> Instant {
        min(min(lease.lossInstant(policy), lease.renewalDeadline), lease.callersDeadline)
    }

    /// Ends a lease whose time is up, or begins the renewal that is due.
    mutating func handleLeaseTimer(at context: borrowing Context) -> TimerAction {
        if let reason = lease.dueLoss(at: context) {
            lose(reason)
            return .lost(reason)
        }
        if lease.renewalDeadline <= context.now { lease.beginDueRenewal(at: context) }
        return .stillHeld
    }

    /// Asks for a renewal beside the regular ones. Returns why it is refused; nil if it has begun, or follows the one under way.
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

    /// Whether a renewal has begun, and waits for ``takeRenewalToSend(at:)``.
    var hasUnsentRenewal: Bool { lease.renewal?.unsent.isEmpty == false }

    /// Returns the renewal to send now, and to which nodes; nil if the lease has lapsed meanwhile, which its timer reports.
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

    /// Counts the nodes that could not be asked.
    mutating func recordRenewalFailures(_ failures: [NodeFailure], at context: inout Context) -> RenewalAction {
        for (node, failure) in failures { lease.renewal?.tally.record(.failed(failure), of: node) }
        return decideRenewal(at: &context)
    }

    private mutating func decideRenewal(at context: inout Context) -> RenewalAction {
        guard let renewal = lease.renewal else { return .wait }
        // After a gain of the clock, the holder must learn soon whether its lease is still valid.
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
            // The timer reports the loss.
            return .failed(renewal, .expired)
        case .keyGone:
            lose(.taken)
            return .lost(renewal, .taken)
        case .noQuorum where lease.clockGain?.exceedsValidity == true:
            lose(.clockGained)
            return .lost(renewal, .clockGained)
        case .noQuorum:
            // A gain of the clock has been subtracted from the validity, so the rest is certain.
            lease.clockGain = nil
            lease.planRetry(at: &context)
            return .failed(renewal, .notExtended)
        }
    }

    /// Begins the renewal that was asked for while the last one was under way.
    mutating func beginPendingRenewal(at context: borrowing Context) { lease.beginPendingRenewal(at: context) }

    /// Discards a node's vote on the renewal under way, and asks that node again.
    mutating func repeatRenewal(on node: Int) { lease.renewal?.askAgain(NodeSet(node)) }

    /// Returns the callers of `extend` whose patience has ended. The renewal goes on without them.
    mutating func takeOverdueCallers(at now: Instant) -> [ExtensionID] {
        lease.callersDeadline <= now ? lease.takeCallers() : []
    }

    /// Makes the next regular renewal earlier.
    mutating func advanceRenewal(to instant: Instant) { lease.nextRenewal = min(instant, lease.nextRenewal) }

    /// Plans one more renewal, even for a lease that is not renewed regularly.
    mutating func planExtraRenewal(at instant: Instant) { lease.extraRenewal = instant }

    /// Drops the renewals, and returns the callers that wait for them. Call it whenever the lease is lost, released or detached.
    mutating func cancelRenewals() -> [ExtensionID] { lease.cancelRenewals() }

    /// Counts time that this machine's clock may have missed; see ``ClockGain``.
    ///
    /// - Returns: Until when the holder may rely on the lease meanwhile; nil if there is no valid lease.
    mutating func recordClockGain(_ gain: Nanoseconds, at context: borrowing Context) -> Instant? {
        if isAcquiring { attempt.start = attempt.start - gain }
        return isValid(at: context.now) ? lease.subtract(gain, at: context) : nil
    }

    /// Ends the lease. The keys stay until the release, because the holder's work may go on until the end of validity.
    mutating func lose(_ reason: Loss.Reason) { become(.lost(reason)) }
}

// MARK: - Release

extension LockMachine {
    enum ReleaseAction: Sendable {
        case wait
        /// More votes can change nothing that the holder has to know. Call ``end()``.
        case finish
    }

    /// Returns the nodes on which to delete the key.
    mutating func beginRelease(at context: borrowing Context) -> NodeSet {
        release = Release(followsLoss: !isHeld, lateReplyDeadline: context.now + context.policy.lateReplyTimeout)
        become(.releasing)
        return attempt.asked
    }

    /// - Parameter wasUnprotected: Whether the node lacked our key, and could have granted the lock to another client.
    @discardableResult
    mutating func recordReleaseVote(_ vote: Vote, from node: Int, wasUnprotected: Bool, policy: Policy) -> ReleaseAction
    {
        release.record(vote, from: node, wasUnprotected: wasUnprotected)
        return release.isDecided(policy) ? .finish : .wait
    }

    /// Forgets the lock. Keys that were not released expire.
    mutating func end() { become(.ended) }
}
