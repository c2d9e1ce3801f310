// Deleting the keys, after a failed attempt and at the end of a lease.
//
// The rule: *send the release to every node that was asked. A node deletes the key only if it has our owner ID.* Even
// nodes that never answered get the release, because a reply may be lost although the key was set. Only a waiter skips
// the nodes that have refused it. A release follows its SET on the same connection, so it cannot overtake the SET. An
// unreleased key expires with its TTL.

/// The votes on the release of a lease. The votes also show whether the holder still had the lock at the time of the
/// release.
struct Release: Sendable {
    /// Whether the lease had already been reported as lost when the release began.
    let followsLoss: Bool
    /// The nodes that have confirmed that they no longer have our key.
    private(set) var confirmed = NodeSet()
    /// The ``confirmed`` nodes that still had our key when the release arrived.
    private(set) var hadKey = NodeSet()
    /// Nodes that lacked our key, and could have granted the lock to another client.
    private(set) var unprotected = NodeSet()
    private(set) var failed = NodeSet()
    /// The ``failed`` nodes that have only timed out, and may still answer.
    private var late = NodeSet()
    private let lateReplyDeadline: Instant

    init(followsLoss: Bool = false, lateReplyDeadline: Instant = .distantFuture) {
        self.followsLoss = followsLoss
        self.lateReplyDeadline = lateReplyDeadline
    }

    /// The time at which the holder stops waiting for replies from the ``late`` nodes.
    var deadline: Instant { late.isEmpty ? .distantFuture : lateReplyDeadline }

    /// Records a node's vote, replacing any earlier vote of that node.
    mutating func record(_ vote: Vote, from node: Int, wasUnprotected: Bool) {
        unprotected[node] = wasUnprotected
        confirmed[node] = vote == .granted || vote.lacksKey
        failed[node] = vote.isFailure
        late[node] = vote.isLate
        if vote == .granted { hadKey.insert(node) }
    }

    func hasAllVotes(_ policy: Policy) -> Bool { confirmed.count + failed.count == policy.nodeCount }

    /// Whether the votes show that the lock was lost before this release: a majority of the nodes could have granted it
    /// to another client.
    ///
    /// While the node list is being changed, a majority of either list is enough, because the other client may use only
    /// that list.
    func showsLoss(_ quorum: Quorum) -> Bool { quorum.isMetInOneList(by: unprotected) }

    func isDecided(_ policy: Policy) -> Bool {
        // A quorum must prove that we held the lock until the release, unless the lease was already reported as lost.
        // The `unprotected` nodes are no proof, because they could have granted the lock to another client.
        let conclusive = followsLoss ? confirmed : confirmed.subtracting(unprotected)
        if policy.quorum.isMet(by: conclusive) || showsLoss(policy.quorum) { return true }
        let dependsOnLateNodes = !policy.quorum.isMet(by: confirmed) && policy.quorum.isMet(by: confirmed.union(late))
        return hasAllVotes(policy) && !dependsOnLateNodes
    }
}
