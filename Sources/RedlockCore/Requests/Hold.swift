/// A lease, from its grant until its release is over.
///
/// The properties are in the order that leaves no gaps, because there can be very many leases.
struct Hold: Sendable {
    /// The attempt that won it.
    var attempt: Attempt
    /// The number of extension rounds so far.
    var rounds: UInt32 = 0
    let ttl: Nanoseconds
    let wonAt: Instant
    var validUntil: Instant
    /// The end of the maximum hold. Validity never goes beyond it.
    let end: Instant
    var nextExtension: Instant
    /// Use ``Hold/activity``.
    var storedActivity: OnHeap<Activity>
    var guarding: Guard
    /// Whether its activity is ``Policy/rest``.
    var isAtRest = true
    let autoRenew: Bool
    /// See ``Input/beginWork(_:)``.
    var hasWorked = false

    init(_ attempt: Attempt, _ request: AcquireRequest, wonAt: Instant, _ policy: Policy) {
        precondition(attempt.isWon(policy), "a lease needs a quorum")
        (ttl, autoRenew) = (request.ttl, request.autoRenew)
        self.wonAt = wonAt
        self.attempt = attempt
        validUntil = request.validUntil(start: attempt.start, wonAt: wonAt, policy)
        end = request.end(from: attempt.start)
        nextExtension = .distantFuture
        storedActivity = policy.rest
        guarding = Guard(keys: Keys(until: attempt.start + ttl, ttl: ttl, wonAt: wonAt, nodes: attempt.owners))
        nextExtension = regularExtension(after: attempt.start)
    }

    func grant(of mode: Mode, _ policy: Policy) -> Grant {
        Grant(
            validUntil: validUntil, attempts: Int(attempt.number), tally: attempt.tally,
            fencingToken: attempt.fencing.map {
                policy.rules.fencingToken(accepted: $0.number, highestReported: $0.highestReported)
            } ?? attempt.adoption?.fencingToken, mode: mode)
    }
}

// MARK: - The end of the lease

extension Hold {
    /// When the machine of a held lease must next be called. Mutating, because a lease is large, and would be copied.
    mutating func deadline(_ policy: Policy) -> Instant {
        min(lossInstant(policy), extensionDeadline, repairDeadline(isHeld: true, policy), riskDeadline(policy))
    }
}

extension Hold {
    func loss(_ reason: Loss.Reason) -> Loss {
        var loss = Loss(reason: reason, validUntil: validUntil, votes: lastVotes)
        loss.clockGain = activity.doubt?.gain
        return loss
    }

    /// When the lease is lost if it is not extended: ahead of the end of validity, so that the holder can stop before
    /// it. Never ahead by more than half of the TTL, which leaves room for extensions, or half of the maximum hold.
    func lossInstant(_ policy: Policy) -> Instant {
        let longest = min(ttl, end - attempt.start) / 2
        return validUntil - min(policy.parameters.lossMargin ?? ttl / 10, longest)
    }

    func lossReason(at now: Instant) -> Loss.Reason {
        if now >= validUntil { return .expired }
        return validUntil == end ? .maximumHold : .notExtended
    }
}

// MARK: - Votes

extension Hold {
    /// The votes that requests queued behind this lease are refused with while it is held.
    var evidence: [Vote] {
        attempt.tally.votes.map { $0 == .granted ? .heldByAnother : .notAsked }
    }

    /// The votes when the lease was last in question: those of the last extension that failed, or else of the attempt.
    /// They include answers that came after the decision, so that a later loss names them.
    var lastVotes: [Vote] { activity.laterVotes ?? attempt.tally.votes }

    /// When the nodes were asked for ``lastVotes``.
    var votesAskedAt: Instant { activity.lastRoundStart ?? attempt.askedAt }

    /// Counts a vote on the attempt after it was won: a grant makes the node one more guard of the lease.
    mutating func countLateVote(_ vote: Vote, of node: Int, at context: inout Context) {
        let vote = attempt.record(vote, of: node, context.policy)
        keepLateVote(vote, of: node, round: 0)
        updateGuard(vote, of: node, round: 0, at: &context)
    }

    /// Records an answer that came after the decision. It is only evidence for later reports to the holder.
    mutating func keepLateVote(_ vote: Vote, of node: Int, round: UInt32) {
        if !isAtRest { activity.keepLateVote(vote, of: node, round: round) }
    }
}

struct ExtensionRound: Equatable, Sendable {
    var number: UInt32
    var start: Instant
    var ttl: Nanoseconds
    var tally: Tally
    var callers: [ExtensionID]
}

/// Extensions that were asked for while another is under way. They share the next round.
struct QueuedExtension: Equatable, Sendable {
    var ttl: Nanoseconds
    var callers: [ExtensionID]
}

// MARK: - Extension

// How a lease outlives its first TTL: by rounds of extensions, each won by a quorum or not at all.

extension Hold {
    enum ExtendStep: Hashable, Sendable {
        /// Ask all nodes.
        case broadcast(round: UInt32, ttl: Nanoseconds)
        /// It joined the round after the one under way.
        case wait
        case refused(ExtensionRefusal)
    }

    enum ExtensionOutcome: Hashable, Sendable {
        case extended(validUntil: Instant, Tally, callers: [ExtensionID])
        case failed(ExtensionRefusal, callers: [ExtensionID])
        /// A quorum of nodes says that the key is not ours any more, so nothing is left to extend.
        case lost(Loss, callers: [ExtensionID])
    }

    /// Extends the lease for these callers, so that it is valid for `TTL` from now.
    mutating func extend(for callers: [ExtensionID], ttl: Nanoseconds, at context: borrowing Context) -> ExtendStep {
        guard context.rules.mayExtend(validUntil: validUntil, now: context.now) else {
            return .refused(refusal(.expired))
        }
        guard !isExtending else {
            activity.queued = QueuedExtension(
                ttl: max(activity.queued?.ttl ?? ttl, ttl), callers: (activity.queued?.callers ?? []) + callers)
            return .wait
        }
        return beginExtension(ttl: ttl, callers: callers, at: context)
    }

    mutating func beginExtension(ttl: Nanoseconds, callers: [ExtensionID], at context: borrowing Context) -> ExtendStep {
        precondition(!isExtending, "one extension is under way at a time")
        rounds += 1
        activity.extending = ExtensionRound(
            number: rounds, start: context.now, ttl: ttl, tally: Tally(nodes: context.parameters.nodes), callers: callers)
        return .broadcast(round: rounds, ttl: ttl)
    }

    /// Returns the extension that has waited for capacity, to be sent now.
    ///
    /// The lease's own regular extension begins anew: nothing was sent yet, so this start still precedes every command. Any
    /// other keeps its start, because its TTL was meant from then.
    mutating func admitExtension(at now: Instant) -> ExtensionRound? {
        guard var round = activity.extending else { return nil }
        precondition(round.tally.locked.isEmpty, "an extension that waits for capacity has no votes")
        if autoRenew, round.ttl == ttl, round.callers.isEmpty { round.start = now }
        activity.extending = round
        return round
    }

    /// Records all failed votes before the first is counted, as for an attempt, so that a refusal lists them all.
    mutating func recordFailures(_ failed: [(node: Int, failure: Vote.Failure)]) {
        precondition(isExtending, "failures belong to an extension")
        for (node, failure) in failed { activity.extending?.tally.record(.failed(failure), of: node) }
    }

    /// Counts a vote of an extension. The extension is won only before the lease's validity ends: a lapsed lease is
    /// never brought back.
    mutating func countExtension(_ vote: Vote, of node: Int, round: UInt32, at context: inout Context)
        -> ExtensionOutcome?
    {
        precondition(round <= rounds, "a vote follows its extension")
        guard !isAtRest, let current = activity.record(vote, of: node, inRound: round) else {
            countLateExtension(vote, of: node, round: round, at: &context)
            return nil
        }
        updateGuard(vote, of: node, round: round, at: &context)

        if context.policy.extensionQuorum.isMet(by: current.tally.granted) {
            activity.extending = nil
            guard context.rules.mayExtend(validUntil: validUntil, now: context.now) else {
                return failExtension(.expired, of: current, at: &context)
            }
            let reached = context.rules.validUntil(
                start: current.start, wonAt: context.now, ttl: current.ttl, drift: context.policy.drift(of: current.ttl)
            )
            // A TTL shorter than what is left shortens nothing. The nodes do the same.
            validUntil = min(max(validUntil, reached), end)
            activity.doubt = nil
            nextExtension = regularExtension(after: current.start)
            guarded(by: current, at: &context)
            return .extended(validUntil: validUntil, current.tally, callers: current.callers)
        }
        // In one list is enough: another client may know only that one.
        if context.policy.quorum.isMetInOneList(by: current.tally.refused) {
            activity.extending = nil
            keepVotes(of: current)
            return .lost(loss(.taken), callers: current.callers)
        }
        // Wait for every vote that could still turn this failure into a loss.
        let undecided = current.tally.pending
        let mayBeTaken =
            !undecided.isEmpty && context.policy.quorum.isMetInOneList(by: current.tally.refused.union(undecided))
        if !mayBeTaken, context.policy.extensionQuorum.isOutOfReach(without: current.tally.declined) {
            activity.extending = nil
            if let doubt = activity.doubt {
                if doubt.isOver {
                    keepVotes(of: current)
                    return .lost(loss(.clockGained), callers: current.callers)
                }
                activity.doubt = nil
            }
            return failExtension(.notExtended, of: current, at: &context)
        }
        return nil
    }

    private mutating func failExtension(
        _ reason: ExtensionRefusal.Reason, of round: ExtensionRound, at context: inout Context
    ) -> ExtensionOutcome {
        keepVotes(of: round)
        guarding.isFailing = true
        // Sooner than a regular extension, and random. Many tries fit between a third of the TTL and its end.
        let pause = ttl / 20
        nextExtension =
            autoRenew
            ? context.now + pause + Nanoseconds(Int64(context.random() % UInt64(pause.count + 1))) : .distantFuture
        return .failed(ExtensionRefusal(reason: reason, votes: round.tally.votes), callers: round.callers)
    }

    private mutating func keepVotes(of round: ExtensionRound) {
        activity.laterVotes = round.tally.votes
        activity.lastRound = round.number
        activity.lastRoundStart = round.start
    }

    /// The votes on commands that were sent at this instant or later; pending if there were none.
    func votes(on instant: Instant) -> [Vote] {
        if let round = activity.extending, round.start >= instant { return round.tally.votes }
        let votes = lastVotes
        return votesAskedAt >= instant ? votes : [Vote](repeating: .pending, count: votes.count)
    }

    /// Begins the extension that was asked for while another was under way, if there is one.
    mutating func beginQueuedExtension(at context: borrowing Context) -> ExtendStep? {
        guard !isExtending, let queued = activity.queued else { return nil }
        activity.queued = nil
        return beginExtension(ttl: queued.ttl, callers: queued.callers, at: context)
    }

    /// Takes the callers of extensions that will not be decided any more.
    mutating func takeExtensionCallers() -> [ExtensionID] {
        let callers = (activity.extending?.callers ?? []) + (activity.queued?.callers ?? [])
        activity.extending = nil
        activity.queued = nil
        return callers
    }

    func refusal(_ reason: ExtensionRefusal.Reason) -> ExtensionRefusal {
        ExtensionRefusal(reason: reason, votes: lastVotes)
    }

    /// When the lease is renewed next; never while an extension is under way.
    var extensionDeadline: Instant { @inline(__always) get { isExtending ? .distantFuture : nextExtension } }

    mutating func spreadFirstExtension(group: Int, _ rules: Rules) {
        guard nextExtension < .distantFuture else { return }
        nextExtension = rules.firstExtension(regular: nextExtension, ttl: ttl, group: group)
    }

    /// A third of the TTL after the last round began; never once validity reaches the maximum hold.
    func regularExtension(after start: Instant) -> Instant {
        autoRenew && validUntil < end ? start + ttl / 3 : .distantFuture
    }
}

// MARK: - Time that the boot clock may have missed

extension Hold {
    /// Time that the boot clock may have missed since a quorum last granted.
    struct Doubt: Equatable, Sendable {
        var gain: Nanoseconds
        /// If that time has passed, validity is over.
        var isOver: Bool
    }

    /// Accounts for time that the boot clock may have missed. Begins an extension, which decides whether the lease is
    /// still held. The new round replaces one that began before, because that one says nothing about the time after.
    mutating func doubt(gain: Nanoseconds, at context: borrowing Context) -> ExtendStep? {
        precondition(gain > .zero, "doubt never makes a lease longer")
        guard context.rules.mayExtend(validUntil: validUntil, now: context.now) else { return nil }
        let known = activity.doubt
        let isOver = known?.isOver == true || validUntil - context.now <= gain
        activity.doubt = Doubt(gain: (known?.gain ?? .zero) + gain, isOver: isOver)
        if !isOver { validUntil = validUntil - gain }
        let wanted = max(activity.extending?.ttl ?? .zero, activity.queued?.ttl ?? .zero)
        // No key's expiry is lowered, so that winning this round never shortens the lease.
        let time = max(guarding.keys.until - context.now, wanted, autoRenew ? ttl : .zero)
        return beginExtension(ttl: time, callers: takeExtensionCallers(), at: context)
    }

    /// Until when the holder may rely on a lease in doubt.
    func validUntilInDoubt(at now: Instant) -> Instant {
        activity.doubt?.isOver == true ? now : validUntil
    }
}
