// How a client gets the lock.
//
// The rule: *ask all nodes at once, and hold the lock if a quorum has set the key while validity is left. Otherwise release the key
// everywhere.* A node that fails counts against the attempt, like one that refuses. LateReplies.swift has the rule for slow nodes.

/// One try to set the key on all nodes.
struct Attempt: Sendable {
    /// Counted from 1; zero before the first attempt.
    var number: UInt32 = 0
    /// New for each attempt. Otherwise a delayed release of one attempt could delete the key of the next.
    var ownerID = OwnerID.anonymous
    /// The instant from which the validity counts. It is ``askedAt``, less any ``ClockGain`` since.
    var start = Instant.distantPast
    var askedAt = Instant.distantPast
    /// The nodes that may have the key, because they were sent a command that sets it.
    var asked = NodeSet()
    var tally = Tally(nodes: 0)
    /// Nil for a lock without a fencing token.
    var fencing: Fencing?
    /// Whether it has come to depend on late nodes.
    var isOverdue = false

    /// The nodes that are known to have our key, including those that have not answered a raise yet.
    var nodesWithKey: NodeSet { fencing?.nodesWithKey ?? tally.granted }

    /// Whether a quorum has set the key and, with fencing, accepted the token.
    func isWon(_ quorum: GrantQuorum) -> Bool { quorum.isMet(by: tally.granted, failed: tally.failed) }

    /// Whether the missing votes cannot make a quorum any more.
    func isLost(_ quorum: GrantQuorum) -> Bool {
        let isTokenFinal = fencing?.mayRaise == false
        return quorum.isOutOfReach(
            refused: isTokenFinal ? tally.refused.union(tally.tooLow) : tally.refused, failed: tally.failed)
    }

    /// Whether late nodes can still make a quorum, and are worth waiting for. They are not once a majority has answered and shows
    /// contention: contenders that waited for a slow minority would block each other with the keys that they have.
    func awaitsLateNodes(_ quorum: GrantQuorum) -> Bool {
        let isContended = !tally.refused.isEmpty && quorum.majority.isMet(by: nodesWithKey.union(tally.refused))
        return !tally.late.isEmpty && !isContended && !quorum.isOutOfReach(failed: tally.failed.subtracting(tally.late))
    }

    mutating func record(_ vote: Vote, from node: Int, policy: Policy) {
        fencing?.record(vote, from: node, correcting: &tally, policy: policy)
        tally.record(vote, of: node)
    }

    mutating func raiseToken(quorum: Quorum) -> TokenRaise? { fencing?.raise(in: &tally, quorum: quorum) }

    mutating func offerRaisedToken(to node: Int) -> TokenRaise? { fencing?.offerLate(to: node, in: &tally) }
}
