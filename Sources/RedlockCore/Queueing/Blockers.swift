/// What the nodes that refused an attempt say about the lock.
///
/// Contenders that each win some nodes are all refused, although nobody holds the lock. The rule: *a refusal is conclusive only if one
/// other client has a quorum, or earlier waiters have one.* Otherwise the votes are split, and the request asks
/// again, even after the end of its wait. So of all contenders for a free lock, one gets it.
struct Blockers: Sendable {
    private var owners: [(ownerID: OwnerID, nodes: NodeSet)] = []
    /// The nodes that have an earlier waiter.
    private var queued = NodeSet()
    /// Whether a node would grant, but for such a waiter.
    private var isKeptForWaiter = false
    private(set) var waitersAhead = 0
    /// When the first of the obstacles expires.
    private(set) var firstExpiry = Instant.distantFuture
    /// Of several names, the position of a held one, from each node. Most nodes decide, because one may have a stale key.
    private var heldNames: [UInt8] = []
    var heldName: UInt8? { heldNames.mostCommon { $0 } }
    var freePermits = FreePermits()

    /// Whether a node has readers, or holders of permits, that this request cannot join. Their key has no single owner.
    var hasSharedHolders: Bool { owners.contains { $0.ownerID == .anonymous } }

    /// A key lives for whole milliseconds, and is gone after the last of them.
    private static let expiryMargin = Nanoseconds.milliseconds(2)

    mutating func add(_ answer: Answer, of node: Int, mode: Mode, at now: Instant) {
        guard case .refused(let blocker, let remaining, let owner, let ahead) = answer else { return }
        if ahead > 0 { queued.insert(node) }
        waitersAhead = max(waitersAhead, ahead)
        if let remaining { firstExpiry = min(firstExpiry, now + remaining + Self.expiryMargin) }
        switch (blocker, mode) {
        case (.waiter, _):
            isKeptForWaiter = true
            return
        case (.name(let position), .several): heldNames.append(position)
        case (.permitTaken(let free), .permit(_, let count)) where free.count == count: freePermits.add(free)
        default: break
        }
        if let index = owners.firstIndex(where: { $0.ownerID == owner }) {
            owners[index].nodes.insert(node)
        } else {
            owners.append((owner, NodeSet(node)))
        }
    }

    /// Whether the refusals are conclusive, or would be with those of more nodes.
    ///
    /// While the list of nodes changes, a quorum of one list is enough, because the holder may know only that one.
    func haveQuorum(_ quorum: Quorum, with others: NodeSet = NodeSet()) -> Bool {
        (owners.map(\.nodes) + [queued]).contains { quorum.isMetInOneList(by: $0.union(others)) }
    }

    /// The nodes whose key is not the holder's, usually because it is left from a failed attempt. Empty unless some client has a quorum.
    func strayKeys(_ quorum: Quorum) -> NodeSet {
        guard let holder = owners.first(where: { quorum.isMetInOneList(by: $0.nodes) }) else { return NodeSet() }
        return owners.reduce(NodeSet()) { $0.union($1.nodes) }.subtracting(holder.nodes)
    }

    /// Whether the refusals show that the request cannot have the lock now.
    func areConclusive(_ tally: Tally, quorum: Quorum) -> Bool {
        haveQuorum(quorum) && !freePermits.mayHaveQuorum(quorum, unknown: tally.votes.count - tally.declined.count)
    }

    func describe(in refusal: inout Refusal, quorum: Quorum) {
        refusal.waitersAhead = waitersAhead
        refusal.isForeign = owners.contains { $0.ownerID == .foreign && quorum.isMetInOneList(by: $0.nodes) }
        refusal.takenName = heldName
        refusal.isReserved = isKeptForWaiter && !owners.contains { quorum.isMetInOneList(by: $0.nodes) }
    }
}
