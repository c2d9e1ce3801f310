// Renewing a lease, so that it outlives its first TTL.
//
// A long TTL would block everybody after a crash, so a holder uses a short TTL and renews it. The rule: *a node extends
// the key only if the key has our owner ID. A renewal needs a quorum before the lease expires.* The new validity is
// computed as for an attempt. Only one renewal is in progress at a time. If no renewal succeeds, the lease is reported
// as lost before its validity ends.
//
// A lease without automatic renewal can have keys that outlast its validity, because of ``HeldLease/reliance``. Such a
// lease is renewed too, but only for the time that its keys have left.
//
// A *late* node has missed the node timeout, but may still reply. A renewal waits for late nodes as long as their votes
// can complete its quorum. Meanwhile, it retries only the nodes that have failed for another reason.

/// One round of commands that asks all nodes to extend the key's expiry.
struct Renewal: Sendable {
    enum Outcome {
        case won
        /// A quorum lacks our key, so another client may have the lock.
        case keyGone
        case noQuorum
    }

    /// The number of this renewal, starting at 1. Round 0 is the attempt that acquired the lease.
    let round: UInt32
    /// The nodes to which the renewal must still be sent, for the first time or as a retry.
    fileprivate(set) var unsent: NodeSet
    fileprivate var wasSent = false
    /// The instant at which to retry the nodes that have failed.
    fileprivate var retryAt = Instant.distantFuture
    fileprivate(set) var start: Instant
    let ttl: Nanoseconds
    /// The calls of `extend` that wait for this renewal.
    fileprivate(set) var callers: [ExtensionID]
    var tally: Tally

    /// Marks these nodes for a retry, except for nodes whose previous command is still in flight.
    mutating func askAgain(_ nodes: NodeSet) {
        for node in nodes.subtracting(tally.pending).subtracting(tally.late) {
            tally.record(.pending, of: node)
            unsent.insert(node)
        }
    }

    /// The outcome of the renewal; nil while the pending votes can still change it.
    func outcome(_ quorum: Quorum, waitsForLateNodes: Bool) -> Outcome? {
        if quorum.isMet(by: tally.granted) { return .won }
        if quorum.isMetInOneList(by: tally.refused) { return .keyGone }
        let mayShowKeyGone = quorum.isMetInOneList(by: tally.refused.union(tally.pending))
        let declined = waitsForLateNodes ? tally.declined.subtracting(tally.late) : tally.declined
        return quorum.isOutOfReach(without: declined) && !mayShowKeyGone ? .noQuorum : nil
    }
}

extension Rules {
    /// The time between two regular renewals: a third of the TTL, and 5 s at most.
    package static func renewalInterval(ttl: Nanoseconds) -> Nanoseconds { min(ttl / 3, Limits.renewalInterval) }

    /// The TTL, capped at 15 s. The delays before retrying a renewal or restoring a key scale with this value. The cap
    /// keeps retries frequent for a long TTL.
    static func retryScale(ttl: Nanoseconds) -> Nanoseconds { min(ttl, Limits.renewalInterval * 3) }
}

/// The validity and the renewal schedule of a held lease.
struct HeldLease: Sendable {
    private(set) var ttl = Nanoseconds.zero
    /// The longest validity that one renewal gives, whatever its TTL.
    private(set) var reliance = Nanoseconds.forever
    /// The instants at which the winning attempt began (`start`) and reached its quorum (`wonAt`).
    private(set) var start = Instant.distantPast
    private(set) var wonAt = Instant.distantPast
    private(set) var validUntil = Instant.distantPast
    /// The end of the maximum hold time. No renewal extends the validity beyond this instant.
    private(set) var maximumHoldEnd = Instant.distantPast
    /// The instant at which the keys on a quorum of nodes expire, assuming no clock drift.
    private var keysExpireAt = Instant.distantPast
    /// The start of the last round that set or confirmed that expiry.
    private var confirmedAt = Instant.distantPast

    /// The renewal that is in progress, if any.
    var renewal: Renewal?
    /// The next renewal, if one was requested while another was in progress. Several requests are merged into one
    /// renewal, which uses the longest requested TTL.
    private var pending: (ttl: Nanoseconds, callers: [ExtensionID])?
    /// The instant at which the callers of `extend` stop waiting for replies from slow nodes.
    private var lateReplyDeadline = Instant.distantFuture
    var nextRenewal = Instant.distantFuture
    var extraRenewal = Instant.distantFuture
    var clockGain: ClockGain?
    private var autoRenew = false
    /// Whether the last renewal has failed.
    private(set) var isFailing = false
    private(set) var rounds: UInt32 = 0
    /// The time at which the first of the failed renewals was due. Meaningful only while ``isFailing``.
    private var missedRenewal = Instant.distantFuture

    /// Creates a placeholder for a lock that has no lease yet.
    init() {}

    init(_ terms: LockTerms, start: Instant, wonAt: Instant, validUntil: Instant) {
        ttl = terms.ttl
        reliance = terms.reliance
        autoRenew = terms.autoRenew
        self.start = start
        self.wonAt = wonAt
        self.validUntil = validUntil
        maximumHoldEnd = terms.maximumHoldEnd(from: start)
        keysExpireAt = start + ttl
        confirmedAt = start
        nextRenewal = regularRenewal(after: start)
    }

    /// The time for which a regular renewal keeps the lease valid. Renewals, retries and the notice of a loss are timed
    /// by it.
    var term: Nanoseconds { min(ttl, reliance) }

    /// The instant at which the next renewal begins, or at which the current renewal retries its failed nodes.
    var renewalDeadline: Instant { min(renewal?.retryAt ?? nextRenewal, extraRenewal) }

    var callersDeadline: Instant { renewal?.tally.late.isEmpty == false ? lateReplyDeadline : .distantFuture }

    /// The delay before a renewal is retried. The delay is short, so that many retries fit in before the validity ends.
    private var retryDelay: Nanoseconds { Rules.retryScale(ttl: term) / 20 }

    /// Whether the lease has automatic renewal, and its validity has not yet reached the maximum hold time.
    var wantsRenewal: Bool { autoRenew && validUntil < maximumHoldEnd }

    /// Whether the keys outlast the validity, so that a renewal can prolong the lease without prolonging them.
    private var isCutShort: Bool { confirmedAt + reliance < keysExpireAt && validUntil < maximumHoldEnd }

    private func regularRenewal(after start: Instant) -> Instant {
        if wantsRenewal { return start + Rules.renewalInterval(ttl: term) }
        return isCutShort ? confirmedAt + Rules.renewalInterval(ttl: reliance) : .distantFuture
    }

    /// The TTL for an extra renewal, which checks or restores the keys. If automatic renewal is off, the result is the
    /// keys' remaining TTL, so that the lease is not prolonged.
    func extraRenewalTTL(at now: Instant) -> Nanoseconds { max(keysExpireAt - now, autoRenew ? ttl : .zero) }

    // MARK: Beginning a renewal

    mutating func beginDueRenewal(at context: borrowing Context) {
        let isExtra = extraRenewal < .distantFuture
        extraRenewal = .distantFuture
        guard let failed = renewal?.tally.failed else {
            let length = isExtra || !autoRenew ? extraRenewalTTL(at: context.now) : ttl
            return beginRenewal(ttl: length, callers: [], at: context)
        }
        renewal?.retryAt = .distantFuture
        renewal?.askAgain(failed)
        // An extra renewal is due, to restore the key on one particular node. The renewal in progress may reach its
        // quorum without that node, so queue the extra renewal to run afterwards.
        if isExtra { requestRenewal(ttl: extraRenewalTTL(at: context.now), callers: [], at: context) }
    }

    mutating func planRetryOfFailedNodes(at now: Instant) {
        guard let renewal, renewal.tally.failed != renewal.tally.late else { return }
        let retryAt = min(renewal.retryAt, now + retryDelay)
        self.renewal?.retryAt = retryAt
    }

    /// Begins a renewal, or queues it if another renewal is in progress.
    mutating func requestRenewal(ttl: Nanoseconds, callers: [ExtensionID], at context: borrowing Context) {
        if !callers.isEmpty { lateReplyDeadline = context.now + context.policy.lateReplyTimeout }
        let earlier = pending ?? (ttl, [])
        pending = (ttl: max(earlier.ttl, ttl), callers: earlier.callers + callers)
        if renewal == nil { beginPendingRenewal(at: context) }
    }

    mutating func beginPendingRenewal(at context: borrowing Context) {
        if let (ttl, callers) = pending.take() { beginRenewal(ttl: ttl, callers: callers, at: context) }
    }

    private mutating func beginRenewal(ttl: Nanoseconds, callers: [ExtensionID], at context: borrowing Context) {
        precondition(renewal == nil, "a renewal is already in progress")
        rounds += 1
        renewal = Renewal(
            round: rounds, unsent: NodeSet(first: context.policy.nodeCount), start: context.now, ttl: ttl,
            callers: callers, tally: Tally(nodes: context.policy.nodeCount)
        )
    }

    /// Marks the current renewal as sent, and returns the nodes to which the caller must send it.
    mutating func markRenewalSent(at now: Instant) -> NodeSet {
        guard var renewal = renewal.take() else { return NodeSet() }
        defer { self.renewal = renewal }
        // Measure an automatic renewal's validity from when it is first sent, so that a delay before sending does not
        // shorten the lease. This is safe, because no node has received the renewal yet. Other renewals, such as a call
        // of `extend`, keep their original start time.
        if !renewal.wasSent, autoRenew, renewal.callers.isEmpty { renewal.start = now }
        renewal.wasSent = true
        return exchange(&renewal.unsent, with: NodeSet())
    }

    // MARK: Ending a renewal

    mutating func recordSuccess(of renewal: Renewal, policy: Policy) {
        let length = min(renewal.ttl, reliance)
        let reached = Rules.validUntil(start: renewal.start, ttl: length, drift: policy.drift(of: length))
        // A renewal never shortens the validity, just as the nodes never shorten a key's expiry.
        validUntil = min(max(validUntil, reached), maximumHoldEnd)
        let scheduledStart = isFailing ? regularStart(before: renewal.start) : renewal.start
        if keysExpireAt <= renewal.start + renewal.ttl {
            keysExpireAt = renewal.start + renewal.ttl
            confirmedAt = renewal.start
        }
        isFailing = false
        clockGain = nil
        // The next renewal is due one interval after this one started, or should have started. A renewal with an
        // unusually short TTL can make the next one due earlier.
        nextRenewal = regularRenewal(after: min(scheduledStart, keysExpireAt - ttl))
    }

    /// Returns the time at which the latest regular renewal would have started if none had failed.
    ///
    /// Retries have jitter. If the schedule continued from a retry, leases that were renewed in one batch would each
    /// need a call of their own from then on.
    private func regularStart(before retry: Instant) -> Instant {
        let delay = max(retry - missedRenewal, .zero)
        return retry - Nanoseconds(delay.count % Rules.renewalInterval(ttl: term).count)
    }

    mutating func planRetry(at context: inout Context) {
        if !exchange(&isFailing, with: true) { missedRenewal = nextRenewal }
        guard autoRenew || isCutShort else { return }
        nextRenewal = context.now + retryDelay + Nanoseconds(upTo: retryDelay, random: context.random())
    }

    /// The calls of `extend` that wait for the renewal in progress or for the next requested one.
    private var waitingCallers: [ExtensionID] { (renewal?.callers ?? []) + (pending?.callers ?? []) }

    /// Removes and returns all calls of `extend` that wait for a renewal.
    mutating func takeCallers() -> [ExtensionID] {
        let callers = waitingCallers
        renewal?.callers = []
        pending?.callers = []
        lateReplyDeadline = .distantFuture
        return callers
    }

    /// Cancels the renewal in progress and the next requested one. Returns their `extend` calls.
    mutating func cancelRenewals() -> [ExtensionID] {
        let callers = waitingCallers
        renewal = nil
        pending = nil
        return callers
    }

    /// Shortens the validity by `gain`, the time that the client's clock may have missed (``ClockGain``). Begins a new
    /// renewal in place of any current one, whose votes may be stale.
    ///
    /// If `gain` would use up the validity, `validUntil` stays unchanged, because an expired lease cannot be renewed.
    /// The new renewal then decides whether the lease is lost.
    ///
    /// - Returns: The instant until which the holder may rely on the lease; the current time if no validity is left.
    mutating func subtract(_ gain: Nanoseconds, at context: borrowing Context) -> Instant {
        var total = clockGain ?? ClockGain()
        total.length = total.length + gain
        if validUntil - context.now <= gain { total.exceedsValidity = true }
        clockGain = total
        let longestTTL = [renewal?.ttl, pending?.ttl].compactMap { $0 }.reduce(extraRenewalTTL(at: context.now), max)
        beginRenewal(ttl: longestTTL, callers: cancelRenewals(), at: context)
        guard !total.exceedsValidity else { return context.now }
        validUntil = validUntil - gain
        return validUntil
    }
}
