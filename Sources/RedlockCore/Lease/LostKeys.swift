/// What a client does about a node that loses keys before their time.
///
/// A clock that goes forward and back between two readings ends keys, and no reading shows it. Eviction does the same. The rule: *a node
/// that lacks a key of ours too early, while another node still has it, is distrusted for the recovery time, and its grants are taken
/// back.* If no node has the key, somebody has deleted it on purpose, and nothing is wrong with the nodes.
struct LostKeys: Sendable {
    /// What a vote says about a key of ours.
    enum Finding: Hashable, Sendable {
        case present
        /// The key must still have lasted this long on a clock within the drift.
        case gone(early: Nanoseconds)
    }

    /// The release counts as a round of its own.
    static let releaseRound = UInt32.max

    private var round: UInt32 = 0
    private var isPresentSomewhere = false
    private var goneFrom = NodeSet()
    /// How long the key of the last of these nodes must still have lasted.
    private var early = Nanoseconds.zero

    /// Nil if the vote says nothing. The quarantine covers a node that has lost all its data.
    static func finding(in vote: Vote, from node: Int, keys: ConfirmedKeys, effects: borrowing Effects) -> Finding? {
        guard effects.policy.parameters.watchesClocks else { return nil }
        guard vote.lacksKey else { return vote == .granted ? .present : nil }
        guard let key = keys.key(on: node), !effects.nodes.hasLostData(node, since: key.wonAt) else { return nil }
        return key.timeLeft(at: effects.context).map { .gone(early: $0) }
    }

    /// Distrusts the nodes that lack the key, as soon as another node has it in the same round.
    mutating func record(_ finding: Finding, from node: Int, round: UInt32, effects: inout Effects) {
        if round != self.round {
            self = LostKeys()
            self.round = round
        }
        switch finding {
        case .present: isPresentSomewhere = true
        case .gone(let time):
            goneFrom.insert(node)
            early = time
        }
        guard isPresentSomewhere else { return }
        for node in goneFrom { effects.nodes.distrust(node, keyGoneEarlyBy: early, into: &effects.batch) }
        goneFrom = NodeSet()
    }

    /// Checks a vote on a raise. A node that granted the attempt a moment ago must still have the key.
    static func checkRaise(_ vote: Vote, from node: Int, of machine: LockMachine, effects: inout Effects) {
        let attempt = machine.attempt
        guard machine.isAcquiring, attempt.nodesWithKey.count > 1 else { return }
        let keys = ConfirmedKeys(of: attempt, ttl: machine.terms.ttl, wonAt: attempt.askedAt)
        if case .gone(let early) = finding(in: vote, from: node, keys: keys, effects: effects) {
            effects.nodes.distrust(node, keyGoneEarlyBy: early, into: &effects.batch)
        }
    }
}
