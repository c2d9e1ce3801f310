// Fencing tokens: every grant has a number that is higher than those of all earlier grants. docs/fencing.md has the
// argument.

// MARK: - The numbers of one attempt

// The acquire itself proposes a number. A node that grants either accepts the number, or reports the higher one that it
// has. If a quorum granted but too few accepted, the attempt offers a number above the highest to the nodes that
// granted: a raise. The attempt is won only if a quorum accepted one and the same number.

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
        return policy.rules.isPlausible(
            number: reported, proposed: number, isConfirmed: policy.quorum.isOutOfReach(without: witnesses))
    }

    /// Notes what a vote says about the number, and returns the vote to count.
    mutating func hear(_ vote: Vote, of node: Int, _ tally: inout Tally, _ policy: Policy) -> Vote {
        switch vote {
        case .granted:
            owned.insert(node)
        case .fencingTokenTooLow(let reported):
            owned.insert(node)
            highestReported = max(highestReported, reported)
            if Limits.isNearClocksEnd(reported) { correctDoubts(&tally, policy) }
            if policy.rules.isAcceptance(reported: reported, proposed: number) { return .granted }
        case .heldByAnother, .missing, .failed(.quarantined), .failed(.implausibleNumber):
            // A quarantined node, or one with an implausible number, may say that it has our key; what it says does not
            // count.
            owned.remove(node)
        case .pending, .notAsked, .failed:
            break
        }
        return vote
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

    /// Returns the number that an attempt begins with, and remembers it.
    mutating func propose(for key: [UInt8], wallClock: Int64, _ rules: Rules) -> Int64 {
        let number = rules.fencingProposal(wallClock: wallClock, highestSeen: highest(of: key))
        remember(number, of: key)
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
