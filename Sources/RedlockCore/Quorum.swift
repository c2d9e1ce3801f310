/// A set of nodes, by index: at most ``Limits/nodes`` of them.
package struct NodeSet: Hashable, Sendable {
    private var bits: UInt16

    private init(bits: UInt16) {
        self.bits = bits
    }

    package init() {
        bits = 0
    }

    /// The nodes 0 ..< count.
    package init(first count: Int) {
        precondition((0...Limits.nodes).contains(count), "a node set holds at most \(Limits.nodes) nodes, not \(count)")
        bits = UInt16((1 << count) - 1)
    }

    package init(_ node: Int) {
        self.init()
        insert(node)
    }

    package var count: Int { bits.nonzeroBitCount }
    package var isEmpty: Bool { bits == 0 }

    package func contains(_ node: Int) -> Bool { bits & (1 << UInt16(node)) != 0 }
    package mutating func insert(_ node: Int) { bits |= 1 << UInt16(node) }
    package mutating func remove(_ node: Int) { bits &= ~(1 << UInt16(node)) }

    /// The nodes for which the condition is true.
    package func filter(_ isIncluded: (Int) -> Bool) -> NodeSet {
        reduce(into: NodeSet()) { if isIncluded($1) { $0.insert($1) } }
    }

    package func union(_ other: NodeSet) -> NodeSet { NodeSet(bits: bits | other.bits) }
    package func intersection(_ other: NodeSet) -> NodeSet { NodeSet(bits: bits & other.bits) }
    package func subtracting(_ other: NodeSet) -> NodeSet { NodeSet(bits: bits & ~other.bits) }
}

extension NodeSet: Sequence {
    package struct Iterator: IteratorProtocol {
        fileprivate var bits: UInt16

        package mutating func next() -> Int? {
            guard bits != 0 else { return nil }
            let node = bits.trailingZeroBitCount
            bits &= bits - 1
            return node
        }
    }

    package func makeIterator() -> Iterator { Iterator(bits: bits) }
    package var underestimatedCount: Int { count }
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

    /// A quorum of this many of these nodes.
    init(_ needed: Int, of nodes: NodeSet) {
        share = Share(needed: needed, nodes: nodes)
    }

    /// A quorum of both lists.
    init(joining old: Quorum, _ new: Quorum) {
        precondition(old.other.needed == 0 && new.other.needed == 0, "a quorum joins two lists at most")
        share = old.share
        other = new.share
    }

    /// A quorum of each of these lists, of which there are one or two.
    ///
    /// - Parameter needed: How many nodes make a quorum of a list with this many nodes.
    package init(ofEach lists: [NodeSet], _ needed: (Int) -> Int) {
        precondition((1...2).contains(lists.count), "a quorum is of one list or two, not of \(lists.count)")
        let quorums = lists.map { Quorum(needed($0.count), of: $0) }
        self = quorums.count == 2 ? Quorum(joining: quorums[0], quorums[1]) : quorums[0]
    }

    /// The quorum of this many nodes, by the rules as they ship.
    ///
    /// - Parameter lists: See ``Parameters/lists``.
    package init(nodes: Int, lists: [NodeSet]) {
        self.init(ofEach: lists.isEmpty ? [NodeSet(first: nodes)] : lists, Rules().quorum)
    }

    /// Whether any majority of a list shares a node with any majority of another list, by the numbers of their nodes.
    package static func majoritiesMeet(_ count: Int, _ other: Int, shared: Int) -> Bool {
        let all = count + other - shared
        return count / 2 + 1 + other / 2 + 1 > all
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

    /// Whether any one of these nodes may fail and the others still make a quorum. Also true if a list has no node to
    /// spare at all.
    func hasSpare(among nodes: NodeSet) -> Bool { hasSpare(in: share, nodes) && hasSpare(in: other, nodes) }

    private func hasSpare(in share: Share, _ nodes: NodeSet) -> Bool {
        share.count(nodes) > share.needed || share.nodes.count <= share.needed
    }

    /// How many of these nodes may fail, whichever they are, and the others still make a quorum.
    package func spare(among nodes: NodeSet) -> Int {
        let spare = share.count(nodes) - share.needed
        return max(other.needed > 0 ? min(spare, other.count(nodes) - other.needed) : spare, 0)
    }

}
