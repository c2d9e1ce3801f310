/// Tracks which nodes are known to have the key of a lease. These nodes are called *confirmed*.
///
/// A quorum of confirmed nodes keeps other clients out. Each extra node lets the lease survive one more node failure.
///
/// - A node becomes confirmed when it grants a successful round (an attempt or a renewal), or when the holder later
///   sets the missing key there (see ``Repairs``).
/// - A node stops being confirmed when it reports the key missing, or when a later round succeeds without it.
struct ConfirmedKeys: Sendable {
    /// The keys that one round (an attempt or a renewal) has set or renewed.
    struct Keys: Sendable {
        /// The start time of the round that set or renewed these keys.
        var start = Instant.distantPast
        var ttl = Nanoseconds.zero
        var nodes = NodeSet()

        var expiry: Instant { start + ttl }

        /// The minimum time until the keys expire, allowing for clock drift; nil if they may already have expired.
        func timeLeft(at context: borrowing Context) -> Nanoseconds? {
            let left = expiry - context.policy.drift(of: ttl) - context.now
            return left > .zero ? left : nil
        }
    }

    /// The keys that the last successful attempt or renewal confirmed.
    private(set) var latest = Keys()
    private(set) var round: UInt32 = 0
    private(set) var tally = Tally(nodes: 0)
    /// The keys that were confirmed before the last successful renewal. They are used for nodes that missed that
    /// renewal, and so are not in `latest`. Each node is in at most one entry.
    private var earlier: [Keys] = []

    /// Creates an empty value, for a session that has no lease yet.
    init() {}

    init(of attempt: Attempt, ttl: Nanoseconds) {
        latest = Keys(start: attempt.start, ttl: ttl, nodes: attempt.nodesWithKey)
        tally = attempt.tally
    }

    /// Returns the start time and TTL of the lease's key, as this node last confirmed it. Returns nil if the node never
    /// confirmed the key, or has since reported it missing.
    func key(on node: Int) -> Keys? {
        latest.nodes.contains(node) ? latest : earlier.first { $0.nodes.contains(node) }
    }

    /// Records a node's vote, even if the round has already been decided.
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

    /// Records a successful renewal: the nodes that granted it are now the nodes known to have the key.
    ///
    /// A renewal with a short TTL may end before the expiry that is already confirmed. That renewal is ignored, because
    /// its nodes may not keep the key until that expiry.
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
