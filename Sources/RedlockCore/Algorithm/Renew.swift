// How a lease outlives its first TTL.
//
// A long TTL would block everybody after a crash, so a holder renews a short one. The rule: *a renewal raises the
// expiry where the key has our owner ID, and counts only if a quorum did so while the lease was valid.* Its validity is computed like
// that of an attempt. Only one renewal is under way at a time. If none succeeds, the lease is lost ahead of the end of its validity.
//
// A renewal stays open for as long as late nodes can complete its quorum. Meanwhile it asks the nodes that have failed again. So a slow node
// gets each renewal once, and does not delay the retries on the others.

/// One round that asks all nodes to raise the expiry.
struct Renewal: Sendable {
    enum Outcome {
        case won
        /// A quorum lacks our key, so another client may have the lock.
        case keyGone
        case noQuorum
    }

    /// Counted from 1. Round 0 is the attempt.
    let round: UInt32
    /// The nodes that are to be asked, for the first time or again.
    fileprivate(set) var unsent: NodeSet
    fileprivate var wasSent = false
    /// When to ask the nodes again that have failed.
    fileprivate var retryAt = Instant.distantFuture
    fileprivate(set) var start: Instant
    let ttl: Nanoseconds
    /// The calls of `extend` that wait for it.
    fileprivate(set) var callers: [ExtensionID]
    var tally: Tally

    /// Leaves out the nodes whose answer is still to come.
    mutating func askAgain(_ nodes: NodeSet) {
        for node in nodes.subtracting(tally.pending).subtracting(tally.late) {
            tally.record(.pending, of: node)
            unsent.insert(node)
        }
    }

    /// Nil while the missing votes can change it.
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

    /// The TTL, but 15 s at most. The pauses before retries are fractions of it, so that they stay short for a long TTL.
    static func retryScale(ttl: Nanoseconds) -> Nanoseconds { min(ttl, Limits.renewalInterval * 3) }
}

/// A lease: until when it is valid, and when it is renewed.
struct HeldLease: Sendable {
    private(set) var ttl = Nanoseconds.zero
    /// When the winning attempt began, and when it was won.
    private(set) var start = Instant.distantPast
    private(set) var wonAt = Instant.distantPast
    private(set) var validUntil = Instant.distantPast
    /// The validity never goes beyond this.
    private(set) var maximumHoldEnd = Instant.distantPast
    /// When the keys of a quorum expire, if all clocks run at the same rate.
    private var keysExpireAt = Instant.distantPast

    /// The renewal that is under way.
    var renewal: Renewal?
    /// What was asked for meanwhile. These callers share the next renewal.
    private var pending: (ttl: Nanoseconds, callers: [ExtensionID])?
    /// Until when the callers of `extend` wait for late nodes.
    private var lateReplyDeadline = Instant.distantFuture
    var nextRenewal = Instant.distantFuture
    var extraRenewal = Instant.distantFuture
    var clockGain: ClockGain?
    private var autoRenew = false
    /// Whether the last renewal has failed.
    private(set) var isFailing = false
    private(set) var rounds: UInt32 = 0

    /// No lease.
    init() {}

    init(_ terms: LockTerms, start: Instant, wonAt: Instant, validUntil: Instant) {
        ttl = terms.ttl
        autoRenew = terms.autoRenew
        self.start = start
        self.wonAt = wonAt
        self.validUntil = validUntil
        maximumHoldEnd = terms.maximumHoldEnd(from: start)
        keysExpireAt = start + ttl
        nextRenewal = regularRenewal(after: start)
    }

    /// When the next renewal begins, or the one under way asks its failed nodes again.
    var renewalDeadline: Instant { min(renewal?.retryAt ?? nextRenewal, extraRenewal) }

    var callersDeadline: Instant { renewal?.tally.late.isEmpty == false ? lateReplyDeadline : .distantFuture }

    /// Short, so that many tries fit before the end of validity.
    private var retryDelay: Nanoseconds { Rules.retryScale(ttl: ttl) / 20 }

    /// Whether it is renewed regularly, and has not reached the maximum hold.
    var wantsRenewal: Bool { autoRenew && validUntil < maximumHoldEnd }

    private func regularRenewal(after start: Instant) -> Instant {
        wantsRenewal ? start + Rules.renewalInterval(ttl: ttl) : .distantFuture
    }

    /// The TTL of a renewal that only checks the keys. It does not prolong a lease that its holder wants to expire.
    func extraRenewalTTL(at now: Instant) -> Nanoseconds { max(keysExpireAt - now, autoRenew ? ttl : .zero) }

    // MARK: Beginning a renewal

    mutating func beginDueRenewal(at context: borrowing Context) {
        let isExtra = extraRenewal < .distantFuture
        extraRenewal = .distantFuture
        guard let failed = renewal?.tally.failed else {
            return beginRenewal(ttl: isExtra ? extraRenewalTTL(at: context.now) : ttl, callers: [], at: context)
        }
        renewal?.retryAt = .distantFuture
        renewal?.askAgain(failed)
        // This renewal may be won without the node for which the extra one was planned.
        if isExtra { requestRenewal(ttl: extraRenewalTTL(at: context.now), callers: [], at: context) }
    }

    mutating func planRetryOfFailedNodes(at now: Instant) {
        guard let renewal, renewal.tally.failed != renewal.tally.late else { return }
        let retryAt = min(renewal.retryAt, now + retryDelay)
        self.renewal?.retryAt = retryAt
    }

    /// Begins a renewal, or plans it for the end of the one under way.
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

    /// Returns the nodes to ask.
    mutating func markRenewalSent(at now: Instant) -> NodeSet {
        guard var renewal = renewal.take() else { return NodeSet() }
        defer { self.renewal = renewal }
        // If nothing was sent before, an automatic renewal may count from now. The TTL of any other was meant from its start.
        if !renewal.wasSent, autoRenew, renewal.callers.isEmpty { renewal.start = now }
        renewal.wasSent = true
        return exchange(&renewal.unsent, with: NodeSet())
    }

    // MARK: Ending a renewal

    mutating func recordSuccess(of renewal: Renewal, policy: Policy) {
        let reached = Rules.validUntil(start: renewal.start, ttl: renewal.ttl, drift: policy.drift(of: renewal.ttl))
        // A TTL that is shorter than what is left shortens nothing, here as on the nodes.
        validUntil = min(max(validUntil, reached), maximumHoldEnd)
        keysExpireAt = max(keysExpireAt, renewal.start + renewal.ttl)
        isFailing = false
        clockGain = nil
        // An extension by a shorter TTL must not put off the regular renewal, because the keys end as much earlier.
        nextRenewal = regularRenewal(after: min(renewal.start, keysExpireAt - ttl))
    }

    mutating func planRetry(at context: inout Context) {
        isFailing = true
        guard autoRenew else { return }
        nextRenewal = context.now + retryDelay + Nanoseconds(upTo: retryDelay, random: context.random())
    }

    /// Removes the callers from the renewal under way and from the pending one.
    mutating func takeCallers() -> [ExtensionID] {
        let callers = (renewal?.callers ?? []) + (pending?.callers ?? [])
        renewal?.callers = []
        pending?.callers = []
        lateReplyDeadline = .distantFuture
        return callers
    }

    /// Ends the renewal under way and the pending one. Returns their callers.
    mutating func cancelRenewals() -> [ExtensionID] {
        (renewal.take()?.callers ?? []) + (pending.take()?.callers ?? [])
    }

    /// Subtracts a ``ClockGain``, and restarts the renewal, because votes from before the gain say nothing about the time after it.
    /// Returns until when the holder may rely on the lease until that renewal is won.
    ///
    /// If the gain exceeds the validity, that is now, but ``validUntil`` stays, so that the renewal can still be won. Then
    /// ``ClockGain/exceedsValidity`` makes a failure of that renewal a loss.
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
