// Acquiring a lock.
//
// The rule: *ask all nodes at once, and hold the lock if a quorum has set the key while validity is left. Otherwise
// release the key everywhere.* A node that fails counts against the attempt, like a node that refuses.
// LateReplies.swift has the rule for slow nodes.

/// One try to set the key on all nodes.
struct Attempt: Sendable {
    /// The attempt number, starting at 1; zero before the first attempt.
    var number: UInt32 = 0
    /// Each attempt has a new owner ID. Otherwise a delayed release of one attempt could delete the key of the next.
    var ownerID = OwnerID.anonymous
    /// The instant from which the lease's validity is measured: normally ``askedAt``. If the client's monotonic clock
    /// seems to have paused during the attempt (``ClockGain``), the instant is moved back by the length of the pause.
    var start = Instant.distantPast
    var askedAt = Instant.distantPast
    /// The nodes that may have the key, because they were sent a command that sets it.
    var asked = NodeSet()
    var tally = Tally(nodes: 0)
    /// The state of the fencing token; nil for a lock without fencing.
    var fencing: Fencing?
    /// Whether the attempt can now succeed only with late votes, which arrive after the node timeout.
    var isOverdue = false

    /// The nodes that are known to have our key. A node stays in this set while we wait for it to accept a higher
    /// fencing token.
    var nodesWithKey: NodeSet { fencing?.nodesWithKey ?? tally.granted }

    /// Whether a quorum has set the key and, with fencing, accepted the token.
    func isWon(_ quorum: Quorum) -> Bool { quorum.isMet(by: tally.granted) }

    /// Whether a quorum is impossible, even if all pending votes are grants.
    func isLost(_ quorum: Quorum) -> Bool {
        let isTokenFinal = fencing?.mayRaise == false
        return quorum.isOutOfReach(without: isTokenFinal ? tally.declined.union(tally.tooLow) : tally.declined)
    }

    /// Whether to wait beyond the node timeout, because late votes can still complete a quorum.
    ///
    /// An attempt does not wait if the lock is contended: a majority has answered, and at least one node has refused.
    /// It would keep its keys while waiting, and so block the competing attempts.
    func awaitsLateNodes(_ quorum: Quorum) -> Bool {
        let isContended = !tally.refused.isEmpty && quorum.isMet(by: nodesWithKey.union(tally.refused))
        return !tally.late.isEmpty && !isContended
            && !quorum.isOutOfReach(without: tally.failed.subtracting(tally.late))
    }

    mutating func record(_ vote: Vote, from node: Int, policy: Policy) {
        fencing?.record(vote, from: node, correcting: &tally, policy: policy)
        tally.record(vote, of: node)
    }

    mutating func raiseToken(quorum: Quorum) -> TokenRaise? { fencing?.raise(in: &tally, quorum: quorum) }

    mutating func offerRaisedToken(to node: Int) -> TokenRaise? { fencing?.offerLate(to: node, in: &tally) }
}
