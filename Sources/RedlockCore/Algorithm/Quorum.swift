extension Rules {
    /// How many nodes must grant: more than half, also for even numbers, so that any two quorums share a node.
    package static func quorum(of nodes: Int) -> Int { nodes / 2 + 1 }
}

/// Which nodes make a quorum.
///
/// A quorum is enough nodes of a list. While the list of nodes changes, it is enough of the old list and enough of the
/// new one, so that any two quorums share a node whichever list each client knows.
package struct Quorum: Hashable, Sendable {
    private struct Share: Hashable, Sendable {
        var needed: Int
        var nodes: NodeSet

        func count(_ others: NodeSet) -> Int { nodes.intersection(others).count }
    }

    private var share: Share
    /// The share of the second list. Without a second list, no node is needed, and every check of it is true.
    private var other = Share(needed: 0, nodes: NodeSet())

    /// - Parameter lists: While the list of nodes changes: the nodes of the old list, and those of the new one. Empty for one list,
    ///   which has all nodes.
    package init(nodes: Int, lists: [NodeSet] = []) {
        precondition(lists.count <= 2, "expected at most two node lists, got \(lists.count)")
        let shares = (lists.isEmpty ? [NodeSet(first: nodes)] : lists).map {
            Share(needed: Rules.quorum(of: $0.count), nodes: $0)
        }
        share = shares[0]
        if shares.count == 2 { other = shares[1] }
    }

    /// The least number of nodes that make a quorum. A node that is in both lists counts for both.
    package var least: Int {
        let shared = min(share.nodes.intersection(other.nodes).count, share.needed, other.needed)
        return share.needed + other.needed - shared
    }

    /// Whether these nodes make a quorum.
    package func isMet(by nodes: NodeSet) -> Bool {
        share.count(nodes) >= share.needed && other.count(nodes) >= other.needed
    }

    /// Whether these nodes make a quorum for a client that knows only one of the lists.
    package func isMetInOneList(by nodes: NodeSet) -> Bool {
        share.count(nodes) >= share.needed || other.needed > 0 && other.count(nodes) >= other.needed
    }

    /// Whether all nodes but these cannot make a quorum.
    package func isOutOfReach(without nodes: NodeSet) -> Bool {
        !isMet(by: share.nodes.union(other.nodes).subtracting(nodes))
    }

    /// How many of these nodes may fail, whichever they are, and the others still make a quorum.
    package func spare(among nodes: NodeSet) -> Int {
        let spare = share.count(nodes) - share.needed
        return max(other.needed > 0 ? min(spare, other.count(nodes) - other.needed) : spare, 0)
    }

}

/// Whose grants win an attempt.
///
/// A node that is recovering from a loss of data may have forgotten a holder that could not reclaim its key, and any other node may have
/// that holder's last key. The rule: *if a majority depends on a recovering node, every node that answers must grant. A job needs the
/// grants of all nodes.* A node that is unreachable, failing or quarantined has no veto over a request, because a rolling restart with
/// one node down would otherwise stop the service.
///
/// For example, node 1 of 3 is down, and node 2 restarts at 0 s. Nodes 2 and 3 grant requests from 3 s on, and jobs from 36 s on.
struct GrantQuorum: Sendable {
    let majority: Quorum
    /// The nodes that have a vote.
    let voters: NodeSet
    var recovering = NodeSet()
    /// The nodes that keep their veto even if they fail: all for a job, and for a request those that ``VetoTimeout`` names.
    var required = NodeSet()
    /// The nodes whose last ``PrimaryCheck`` is so old that a successor may be granting already.
    var unconfirmed = NodeSet()

    /// - Parameter failed: The nodes that have given no vote that counts, and are not waited for.
    func isMet(by granted: NodeSet, failed: NodeSet) -> Bool {
        let mustGrant = voters.subtracting(failed).union(required)
        let isUnanimous = mustGrant.subtracting(granted).isEmpty
        return majority.isMet(by: isUnanimous ? granted : granted.subtracting(recovering))
    }

    /// Whether the grants of confirmed servers are enough.
    func isConfirmed(_ tally: Tally) -> Bool {
        let doubtful = tally.granted.intersection(unconfirmed)
        return doubtful.isEmpty || isMet(by: tally.granted.subtracting(doubtful), failed: tally.failed.union(doubtful))
    }

    /// Whether these nodes can win an attempt while all others are away.
    func isMet(byOnly nodes: NodeSet) -> Bool { isMet(by: nodes, failed: voters.subtracting(nodes)) }

    /// Whether the attempt fails even if all other nodes grant.
    func isOutOfReach(refused: NodeSet = NodeSet(), failed: NodeSet) -> Bool {
        !isMet(by: voters.subtracting(refused).subtracting(failed), failed: failed)
    }
}
