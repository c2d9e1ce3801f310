/// Why an attempt was refused, and what follows from that for the request.
///
/// The votes alone decide that an attempt is lost. What the nodes say beside them decides what the caller is told, and whether another
/// attempt is of use: ``Blockers`` tell a holder from split votes.
struct RefusalDetails: Sendable {
    /// Whether a node that refuses says why. After a plain SET it does not.
    private var areExplained = false
    private(set) var blockers = Blockers()
    /// How many attempts in a row have found no holder, with this one once it has failed.
    private var splits: UInt8 = 0
    /// The nodes that have notified the request while they were being asked.
    private var notified = NodeSet()
    /// The nodes whose notification makes the next attempt earlier. A node that refuses after the decision is not added.
    private var awaited = NodeSet()

    /// Begins an attempt that is no plain SET. Forgets the last attempt, but not what several attempts in a row have shown.
    mutating func beginAttempt() {
        var next = RefusalDetails()
        next.areExplained = true
        next.splits = splits
        next.blockers.freePermits.held = blockers.freePermits.held
        self = next
    }

    /// Records why a node refused. An obstacle that does not fit the mode counts as a holder.
    mutating func record(_ answer: Answer, of node: Int, mode: Mode, at now: Instant) {
        if areExplained { blockers.add(answer, of: node, mode: mode, at: now) }
    }

    /// Why an attempt is lost; nil while missing votes can still show a holder.
    func reason(for tally: Tally, quorum grants: GrantQuorum) -> Refusal.Reason? {
        let quorum = grants.majority
        // It is an outage, and not contention, if a quorum is out of reach whatever the others say.
        guard !grants.isOutOfReach(failed: tally.failed) else { return .unavailable }
        let mayShowHolder =
            areExplained && !blockers.haveQuorum(quorum) && blockers.haveQuorum(quorum, with: tally.pending)
        return mayShowHolder ? nil : .heldByAnother
    }
}

// MARK: - The next attempt

extension RefusalDetails {
    /// Decides whether another attempt follows, and marks the refusal if its votes were split.
    ///
    /// Split votes are repeated even after the deadline, for the ``Policy/quorumWait`` at most. If they stay split, the refusal becomes `unavailable`.
    mutating func decideRetry(
        of attempt: Attempt, for request: AcquireRequest, outageEnd: Instant, marking refusal: inout Refusal,
        at context: borrowing Context
    ) -> Bool {
        let isSplit =
            refusal.reason == .heldByAnother && !blockers.areConclusive(attempt.tally, quorum: context.policy.quorum)
        splits = isSplit ? min(splits + 1, Limits.splitVotes) : 0
        let hasAttempts = request.maximumAttempts.map { attempt.number < $0 } ?? true
        if isSplit, hasAttempts, splits < Limits.splitVotes, context.now < request.deadline + context.policy.quorumWait
        {
            refusal.isSplit = true
            return true
        }
        if blockers.haveQuorum(context.policy.quorum) {
            // A search for a free permit that has only met holders is no outage.
            splits = 0
        } else if isSplit, areExplained {
            // If its only attempt was a plain SET, the request cannot know better.
            refusal.isSplit = true
            refusal.reason = .unavailable
        }
        let askedDuringOutage = refusal.reason != .heldByAnother && attempt.askedAt < outageEnd
        return hasAttempts && (context.now < request.deadline || askedDuringOutage)
    }

    /// Returns when to ask again, by the rule in Backoff.swift.
    mutating func planNextAttempt(
        after attempt: Attempt, refusal: Refusal, polls: Bool, outageEnd: Instant, at context: inout Context
    ) -> Instant {
        let now = context.now
        let random = context.random()
        let fallback = context.policy.fallbackDelay
        guard refusal.reason == .heldByAnother else {
            // Many requests may wait for the end of a quarantine, and none gains by asking before.
            let awaitsQuarantine =
                now < outageEnd && attempt.tally.failed.allSatisfy { attempt.tally[$0].isQuarantined }
            let delay = awaitsQuarantine ? outageEnd - now : context.policy.retryDelay(random: random)
            return now + min(delay, fallback)
        }
        guard !refusal.isSplit else {
            // This permit has a holder, and another is free. After a pause, that would no longer be known.
            if blockers.haveQuorum(context.policy.quorum) { return now }
            return now
                + Rules.splitDelay(after: splits, roundTrip: now - attempt.start, atMost: fallback, random: random)
        }
        let blocking = attempt.tally.refused.subtracting(blockers.strayKeys(context.policy.quorum))
        guard notified.intersection(blocking).isEmpty else { return now }
        awaited = blocking
        let delay =
            polls || refusal.isForeign
            ? context.policy.retryDelay(random: random) : Rules.fallbackDelay(fallback, random: random)
        return min(blockers.firstExpiry, now + delay)
    }

    /// Notes that a node may be free. Returns whether to ask all nodes again.
    ///
    /// Only the nodes that blocked the last attempt count. Otherwise waiters would wake each other by
    /// releasing their failed attempts on the nodes that the holder lacks.
    ///
    /// - Parameter isTurn: Whether the node keeps the lock for this request. That also ends a pause after split votes.
    mutating func receiveNotification(from node: Int, isTurn: Bool, for machine: borrowing LockMachine) -> Bool {
        if machine.isAcquiring { notified.insert(node) }
        return awaited.contains(node) || isTurn && splits > 0
    }

    /// The permits among which the next attempt chooses.
    ///
    /// While some permit may be free, a refusal counts as split votes, and the request tries one permit after the other. It remembers
    /// those that turn out to be held, so that the search ends. Any other outcome starts the search again.
    mutating func permitsToTry(of count: UInt16, after previous: UInt16, quorum: Quorum) -> [UInt16] {
        let isNewSearch = splits == 0
        let isPreviousHeld = blockers.haveQuorum(quorum)
        if isNewSearch {
            blockers.freePermits.held = []
        } else if isPreviousHeld {
            blockers.freePermits.held.append(previous)
        }
        return blockers.freePermits.best(of: count)
    }
}
