extension Rules {
    /// The number of nodes that must grant a lock: strictly more than half, so that any two quorums share a node.
    package static func quorum(of nodes: Int) -> Int { nodes / 2 + 1 }
}

/// Decides whether a set of nodes is a quorum.
///
/// A quorum is a majority of the node list. While the node list is being changed, a quorum needs a majority of the old
/// list and a majority of the new list. So any two quorums share a node, whichever list each client uses.
package struct Quorum: Hashable, Sendable {
    private struct Share: Hashable, Sendable {
        var needed: Int
        var nodes: NodeSet

        func count(_ others: NodeSet) -> Int { nodes.intersection(others).count }
    }

    private var share: Share
    /// The second node list and the size of its majority. There is a second list only while the node list is being
    /// changed; otherwise this value is empty.
    private var other = Share(needed: 0, nodes: NodeSet())

    /// Creates the quorum rule for the given number of nodes.
    ///
    /// - Parameter lists: The old and the new node list, while the node list is being changed. Empty in the normal case
    ///   of a single list with all nodes.
    package init(nodes: Int, lists: [NodeSet] = []) {
        precondition(lists.count <= 2, "expected at most two node lists, got \(lists.count)")
        let shares = (lists.isEmpty ? [NodeSet(first: nodes)] : lists).map {
            Share(needed: Rules.quorum(of: $0.count), nodes: $0)
        }
        share = shares[0]
        if shares.count == 2 { other = shares[1] }
    }

    /// The size of the smallest quorum. While the node list is being changed, a quorum needs a majority of both the old
    /// list and the new list.
    package var least: Int {
        let shared = min(share.nodes.intersection(other.nodes).count, share.needed, other.needed)
        return share.needed + other.needed - shared
    }

    /// Whether these nodes make a quorum.
    package func isMet(by nodes: NodeSet) -> Bool {
        share.count(nodes) >= share.needed && other.count(nodes) >= other.needed
    }

    /// Whether these nodes are a majority of at least one node list, the old or the new. Such a majority is a quorum
    /// for a client that uses only that list.
    package func isMetInOneList(by nodes: NodeSet) -> Bool {
        share.count(nodes) >= share.needed || other.needed > 0 && other.count(nodes) >= other.needed
    }

    /// Whether a quorum is impossible without these nodes.
    package func isOutOfReach(without nodes: NodeSet) -> Bool {
        !isMet(by: share.nodes.union(other.nodes).subtracting(nodes))
    }

    /// Returns how many of these nodes can fail, in the worst case, while the rest still make a quorum. For example, a
    /// set with 4 of 5 nodes has one to spare.
    package func spare(among nodes: NodeSet) -> Int {
        let spare = share.count(nodes) - share.needed
        return max(other.needed > 0 ? min(spare, other.count(nodes) - other.needed) : spare, 0)
    }
}
