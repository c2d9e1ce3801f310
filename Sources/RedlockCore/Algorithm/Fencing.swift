// Fencing tokens: each lease gets a number that is higher than those of all earlier leases.
//
// No node sees every grant, so no node can count them. Each keeps a *counter*: the highest token that it has accepted. The rule: *the
// client proposes a token, a node accepts only a token above its counter, and the attempt is won only if a quorum accepts one and the
// same token.* Any two quorums share a node, so the tokens rise.
//
// The proposal travels with the acquire, and comes from the wall clock, so it is usually accepted. A node with a higher counter sets
// the key and reports that counter. The attempt then offers a token above it to the nodes that have its key: a *raise*.

/// A higher token to offer to nodes that have our key.
struct TokenRaise: Hashable, Sendable {
    var token: Int64
    /// Counted from 1 in each attempt.
    var round: UInt32
    var nodes: NodeSet
}

/// The token that an attempt proposes, and the counters that nodes have reported.
struct Fencing: Sendable {
    /// Acceptances of earlier proposals do not count.
    private(set) var token: Int64
    private(set) var highestCounter: Int64 = 0
    /// Counters that no clock can have proposed, and lower ones that are near enough to confirm them.
    private var hugeCounters: [(node: Int, counter: Int64)] = []
    private(set) var raises: UInt32 = 0
    private(set) var nodesWithKey = NodeSet()

    init(proposing token: Int64) {
        precondition((1...Limits.highestFencingToken).contains(token), "the proposed fencing token is out of range")
        self.token = token
    }

    var mayRaise: Bool { raises < Limits.fencingRaises && token < Limits.highestFencingToken }

    mutating func record(_ vote: Vote, from node: Int, correcting tally: inout Tally, policy: Policy) {
        switch vote {
        case .granted:
            nodesWithKey.insert(node)
        case .fencingTokenTooLow(let counter):
            nodesWithKey.insert(node)
            highestCounter = max(highestCounter, counter)
            if Limits.isNearClocksEnd(counter) { countConfirmedCounters(in: &tally, policy: policy) }
        case .heldByAnother, .missing, .failed(.quarantined), .failed(.implausibleCounter):
            // The last two may have our key, but what they say does not count.
            nodesWithKey.remove(node)
        case .pending, .notAsked, .failed:
            break
        }
    }

    /// Raises the token once a quorum has our key, and too few nodes have accepted the token. It does not wait for the other
    /// nodes, so a silent minority costs nothing here either.
    mutating func raise(in tally: inout Tally, quorum: Quorum) -> TokenRaise? {
        guard mayRaise, !tally.tooLow.isEmpty, quorum.isMet(by: tally.locked) else { return nil }
        raises += 1
        token = max(highestCounter, token) + 1
        return offer(to: nodesWithKey.subtracting(tally.failed), in: &tally)
    }

    /// Offers the raised token to a node whose answer to the first proposal comes after the raise.
    func offerLate(to node: Int, in tally: inout Tally) -> TokenRaise? {
        guard raises > 0, tally[node].isOurs else { return nil }
        if case .fencingTokenTooLow(let counter) = tally[node], counter >= token { return nil }
        return offer(to: NodeSet(node), in: &tally)
    }

    private func offer(to nodes: NodeSet, in tally: inout Tally) -> TokenRaise {
        for node in nodes { tally.record(.pending, of: node) }
        return TokenRaise(token: token, round: raises, nodes: nodes)
    }
}

// MARK: - Implausible counters

// One corrupt node could report the highest possible counter. A raise would copy it to all nodes, and no token would be left.

extension Fencing {
    /// Returns whether the counter is plausible. If not, other nodes can still confirm it.
    mutating func recordCounter(_ counter: Int64, from node: Int, policy: Policy) -> Bool {
        guard Limits.isNearClocksEnd(counter) else { return true }
        hugeCounters.append((node, counter))
        return isPlausible(counter, policy: policy)
    }

    private func isPlausible(_ counter: Int64, policy: Policy) -> Bool {
        var witnesses = NodeSet()
        for other in hugeCounters where other.counter >= counter - Limits.fencingCountersMissed {
            witnesses.insert(other.node)
        }
        return Rules.isPlausible(
            number: counter, proposed: token, isConfirmed: policy.quorum.isOutOfReach(without: witnesses))
    }

    /// Counts the votes whose counters were reported before other nodes confirmed them.
    private mutating func countConfirmedCounters(in tally: inout Tally, policy: Policy) {
        for (node, counter) in hugeCounters {
            guard tally[node] == .failed(.implausibleCounter(counter)), isPlausible(counter, policy: policy) else {
                continue
            }
            nodesWithKey.insert(node)
            highestCounter = max(highestCounter, counter)
            tally.record(.fencingTokenTooLow(counter), of: node)
        }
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
