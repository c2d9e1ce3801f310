/// The arithmetic of Redlock, in the order in which a lock meets it.
///
/// The rules are those of "Distributed locks with Redis" (redis.io, the section "The Redlock algorithm") unless a
/// comment says otherwise. Code that reads ``defect`` is for the simulator: no shipped engine has a defect.
package struct Rules: Sendable {
    package var defect: Defect?

    package init(_ defect: Defect? = nil) {
        self.defect = defect
    }

    // MARK: The quorum

    /// The lists of nodes that a quorum is needed of: while the list changes, the old and the new one. So a quorum
    /// shares a node with every quorum of a client that knows only one of them.
    package func lists(_ parameters: Parameters) -> [NodeSet] {
        if parameters.lists.isEmpty || defect == .majorityOfUnion { return [NodeSet(first: parameters.nodes)] }
        return parameters.lists
    }

    /// How many nodes must grant. More than half, also for even numbers, so that any two quorums share a node.
    package func quorum(of nodes: Int) -> Int {
        if defect == .quorumHalf { return max(1, nodes / 2) }
        return nodes / 2 + 1
    }

    /// How many nodes must extend.
    package func extensionQuorum(of nodes: Int) -> Int {
        if defect == .extensionWithoutQuorum { return 1 }
        return quorum(of: nodes)
    }

    /// How many nodes must accept a fencing token: as many as must grant. Two quorums share a node, and that node
    /// accepts only rising numbers.
    package func acceptanceQuorum(of nodes: Int) -> Int {
        switch defect {
        case .oneAcceptanceIsEnough: 1
        case .fencingFromClock: 0
        default: quorum(of: nodes)
        }
    }

    // MARK: Validity

    /// How much of a TTL may be lost because clocks run at different rates: a share of the TTL, and 2 ms for the
    /// granularity of Redis' expiry, as in the reference implementation in Ruby.
    package func drift(of ttl: Nanoseconds, partsPerMillion: Int64) -> Nanoseconds {
        if defect == .noDrift { return .zero }
        // Divided in two steps, so that no allowed TTL overflows. This loses less than 1 µs.
        return ttl / 1_000 * partsPerMillion / 1_000 + .milliseconds(2)
    }

    /// The end of the time in which a holder may rely on a grant. It is counted from before the first command was sent,
    /// and never from when the quorum was won (`wonAt`), because the oldest key may have been set right after that start.
    package func validUntil(start: Instant, wonAt: Instant, ttl: Nanoseconds, drift: Nanoseconds) -> Instant {
        let elapsed = max(wonAt, start) - start
        switch defect {
        case .validityIgnoresElapsed: return wonAt + (ttl - drift)
        case .startAfterReplies: return start + elapsed * 3 / 4 + (ttl - drift)
        case .startALittleLate: return start + elapsed / 8 + (ttl - drift)
        default: return start + (ttl - drift)
        }
    }

    /// Whether a won extension still counts. A lapsed lease is never brought back, because another client may have had
    /// the lock in between.
    package func mayExtend(validUntil: Instant, now: Instant) -> Bool {
        defect == .lapsedLeaseExtended || now < validUntil
    }

    // MARK: Tokens and releases

    /// The token of an attempt: always a fresh one. If all attempts had one token, a delayed release of the first
    /// attempt would delete the key of the second.
    package func ownerID(previous: OwnerID?, fresh: OwnerID) -> OwnerID {
        if defect == .oneToken { return previous ?? fresh }
        return fresh
    }

    /// The nodes to release after a failed attempt, and at the end of a lock: all that were asked, including those that
    /// refused or never answered. A reply may be lost although the SET was applied.
    package func nodesToRelease(asked: NodeSet, granted: NodeSet, repaired: NodeSet) -> NodeSet {
        switch defect {
        case .noReleaseOnFailure: granted.count * 2 <= asked.count ? NodeSet() : asked
        case .releaseWhereGranted: granted
        case .repairedNotReleased: asked
        default: asked.union(repaired)
        }
    }

    /// Whether enough nodes have what a release leaves. Only with a quorum does every later quorum contain a node that
    /// refuses.
    func isRemembered(by nodes: NodeSet, _ quorum: Quorum) -> Bool {
        quorum.isMet(by: nodes) || defect == .completionRecordWithoutQuorum && !nodes.isEmpty
    }

    /// Whether nodes that failed are asked again to keep what a release leaves.
    var repeatsKeptKey: Bool { defect != .completionRecordSentOnce }

    /// Whether work counts as done, so that nobody does it again.
    func isDone(_ end: WorkEnd) -> Bool { end == .succeeded || end == .interrupted && defect == .interruptedIsDone }

    /// Whether a release leaves the rest of the minimum hold. Without work it would keep out the client that can do it.
    func keepsMinimumHold(hasWorked: Bool) -> Bool {
        hasWorked ? defect != .minimumHoldIgnored : defect == .minimumHoldWithoutWork
    }

    /// For how long a completion record stays.
    func completionRecordTime(_ remembered: Nanoseconds, ttl: Nanoseconds) -> Nanoseconds {
        defect == .completionRecordLivesForTTL ? ttl : remembered
    }

    // MARK: Pauses, waiting and turns

    /// How long to wait before the next attempt. Random, so that contenders that split the votes do not split them
    /// again.
    ///
    /// - Parameter random: A uniformly random number, here and below.
    package func retryDelay(_ delay: Nanoseconds, jitter: Nanoseconds, random: UInt64) -> Nanoseconds {
        switch defect {
        case .noJitter: delay
        case .retryInThePast: .seconds(-1)
        default: delay + Nanoseconds(Int64(random % UInt64(jitter.count + 1)))
        }
    }

    /// How long a waiter that hears nothing waits before it asks again. It lies between `delay` and one and a half
    /// times that at random, so that processes that waited for the same resource do not come back in step.
    package func fallbackDelay(_ delay: Nanoseconds, random: UInt64) -> Nanoseconds {
        switch defect {
        case .noFallback: .forever
        case .fallbackPolls: .milliseconds(5)
        case .noJitter: delay
        default: delay + Nanoseconds(Int64(random % UInt64(delay.count / 2 + 1)))
        }
    }

    /// The pause after so many attempts in a row whose votes were split: none after the first, and then a random one whose range
    /// grows exponentially from the round trip, as in Ethernet (IEEE 802.3). So one of the contenders soon asks alone.
    func splitDelay(after splits: UInt8, roundTrip: Nanoseconds, atMost limit: Nanoseconds, random: UInt64)
        -> Nanoseconds
    {
        let range = min(min(roundTrip, limit) * (1 << Int64(2 * splits - 2) - 1), limit)
        return defect == .noJitter ? min(range, .milliseconds(1)) : Nanoseconds(Int64(random % UInt64(range.count + 1)))
    }

    /// Whether an attempt that found no holder is repeated, even after the end of the wait.
    var repeatsSplitVotes: Bool { defect != .splitCountsAsHeld }

    /// Whether to try again when a subscription is confirmed. A notification before that was not heard.
    var checksAfterSubscribing: Bool { defect != .noCheckAfterSubscribing }

    /// The next waiter in a process: first come, first served.
    package func next(oldest: Int, newest: Int) -> Int {
        if defect == .lastComeFirstServed { return newest }
        return oldest
    }

    /// Whether queued requests whose wait is over get their answer as soon as no attempt is under way.
    package var answersOverdueWaiters: Bool { defect != .overdueWaitersStay }

    // MARK: Wait queues

    /// How long a node keeps an entry: for any pause between two attempts, but not for longer than the rest of the wait.
    func lifetimeOfEntry(fallback: Nanoseconds, waitLeft: Nanoseconds) -> Nanoseconds {
        min(fallback * 2, waitLeft) + Limits.entryMargin
    }

    /// Whether a request keeps its order from one attempt to the next.
    var keepsOrder: Bool { defect != .orderOfLatestAttempt }

    /// Whether a request that ends without the lock leaves the queues at once.
    var leavesQueuesAtEnd: Bool { defect != .entryOutlivesRequest }

    // MARK: Repair

    /// Whether nodes without the key may be given it: only for a lease that a quorum confirmed in the last round.
    /// Otherwise setting keys would be a way to win a failed extension of a lock that may have been free in between.
    package func mayRepair(isHeld: Bool, isExtending: Bool, hasFailed: Bool) -> Bool {
        switch defect {
        case .repairWinsExtension: isHeld && !hasFailed
        case .repairAfterLoss: !isExtending && !hasFailed
        case .repairWhileFailing: isHeld && !isExtending
        case .withoutRepair: false
        default: isHeld && !isExtending && !hasFailed
        }
    }

    /// Whether a node that reports our key gone stops guarding the lease at once.
    package var guardsNeedTheKey: Bool { defect != .missingStillGuards }

    /// Whether a repaired key counts for the extension that is under way. Never: the node had no key to extend.
    package var repairsCountAsExtensions: Bool { defect == .repairWinsExtension }

    /// The TTL of a repair in milliseconds: what is left of the other keys' TTL, counted from the start of the round
    /// and rounded down.
    ///
    /// The repaired key lasts no longer than the others, because their nodes counted the whole TTL from a moment after
    /// that start. Still it lasts as long as the validity. Validity is shorter than the TTL by 2 ms and the drift of
    /// the whole TTL. The key is shorter by at most 1 ms and the drift of what is left.
    package func repairMilliseconds(left: Nanoseconds, ttl: Nanoseconds) -> Int64 {
        (defect == .repairWithWholeTTL ? ttl : left).count / Nanoseconds.milliseconds(1).count
    }

    /// How long to wait before the next repair, after `repairs` earlier ones: a twentieth of the TTL, doubled with each
    /// repair, up to a fifth. Because of this pause, a lock that is held for a moment costs no repair. The pause is
    /// random in its upper half, so that the leases that one node lost do not come back to it at once.
    package func repairDelay(ttl: Nanoseconds, repairs: Int, random: UInt64) -> Nanoseconds {
        let half = ttl / 40 * (1 << Int64(min(repairs, 2)))
        return half + Nanoseconds(Int64(random % UInt64(half.count + 1)))
    }

    /// How long a lease may lack a spare node before this is reported: a fifth of the TTL, or, if that is more, a tenth
    /// of the TTL and the node timeout; at most two fifths.
    ///
    /// That is enough for two repairs: the pauses before them are a twentieth of the TTL, and a tenth of the TTL or the
    /// node timeout. A second repair is needed, because a contender may hold a node for a moment at any time. It is
    /// also early enough for the holder, because by default the loss comes after nine tenths of the TTL.
    package func repairTime(ttl: Nanoseconds, nodeTimeout: Nanoseconds) -> Nanoseconds {
        max(ttl / 5, min(ttl / 10 + nodeTimeout, ttl / 5 * 2))
    }

    /// Whether the engine must be called when this risk begins: only if it is greater than the risk that was
    /// reported last. A lesser risk is no news. A call at its beginning would change nothing, and its instant would
    /// stay due forever.
    package func isNews(_ risk: Risk, reported: Risk?) -> Bool {
        guard let reported, defect != .staleDeadline else { return true }
        return reported < risk
    }

    // MARK: Load

    /// Whether attempts and extensions wait in this process while the nodes have no capacity.
    var keepsToLimits: Bool { defect != .noInFlightLimit }

    /// Whether the first extension of the backlog comes before its first attempt. They take turns until half of the time from the
    /// lease's last round to its loss has passed. So a process gets new leases only while half of its speed would keep the old ones.
    /// If extensions always came first, a process that cannot extend all its leases at every third would get no new ones.
    func extendsFirst(passed: Nanoseconds, left: Nanoseconds, hasExtendedLast: Bool) -> Bool {
        switch defect {
        case .acquiresFirst: false
        case .extensionsFirst: true
        case .extensionsNeverUrgent: !hasExtendedLast
        default: !hasExtendedLast || left < passed
        }
    }

    /// When one of many leases is renewed first: at an instant up to the regular one, and never later. Otherwise leases
    /// that were acquired together would extend together for as long as they are held.
    ///
    /// - Parameter group: Leases of one group share an instant. The next group has one that is far from all before.
    func firstExtension(regular: Instant, ttl: Nanoseconds, group: Int) -> Instant {
        guard defect != .noSpreading else { return regular }
        let step = max((ttl / 3).count / Limits.extensionInstants, 1)
        // Near the golden section of the 63 earlier instants, and without a factor in common.
        let earlier = Int64(group) * 40 % (Limits.extensionInstants - 1)
        return min(Instant(nanoseconds: (regular.nanoseconds / step - earlier) * step), regular)
    }

    /// Whether an extension may not be decided any more in the time that is left until the loss.
    func isTooLate(left: Nanoseconds, ttl: Nanoseconds, _ nodeTimeout: Nanoseconds) -> Bool {
        left < min(nodeTimeout, ttl / 10)
    }

    // MARK: Fencing tokens

    /// The number that an attempt proposes first. With a number from the clock, the first proposal usually succeeds,
    /// and numbers go on rising even if nodes lost theirs. A number that this client has seen is never proposed again.
    package func fencingProposal(wallClock: Int64, highestSeen: Int64) -> Int64 {
        min(max(wallClock, highestSeen + 1), Limits.highestFencingToken)
    }

    /// Whether a node that reports a number at least as high as ours has accepted ours all the same. Never: an equal
    /// number may have been accepted from another client. Only a number that a node calls accepted is accepted.
    package func isAcceptance(reported: Int64, proposed: Int64) -> Bool {
        switch defect {
        case .numberEqualIsAcceptance: reported == proposed
        case .maximumOfCounters: true
        default: false
        }
    }

    /// Whether clocks and raises can have led to a number that a node reported. If not, the vote of the node fails.
    ///
    /// The rule does not use this client's clock, because a client whose clock is wrong must be able to lock. A number
    /// that some clock may propose is plausible. Above that, numbers go up by one with each grant. So the number must
    /// be near the one that this client proposes, or more nodes than may fail must know it. An upper bound alone is not
    /// enough: one node that reports the highest number below it would use up all numbers.
    ///
    /// - Parameters:
    ///   - proposed: What this client proposes now.
    ///   - isConfirmed: Whether more nodes than may fail reported this number, a number not far below it, or a higher
    ///     one in this attempt.
    package func isPlausible(number: Int64, proposed: Int64, isConfirmed: Bool) -> Bool {
        if defect == .anyNumberIsBelieved { return true }
        return number <= Limits.fencingProposal || number - Limits.fencingCountersMissed <= proposed || isConfirmed
    }

    /// The highest plausible number, given one number of each node. A number above it is bad.
    package func highestPlausible(among numbers: [Int64], spare: Int) -> Int64 {
        numbers.filter { number in
            let witnesses = numbers.count { $0 >= number - Limits.fencingCountersMissed }
            return number < Limits.highestFencingToken
                && isPlausible(number: number, proposed: 0, isConfirmed: witnesses > spare)
        }.max() ?? 0
    }

    /// The fencing token of a grant: the number that a quorum accepted, and no other.
    package func fencingToken(accepted: Int64, highestReported: Int64) -> Int64 {
        if defect == .maximumOfCounters { return highestReported }
        return accepted
    }

    // MARK: Quarantine

    /// How long after a loss of data a node grants no new lock. By then every lease that rests on the lost data is over,
    /// also one that a deposed primary renewed with the last ``Confirmation``.
    package func quarantineLength(maximumTTL: Nanoseconds, partsPerMillion: Int64) -> Nanoseconds {
        let deposed = defect == .quarantineOmitsConfirmation ? .zero : confirmationLifetime(maximumTTL: maximumTTL)
        let length = maximumTTL + deposed + drift(of: maximumTTL + deposed, partsPerMillion: partsPerMillion)
        return defect == .quarantineOff ? .zero : defect == .quarantineTooShort ? maximumTTL / 2 : length
    }

    /// For how long votes count after a new connection has reached the server.
    package func confirmationLifetime(maximumTTL: Nanoseconds) -> Nanoseconds {
        let range = Limits.confirmationLifetime
        return min(max(maximumTTL / 3, range.lowerBound), range.upperBound)
    }

    /// Whether the holder of a valid lease may set its key again on a node, and count that as a vote.
    ///
    /// If the node had kept its data, the key would have kept all other clients out until now. The quarantine has done that
    /// instead. Without the first condition, the node may have lost its grant to another client, and would vote for both.
    /// Without the second, somebody has deleted the key on purpose.
    ///
    /// - Parameters:
    ///   - isKeyDue: The node has confirmed a key of this lease that would not have expired yet.
    ///   - hasLostData: The node is in a quarantine that began after that.
    package func mayReclaim(isKeyDue: Bool, hasLostData: Bool) -> Bool {
        (isKeyDue || defect == .reclaimAnywhere) && (hasLostData || defect == .reclaimWithoutLoss)
            && defect != .withoutReclaim
    }

    // MARK: Nodes' clocks

    /// Whether keys that are gone before their time show that a clock jumped.
    package var noticesLostKeys: Bool { defect != .lostKeyIgnored }

    /// Whether votes are taken back if the clock of their node jumps before the decision.
    package var takesBackVotes: Bool { defect != .jumpSparesVotes }

    /// How much a node's clock may gain on ours, in parts per million, rounded up. This is more than the drift: a lease
    /// that is valid for 99 % of the TTL tolerates a clock that does 100 % in that time.
    package func clockGain(partsPerMillion: Int64) -> Int64 {
        (partsPerMillion * 1_000_000 + 999_999 - partsPerMillion) / (1_000_000 - partsPerMillion)
    }

    /// How long a node is quarantined whose wall clock gained this much on ours beyond the allowed rate; nil if the gain is
    /// within the allowance.
    ///
    /// As long as a lease lasts its key gains room: the gain that is allowed by the end, and has not happened yet. So
    /// only keys with little time left can end too early. A small step bars the node for a short time, and longer locks
    /// are in no danger.
    ///
    /// With the TTL L, the time left R, the drift f, the allowed gain g = f / (1 − f), and the gain beyond that, E: the
    /// lease is in danger if f·L + 2 ms < E + g·(L − R), which is R < (E − 2 ms) / g + f·L.
    package func clockQuarantine(
        gainedAtLeast least: Nanoseconds, atMost most: Nanoseconds, partsPerMillion: Int64, maximumTTL: Nanoseconds
    ) -> Nanoseconds? {
        let grain = drift(of: .zero, partsPerMillion: partsPerMillion)
        guard least > grain, defect != .clockWatchOff else { return nil }
        let beyond = most - grain
        let driftOfLongest = drift(of: maximumTTL, partsPerMillion: partsPerMillion)
        guard beyond < driftOfLongest - grain else { return maximumTTL }
        let length = beyond * 1_000 / clockGain(partsPerMillion: partsPerMillion) * 1_000 + driftOfLongest
        return min(length, maximumTTL)
    }
}
