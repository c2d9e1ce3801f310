// Fencing tokens: each lease gets a number that is higher than those of all earlier leases.
//
// No node sees every grant, so no node can count them. The rule: *the client proposes a number, a node accepts only a number above all
// that it has accepted, and the attempt is won only if a quorum accepts one and the same number.* Any two quorums share a node, so the
// tokens rise.
//
// The proposal travels with the acquire, and comes from the wall clock, so it is usually accepted. A node that has a higher number sets
// the key and reports that number. The attempt then offers a number above it to the nodes that have its key: a *raise*.

/// A number to offer to nodes that have our key.
struct Raise: Hashable, Sendable {
    var number: Int64
    /// The number of this raise in its attempt, counted from 1.
    var round: UInt32
    var nodes: NodeSet
}

/// The fencing tokens that an attempt has proposed, and those that nodes have reported.
struct Fencing: Sendable {
    /// The number proposed now. Acceptances of earlier numbers do not count.
    private(set) var number: Int64
    private(set) var raises: UInt32 = 0
    private(set) var highestReported: Int64 = 0
    /// Nodes that are known to have our key.
    private(set) var owned = NodeSet()
    /// Reported numbers that no clock can have proposed, and lower ones that are near enough to confirm them.
    private var beyondClocks: [(node: Int, number: Int64)] = []

    init(proposing number: Int64) {
        precondition((1...Limits.highestFencingToken).contains(number), "a proposal is a number that nodes store")
        self.number = number
    }

    var mayRaise: Bool { raises < Limits.fencingRaises && max(highestReported, number) < Limits.highestFencingToken }

    /// Returns a failed vote if the reported number is not plausible. Nothing else in that vote counts.
    ///
    /// If more nodes confirm the number later, it becomes plausible, and ``hear(_:of:_:_:)`` corrects the earlier
    /// votes.
    mutating func check(_ vote: Vote, of node: Int, _ policy: Policy) -> Vote {
        guard case .fencingTokenTooLow(let reported) = vote, Limits.isNearClocksEnd(reported) else { return vote }
        beyondClocks.removeAll { $0.node == node }
        beyondClocks.append((node, reported))
        return isPlausible(reported, policy) ? vote : .failed(.implausibleNumber(reported))
    }

    private func isPlausible(_ reported: Int64, _ policy: Policy) -> Bool {
        var witnesses = NodeSet()
        for (node, number) in beyondClocks where number >= reported - Limits.fencingCountersMissed {
            witnesses.insert(node)
        }
        return Rules.isPlausible(
            number: reported, proposed: number, isConfirmed: policy.quorum.isOutOfReach(without: witnesses))
    }

    /// Notes what a vote says about the number.
    mutating func hear(_ vote: Vote, of node: Int, _ tally: inout Tally, _ policy: Policy) {
        switch vote {
        case .granted:
            owned.insert(node)
        case .fencingTokenTooLow(let reported):
            owned.insert(node)
            highestReported = max(highestReported, reported)
            if Limits.isNearClocksEnd(reported) { correctDoubts(&tally, policy) }
        case .heldByAnother, .missing, .failed(.quarantined), .failed(.implausibleNumber):
            // A quarantined node, or one with an implausible number, may say that it has our key; what it says does not
            // count.
            owned.remove(node)
        case .pending, .notAsked, .failed:
            break
        }
    }

    /// Counts numbers that were reported before other nodes confirmed them.
    private mutating func correctDoubts(_ tally: inout Tally, _ policy: Policy) {
        for (node, number) in beyondClocks {
            guard tally[node] == .failed(.implausibleNumber(number)), isPlausible(number, policy) else {
                continue
            }
            owned.insert(node)
            highestReported = max(highestReported, number)
            tally.record(.fencingTokenTooLow(number), of: node)
        }
    }

    /// The next number to offer, once a quorum has our key and too few nodes accepted. It does not wait for the other
    /// nodes, so a silent minority costs nothing here either.
    mutating func nextRaise(_ tally: inout Tally, _ quorum: Quorum) -> Raise? {
        guard mayRaise, !tally.tooLow.isEmpty, quorum.isMet(by: tally.locked) else { return nil }
        raises += 1
        number = max(highestReported, number) + 1
        return offer(to: owned.subtracting(tally.failed), &tally)
    }

    /// Offers the raised number to a node whose grant comes after the raise.
    mutating func lateOffer(to node: Int, _ tally: inout Tally) -> Raise? {
        guard raises > 0 else { return nil }
        switch tally[node] {
        case .granted: break
        case .fencingTokenTooLow(let reported) where reported < number: break
        case .pending, .notAsked, .fencingTokenTooLow, .heldByAnother, .missing, .failed: return nil
        }
        return offer(to: NodeSet(node), &tally)
    }

    private func offer(to nodes: NodeSet, _ tally: inout Tally) -> Raise {
        for node in nodes { tally.record(.pending, of: node) }
        return Raise(number: number, round: raises, nodes: nodes)
    }
}

extension Attempt {
    /// Nodes that are known to have our key, including those that have not answered a raise yet.
    var owners: NodeSet { fencing?.owned ?? tally.granted }
}

extension LockMachine {
    /// Counts a vote on an attempt with a fencing token, or on its last raise.
    mutating func countFenced(
        _ vote: Vote, of node: Int, for purpose: Purpose, _ counters: inout FencingCounters, _ nodes: inout Nodes,
        _ batch: inout Batch
    ) -> Outcome? {
        defer {
            if let fencing = attempt.fencing, fencing.raises > 0 { counters.remember(fencing.number, of: request.key) }
        }
        if case .raise(_, _, let round) = purpose {
            checkKeyOfRaise(vote, of: node, &nodes, &batch)
            guard round == attempt.fencing?.raises else { return nil }
        } else if isAcquiring {
            // `lateOffer` reads the tally. `count` records the vote again, which changes nothing.
            attempt.record(vote, of: node, batch.policy)
            if let raise = attempt.fencing?.lateOffer(to: node, &attempt.tally) { return send(raise, &nodes, &batch) }
        }
        return count(vote, of: node, &nodes, &batch)
    }

    mutating func raiseIfNeeded(_ nodes: inout Nodes, _ batch: inout Batch) -> Outcome? {
        guard let raise = attempt.fencing?.nextRaise(&attempt.tally, batch.policy.quorum) else { return nil }
        return send(raise, &nodes, &batch)
    }

    private mutating func send(_ raise: Raise, _ nodes: inout Nodes, _ batch: inout Batch) -> Outcome? {
        batch.report(.raised(id, number: raise.number, nodes: raise.nodes))
        let purpose = Purpose.raise(id, attempt: attempt.number, round: raise.round)
        return count(
            nodes.broadcast(command(.raise(to: raise.number)), to: raise.nodes, purpose: purpose, &batch).failed,
            &nodes, &batch)
    }

    /// Returns the vote as it counts: as failed if it reports a number that is not plausible. A plausible number is remembered, so
    /// that the next proposal exceeds it.
    mutating func checked(
        _ vote: Vote, of node: Int, attempt number: UInt32, _ counters: inout FencingCounters, _ policy: Policy
    ) -> Vote {
        guard case .fencingTokenTooLow(let reported) = vote else { return vote }
        // For an attempt that is over, no other node can confirm a number beyond the clocks.
        let late: Vote = reported > Limits.fencingProposal ? .failed(.implausibleNumber(reported)) : vote
        let checked = number == attempt.number ? attempt.fencing?.check(vote, of: node, policy) ?? vote : late
        if checked.isOurs { counters.remember(reported, of: request.key) }
        return checked
    }
}

extension Rules {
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
    package static func isPlausible(number: Int64, proposed: Int64, isConfirmed: Bool) -> Bool {
        number <= Limits.fencingProposal || number - Limits.fencingCountersMissed <= proposed || isConfirmed
    }

    /// The highest plausible number, given one number of each node. A number above it is bad.
    package static func highestPlausible(among numbers: [Int64], spare: Int) -> Int64 {
        numbers.filter { number in
            let witnesses = numbers.count { $0 >= number - Limits.fencingCountersMissed }
            return number < Limits.highestFencingToken
                && isPlausible(number: number, proposed: 0, isConfirmed: witnesses > spare)
        }.max() ?? 0
    }
}

// MARK: - The numbers of a client

/// The highest number that this client has proposed or seen, by key.
///
/// Forgetting a number is safe, because the nodes refuse a number that is too low. It costs a second round trip.
struct FencingCounters: Sendable {
    private var recent: [[UInt8]: Int64] = [:]
    private var older: [[UInt8]: Int64] = [:]

    var count: Int { recent.count + older.count }

    /// Zero if none is remembered.
    func highest(of key: [UInt8]) -> Int64 {
        max(recent[key] ?? 0, older[key] ?? 0)
    }

    /// Returns the number that an attempt begins with; nil if the request wants no token. With a number from the clock, tokens go on
    /// rising even if nodes have lost their counters. A number that this client has seen is never proposed again.
    mutating func propose(for request: AcquireRequest, at now: Instant) -> Int64? {
        guard let clock = request.wallClock?.microseconds(at: now) else { return nil }
        let number = min(max(clock, highest(of: request.key) + 1), Limits.highestFencingToken)
        remember(number, of: request.key)
        return number
    }

    mutating func remember(_ number: Int64, of key: [UInt8]) {
        precondition(number <= Limits.highestFencingToken, "no number above the limit is remembered")
        let highest = max(number, highest(of: key))
        if recent[key] == nil, recent.count >= Limits.fencingCountersRemembered / 2 {
            older = recent
            recent = [:]
        }
        recent[key] = highest
    }
}
