// Fencing tokens: each lease gets a number that is higher than those of all earlier leases.
//
// No node sees every grant, so no node can count the grants. Each node keeps a *counter*: the highest token that it has
// accepted. The rule: *the client proposes a token, a node accepts only a token above its counter, and the attempt is
// won only if a quorum accepts the same token.* Any two quorums share a node, so the tokens rise.
//
// The proposal is sent with the acquire, and comes from the wall clock, so it is usually accepted. A node with a higher
// counter sets the key and reports that counter. The attempt then offers a token above that counter to the nodes that
// have our key: a *raise*.

/// An offer of a higher fencing token. If a token is rejected as too low, the attempt sends this offer to the nodes
/// that have our key.
struct TokenRaise: Hashable, Sendable {
    var token: Int64
    /// 1 for the attempt's first offer of a higher token, 2 for the second, and so on.
    var round: UInt32
    var nodes: NodeSet
}

/// The token that an attempt proposes, and the counters that nodes have reported.
struct Fencing: Sendable {
    /// The token that is currently proposed. A node that accepted only an earlier proposal does not count toward the
    /// quorum.
    private(set) var token: Int64
    private(set) var highestCounter: Int64 = 0
    /// The fencing counters that are near or above ``Limits/fencingProposal``. They may be corrupt, so they are kept
    /// for comparison with other nodes' counters.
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
            // A quarantined node, or a node with an implausible counter, may have our key. But its vote must not count,
            // so treat it like a node without the key.
            nodesWithKey.remove(node)
        case .pending, .notAsked, .failed:
            break
        }
    }

    /// Proposes a higher token if a quorum has our key, but too few nodes have accepted the current token. This method
    /// does not wait for the remaining nodes, so an unresponsive minority causes no delay.
    mutating func raise(in tally: inout Tally, quorum: Quorum) -> TokenRaise? {
        guard mayRaise, !tally.tooLow.isEmpty, quorum.isMet(by: tally.locked) else { return nil }
        raises += 1
        token = max(highestCounter, token) + 1
        return offer(to: nodesWithKey.subtracting(tally.failed), in: &tally)
    }

    /// Offers the current token to a slow node, whose first answer arrived after the token had already been raised.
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

// One corrupt node could report the highest possible counter. The client would copy that counter to all nodes, and no
// higher token would be left. So reported counters are checked for plausibility.

extension Fencing {
    /// Records a node's fencing counter, and returns whether the counter is plausible. An implausible counter can still
    /// be confirmed later by other nodes.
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

    /// Reconsiders the votes that failed because of an implausible fencing counter. If a node's counter has since
    /// become plausible, its vote changes to `fencingTokenTooLow`.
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
    /// Whether a node's fencing counter is plausible, rather than corrupt. An implausible counter makes the node's vote
    /// fail.
    ///
    /// Clients propose timestamps as tokens, up to ``Limits/fencingProposal``. Above that limit, each grant adds only
    /// one. So a counter is plausible in three cases:
    ///
    /// - The counter is in the range of timestamps. The current time is not checked, because a client with a wrong
    ///   clock must be able to lock.
    /// - The counter is at most slightly above this client's proposal.
    /// - Enough other nodes confirm the counter.
    ///
    /// A fixed upper bound would not be enough. One corrupt node could report a counter just below the bound. The
    /// client would copy that counter to the other nodes, and the tokens would soon run out.
    ///
    /// - Parameters:
    ///   - proposed: The token that this client currently proposes.
    ///   - isConfirmed: Whether every possible quorum includes a node that confirms `number`. A node confirms `number`
    ///     if its own counter is higher, equal, or only slightly lower.
    package static func isPlausible(number: Int64, proposed: Int64, isConfirmed: Bool) -> Bool {
        number <= Limits.fencingProposal || number - Limits.fencingCountersMissed <= proposed || isConfirmed
    }
}
