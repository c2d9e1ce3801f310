/// Which nodes are known to have the key of a lease.
///
/// The *confirmed nodes* are those that granted the last round that was won, or have got the key again since. A quorum of them keeps
/// other clients out, and each one more is a node that may fail. A node that misses a renewal stays confirmed until the next round is
/// won without it. A node that reports the key gone stops being confirmed at once.
struct ConfirmedKeys: Sendable {
    /// The keys that one round has set or renewed.
    struct Keys: Sendable {
        /// When that round began.
        var start = Instant.distantPast
        var ttl = Nanoseconds.zero
        var nodes = NodeSet()

        var expiry: Instant { start + ttl }

        /// How long they must still last on a clock that keeps to the drift; nil if they may have expired.
        func timeLeft(at context: borrowing Context) -> Nanoseconds? {
            let left = expiry - context.policy.drift(of: ttl) - context.now
            return left > .zero ? left : nil
        }
    }

    /// The keys of the confirmed nodes, their round, and the votes of that round.
    private(set) var latest = Keys()
    private(set) var round: UInt32 = 0
    private(set) var tally = Tally(nodes: 0)
    /// The keys of earlier rounds. Each node is in at most one of them, which counts unless the node is in `latest` too.
    private var earlier: [Keys] = []

    /// No lease.
    init() {}

    init(of attempt: Attempt, ttl: Nanoseconds) {
        latest = Keys(start: attempt.start, ttl: ttl, nodes: attempt.nodesWithKey)
        tally = attempt.tally
    }

    /// The key that a node is known to have, until the node says otherwise; nil if none is known.
    func key(on node: Int) -> Keys? {
        latest.nodes.contains(node) ? latest : earlier.first { $0.nodes.contains(node) }
    }

    /// Records a vote of a round, before or after its decision.
    mutating func recordVote(_ vote: Vote, from node: Int, round: UInt32) {
        if round == self.round { tally.record(vote, of: node) }
        update(node, by: vote, round: round)
    }

    mutating func update(_ node: Int, by vote: Vote, round: UInt32) {
        if vote.isOurs, round == self.round {
            latest.nodes.insert(node)
        } else if vote.lacksKey {
            latest.nodes.remove(node)
            forgetEarlierKeys(on: NodeSet(node))
        }
    }

    /// Makes the nodes that granted a renewal the confirmed ones. If a longer TTL had made the keys last longer already, the nodes of
    /// that round stay, because only they have such keys.
    mutating func confirm(by renewal: Renewal) {
        guard renewal.start + renewal.ttl >= latest.expiry else { return }
        forgetEarlierKeys(on: latest.nodes)
        earlier.append(latest)
        latest = Keys(start: renewal.start, ttl: renewal.ttl, nodes: renewal.tally.granted)
        round = renewal.round
        tally = renewal.tally
    }

    private mutating func forgetEarlierKeys(on nodes: NodeSet) {
        for index in earlier.indices { earlier[index].nodes = earlier[index].nodes.subtracting(nodes) }
        earlier.removeAll { $0.nodes.isEmpty }
    }
}
