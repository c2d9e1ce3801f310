/// A lease: until when it is valid, and which nodes are known to have its key.
///
/// The *confirmed nodes* are those that granted the last round that was won, or have got the key again since. A quorum of them keeps
/// other clients out, and each one more is a node that may fail. A node that misses a renewal stays confirmed until the next round is
/// won without it. A node that reports the key gone stops being confirmed at once.
struct Hold: Sendable {
    /// Keys that nodes are known to have.
    struct Keys: Sendable {
        var until = Instant.distantPast
        var ttl = Nanoseconds.zero
        /// When the round that set or renewed them was won. These nodes had answered by then.
        var wonAt = Instant.distantPast
        var nodes = NodeSet()

        /// When that round began.
        var start: Instant { until - ttl }

        /// How long they must still last on a clock that keeps to the drift; nil if they may be over.
        func left(at context: borrowing Context) -> Nanoseconds? {
            let left = until - context.policy.drift(of: ttl) - context.now
            return left > .zero ? left : nil
        }
    }

    private(set) var ttl = Nanoseconds.zero
    private(set) var autoRenew = false
    /// When the winning attempt began, and when it was won.
    private(set) var start = Instant.distantPast
    private(set) var wonAt = Instant.distantPast
    /// The end of the maximum hold. The validity never goes beyond it.
    private(set) var end = Instant.distantPast
    var validUntil = Instant.distantPast
    /// See ``Input/beginWork(_:)``.
    var hasWorked = false

    /// The number of renewals so far. Round 0 is the attempt.
    var rounds: UInt32 = 0
    var renewal: Renewal?
    /// What was asked for while a renewal is under way. It shares the next round.
    var queued: (ttl: Nanoseconds, callers: [ExtensionID])?
    var nextRenewal = Instant.distantFuture
    /// When a reclaim that has failed is tried again, by a renewal.
    var nextReclaim = Instant.distantFuture
    /// Whether the last renewal has failed.
    var isFailing = false

    /// The keys of the confirmed nodes, their round, and the votes of that round.
    private(set) var keys = Keys()
    private(set) var keysRound: UInt32 = 0
    private(set) var keysVotes = Tally(nodes: 0)
    /// The keys of earlier rounds, on nodes that have not answered a later one. Each node is in at most one of them.
    private var earlierKeys: [Keys] = []
    /// The round in which the lease was last in question: the attempt, or a renewal that failed. Reports show its votes.
    private var lastRound = (number: UInt32(0), start: Instant.distantPast, tally: Tally(nodes: 0))

    var repairs = Repairs()
    var risk = RiskState()
    var keyAnswers = KeyAnswers()
    var doubt: Doubt?

    /// No lease.
    init() {}

    init(_ attempt: Attempt, _ request: AcquireRequest, validUntil: Instant, at context: inout Context) {
        (ttl, autoRenew, self.validUntil) = (request.ttl, request.autoRenew, validUntil)
        (start, wonAt, end) = (attempt.start, context.now, request.end(from: attempt.start))
        keys = Keys(until: start + ttl, ttl: ttl, wonAt: wonAt, nodes: attempt.owners)
        (keysVotes, lastRound) = (attempt.tally, (0, attempt.askedAt, attempt.tally))
        nextRenewal = regularRenewal(after: start)
        planRepair(at: &context)
    }
}

// MARK: - Confirmed nodes

extension Hold {
    /// Whether every node has voted in the last round that was won, and no renewal is under way.
    var areNodesKnown: Bool { renewal == nil && keysVotes.isComplete }

    /// The key that a node is known to have, until the node says otherwise; nil if none is known.
    func keys(on node: Int) -> Keys? {
        keys.nodes.contains(node) ? keys : earlierKeys.first { $0.nodes.contains(node) }
    }

    /// Records a vote of a round, before or after its decision.
    mutating func record(_ vote: Vote, of node: Int, round: UInt32, at context: inout Context) {
        precondition(round <= rounds, "a vote follows its round")
        if round == renewal?.number { renewal?.tally.record(vote, of: node) }
        if round == lastRound.number { lastRound.tally.record(vote, of: node) }
        if round == keysRound { keysVotes.record(vote, of: node) }
        updateNode(node, by: vote, round: round, at: &context)
    }

    mutating func updateNode(_ node: Int, by vote: Vote, round: UInt32, at context: inout Context) {
        if vote.isOurs, round == keysRound {
            keys.nodes.insert(node)
            forgetEarlierKeys(on: NodeSet(node))
        } else if vote.lacksKey {
            keys.nodes.remove(node)
            repairs.uncounted.remove(node)
            forgetEarlierKeys(on: NodeSet(node))
        }
        planRepair(at: &context)
    }

    /// Makes the nodes that granted a renewal the confirmed ones. If a longer TTL had made the keys last longer already, the nodes of
    /// that round stay, because only they have such keys.
    mutating func confirm(by round: Renewal, at context: inout Context) {
        if round.start + round.ttl >= keys.until {
            earlierKeys.append(keys)
            forgetEarlierKeys(on: round.tally.locked.union(round.tally.refused))
            keys = Keys(until: round.start + round.ttl, ttl: round.ttl, wonAt: context.now, nodes: round.tally.granted)
            (keysRound, keysVotes) = (round.number, round.tally)
        }
        repairs.beginRound()
        planRepair(at: &context)
    }

    private mutating func forgetEarlierKeys(on nodes: NodeSet) {
        guard !earlierKeys.isEmpty else { return }
        for index in earlierKeys.indices { earlierKeys[index].nodes = earlierKeys[index].nodes.subtracting(nodes) }
        earlierKeys.removeAll { $0.nodes.isEmpty }
    }

    /// Takes the node out of the confirmed ones if its key expires by `end`. Returns whether it did.
    mutating func distrust(_ node: Int, _ vote: Vote, endingBefore end: Instant) -> Bool {
        guard keys.nodes.contains(node), keys.until <= end else { return false }
        keys.nodes.remove(node)
        lastRound.tally.record(vote, of: node)
        return true
    }
}

// MARK: - Votes for reports

extension Hold {
    /// The votes when the lease was last in question, with those that came after the decision.
    var lastVotes: [Vote] { lastRound.tally.votes }
    var lastAskedAt: Instant { lastRound.start }

    mutating func keepVotes(of round: Renewal) { lastRound = (round.number, round.start, round.tally) }

    /// The votes on commands that were sent at this instant or later; pending if there were none.
    func votes(since instant: Instant) -> [Vote] {
        if let renewal, renewal.start >= instant { return renewal.tally.votes }
        return lastAskedAt >= instant ? lastVotes : lastVotes.map { _ in .pending }
    }
}
