/// The reasons why an attempt was refused, and the decision whether and when to retry.
///
/// The votes alone decide that an attempt has failed. The details in the nodes' replies decide which error the caller
/// gets, and whether a retry is useful: ``Blockers`` distinguishes a real holder from split votes.
struct RefusalDetails: Sendable {
    /// Whether the nodes' refusals say which holder or waiter blocks the request. False for a plain SET.
    private var areExplained = false
    private(set) var blockers = Blockers()
    /// The number of consecutive attempts that ended in split votes, including the current attempt once it has failed.
    private var splits: UInt8 = 0
    /// The shortest delay before the next attempt, if the key is again reported as about to expire.
    private var expiryBackoff = Nanoseconds.zero
    /// The nodes that sent a notification while the attempt was in flight.
    private var notified = NodeSet()
    /// The nodes that blocked the last attempt. A notification from one of these nodes triggers an early retry.
    /// Refusals that arrive after the attempt has failed do not change this set.
    private var awaited = NodeSet()
    /// Set while the request may renew its queue entry in place of an attempt.
    var standby: Standby?

    /// Clears the previous attempt's details, except for the backoffs and the permits known to be held. Not called for
    /// an attempt that uses a plain SET.
    mutating func beginAttempt() {
        var next = RefusalDetails()
        next.areExplained = true
        next.splits = splits
        next.expiryBackoff = expiryBackoff
        next.blockers.freePermits.held = blockers.freePermits.held
        self = next
    }

    /// Records why a node refused. A reply that does not fit the request's lock mode counts as "held by another
    /// client".
    mutating func record(_ answer: Answer, of node: Int, mode: Mode, at now: Instant) {
        if areExplained { blockers.add(answer, of: node, mode: mode, at: now) }
    }

    /// Returns the reason why an attempt failed. Returns nil to wait for more votes, if those could still show that one
    /// client holds the lock.
    func reason(for tally: Tally, quorum: Quorum) -> Refusal.Reason? {
        // Report an outage, not contention, if the failed nodes alone make a quorum impossible.
        guard !quorum.isOutOfReach(without: tally.failed) else { return .unavailable }
        let mayShowHolder =
            areExplained && !blockers.haveQuorum(quorum) && blockers.haveQuorum(quorum, with: tally.pending)
        return mayShowHolder ? nil : .heldByAnother
    }
}

// MARK: - The next attempt

extension RefusalDetails {
    /// Decides whether to retry, and sets `refusal.isSplit` if the votes were split between competing clients.
    ///
    /// After split votes, the request may retry for up to ``Policy/quorumWait`` past its deadline. If the votes are
    /// still split then, the request fails as `unavailable`.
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
            // This is not a split vote: a quorum of nodes names the same holder, or a quorum has earlier waiters.
            splits = 0
        } else if isSplit, areExplained {
            // The votes are still split after all retries. This branch excludes a plain SET: its replies name no
            // holder, so the lock may really be held.
            refusal.isSplit = true
            refusal.reason = .unavailable
        }
        let askedDuringOutage = refusal.reason != .heldByAnother && attempt.askedAt < outageEnd
        return hasAttempts && (context.now < request.deadline || askedDuringOutage)
    }

    /// Returns the time of the next attempt, following the rule in Backoff.swift. The first row that matches applies:
    ///
    /// | Refusal                               | Next attempt                                              |
    /// | ------------------------------------- | --------------------------------------------------------- |
    /// | all failed nodes are in quarantine    | when the first of them votes, within the fallback delay   |
    /// | another outage                        | after the retry delay                                     |
    /// | this permit is held, another is free  | at once                                                   |
    /// | split votes                           | after a random backoff                                    |
    /// | held, and a notification has come     | at once                                                   |
    /// | held, and about to expire             | at the expiry, with a backoff if that is reported again   |
    /// | held, and the request must poll       | after the retry delay, or at an earlier expiry            |
    /// | held, and the request is a standby    | when the ``Standby`` is due                               |
    /// | held by another library               | after the retry delay, or at an earlier expiry            |
    /// | held                                  | after the fallback delay, or at an earlier expiry         |
    mutating func planNextAttempt(
        after attempt: Attempt, refusal: Refusal, polls: Bool, mayStandBy: Bool, at context: inout Context
    ) -> Instant {
        let random = context.random()
        if refusal.reason != .heldByAnother { return Self.retry(afterOutageOf: attempt, random: random, at: context) }
        if refusal.isSplit { return retry(afterSplitOf: attempt, random: random, at: context) }
        let delay =
            polls || refusal.isForeign
            ? context.policy.retryDelay(random: random)
            : Rules.fallbackDelay(context.policy.fallbackDelay, random: random)
        return planRetry(behindHolderOf: attempt, within: delay, mayStandBy: mayStandBy && !polls, at: &context)
    }

    private static func retry(afterOutageOf attempt: Attempt, random: UInt64, at context: borrowing Context) -> Instant
    {
        let now = context.now
        // Retries during a quarantine cannot succeed, and would only add load.
        let ends = attempt.tally.failed.compactMap { attempt.tally[$0].quarantine?.until }
        let end = ends.count == attempt.tally.failed.count ? ends.filter { now < $0 }.min() : nil
        guard let end else { return now + min(context.policy.retryDelay(random: random), context.policy.fallbackDelay) }
        return min(end, now + context.policy.fallbackDelay)
    }

    private func retry(afterSplitOf attempt: Attempt, random: UInt64, at context: borrowing Context) -> Instant {
        let now = context.now
        // The requested permit is held, but the nodes report another permit as free. Retry immediately, before another
        // client takes the free permit.
        if blockers.haveQuorum(context.policy.quorum) { return now }
        let longest = context.policy.fallbackDelay
        return now + Rules.splitDelay(after: splits, roundTrip: now - attempt.start, atMost: longest, random: random)
    }

    private mutating func planRetry(
        behindHolderOf attempt: Attempt, within delay: Nanoseconds, mayStandBy: Bool, at context: inout Context
    ) -> Instant {
        let now = context.now
        let blocking = attempt.tally.refused.subtracting(blockers.strayKeys(context.policy.quorum))
        awaited = blocking
        guard notified.intersection(blocking).isEmpty else { return now }
        // A SQL server reports a key as about to expire while a transaction is changing its row. That commit may hang,
        // so back off exponentially while the report repeats.
        guard blockers.firstExpiry < now + Limits.imminentExpiry else {
            expiryBackoff = .zero
            if mayStandBy, let holder = blockers.holder(context.policy.quorum) {
                standby = Standby(behind: holder.ownerID, expiry: blockers.firstExpiry)
            }
            return standby?.wakeUp(at: context) ?? min(blockers.firstExpiry, now + delay)
        }
        defer { expiryBackoff = min(max(expiryBackoff * 2, Limits.imminentExpiry), delay) }
        return min(max(blockers.firstExpiry, now + expiryBackoff), now + delay)
    }

    /// Handles a node's notification that the lock may be free. Returns whether to start a new attempt.
    ///
    /// Notifications count only from the nodes that blocked the last attempt. On the other nodes, each failed attempt
    /// sets a key and releases it again, which also sends a notification. If waiters reacted to those, they would keep
    /// waking each other.
    ///
    /// - Parameter isTurn: Whether the node has reserved the lock for this request. Such a notification also ends a
    ///   backoff after split votes.
    mutating func receiveNotification(from node: Int, isTurn: Bool, for machine: borrowing LockMachine) -> Bool {
        if machine.isAcquiring { notified.insert(node) }
        guard awaited.contains(node) || isTurn && splits > 0 else { return false }
        standby = nil
        return true
    }

    /// Handles a node's reply to the renewal of a ``Standby``, or its failure. Returns whether to start a new attempt.
    /// As with notifications, only the nodes that blocked the last attempt count.
    mutating func needsAttempt(after answer: Answer?, from node: Int) -> Bool {
        awaited.contains(node) && standby?.needsAttempt(after: answer) == true
    }

    /// Returns the semaphore permits that the next attempt may ask for.
    ///
    /// The request searches for a free permit by trying one after another. A permit that turns out to be held is not
    /// tried again, so that the search terminates.
    mutating func permitsToTry(of count: UInt16, after previous: UInt16, quorum: Quorum) -> [UInt16] {
        // `splits` counts the failed attempts in the current search for a free permit.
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
