// How keys are deleted, after a failed attempt and at the end of a lease.
//
// The rule: *release on every node that was asked, and only where the key has our owner ID.* That includes nodes that refused or never
// answered, because a reply may be lost although the key was set. A release follows its SET on the same connection, so it cannot
// overtake it. A key that no release reaches expires with its TTL.

/// The votes on the release of a lease. They also tell the holder whether it had the lock until the end.
struct Release: Sendable {
    /// Whether the holder was told of a loss before.
    let followsLoss: Bool
    /// Nodes that do not have our key any more.
    private(set) var confirmed = NodeSet()
    /// Of those, the nodes that had it until this release.
    private(set) var hadKey = NodeSet()
    /// Nodes that lacked our key, and could have granted the lock to another client.
    private(set) var unprotected = NodeSet()
    private(set) var failed = NodeSet()
    /// Of those, the nodes whose answer may still come.
    private var late = NodeSet()
    private let lateReplyDeadline: Instant

    init(followsLoss: Bool = false, lateReplyDeadline: Instant = .distantFuture) {
        self.followsLoss = followsLoss
        self.lateReplyDeadline = lateReplyDeadline
    }

    /// When the holder stops waiting for late nodes.
    var deadline: Instant { late.isEmpty ? .distantFuture : lateReplyDeadline }

    /// A later vote of a node replaces an earlier one.
    mutating func record(_ vote: Vote, from node: Int, wasUnprotected: Bool) {
        unprotected[node] = wasUnprotected
        confirmed[node] = vote == .granted || vote.lacksKey
        failed[node] = vote.isFailure
        late[node] = vote.isLate
        if vote == .granted { hadKey.insert(node) }
    }

    func hasAllVotes(_ policy: Policy) -> Bool { confirmed.count + failed.count == policy.nodeCount }

    /// Whether another client can have had the lock. One list is enough, because that client may know only one.
    func showsLoss(_ quorum: Quorum) -> Bool { quorum.isMetInOneList(by: unprotected) }

    func isDecided(_ policy: Policy) -> Bool {
        // The holder must learn whether it had the lock until now, unless it knows of a loss already.
        let conclusive = followsLoss ? confirmed : confirmed.subtracting(unprotected)
        if policy.quorum.isMet(by: conclusive) || showsLoss(policy.quorum) { return true }
        let dependsOnLateNodes = !policy.quorum.isMet(by: confirmed) && policy.quorum.isMet(by: confirmed.union(late))
        return hasAllVotes(policy) && !dependsOnLateNodes
    }
}
