/// The holders and waiters that the nodes named when they refused an attempt.
///
/// If competing clients each win some nodes, all are refused, although nobody holds the lock. These are *split votes*.
/// The rule: *a refusal is conclusive only if a quorum of nodes names the same holder, or a quorum has earlier
/// waiters.* After split votes, the request retries, even past its deadline. This way one of the competing clients gets
/// the free lock.
struct Blockers: Sendable {
    private var owners: [(ownerID: OwnerID, nodes: NodeSet)] = []
    /// The nodes whose wait queue has a waiter ahead of this request.
    private var queued = NodeSet()
    /// Whether some node refused only because an earlier waiter comes first.
    private var isKeptForWaiter = false
    private(set) var waitersAhead = 0
    /// The earliest time at which a blocking key or queue entry expires.
    private(set) var firstExpiry = Instant.distantFuture
    /// In a request for several resources, the index of the resource that each refusing node reported as taken. A node
    /// may have a stale key, so `heldName` picks the most common index.
    private var heldNames: [UInt8] = []
    var heldName: UInt8? { heldNames.mostCommon { $0 } }
    var freePermits = FreePermits()

    /// Whether readers or permit holders block this request on some node. Their owner ID appears as `.anonymous`.
    var hasSharedHolders: Bool { owners.contains { $0.ownerID == .anonymous } }

    /// The margin that is added to a reported expiry. A node counts in whole milliseconds, and a key still exists
    /// during its last millisecond.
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
        case (.name(let position, isReserved: true), .several):
            heldNames.append(position)
            isKeptForWaiter = true
            return
        case (.name(let position, _), .several): heldNames.append(position)
        case (.permitTaken(let free), .permit(_, let count)) where free.count == count: freePermits.add(free)
        default: break
        }
        if let index = owners.firstIndex(where: { $0.ownerID == owner }) {
            owners[index].nodes.insert(node)
        } else {
            owners.append((owner, NodeSet(node)))
        }
    }

    /// Whether a quorum of nodes names the same holder, or a quorum has earlier waiters.
    ///
    /// While nodes are being replaced, a quorum of either node list is enough. The holder may know only one list.
    ///
    /// - Parameter others: Nodes that are assumed to agree, such as those that have not replied yet.
    func haveQuorum(_ quorum: Quorum, with others: NodeSet = NodeSet()) -> Bool {
        (owners.map(\.nodes) + [queued]).contains { quorum.isMetInOneList(by: $0.union(others)) }
    }

    /// Returns the client that has its key on a quorum, if any.
    func holder(_ quorum: Quorum) -> (ownerID: OwnerID, nodes: NodeSet)? {
        owners.first { quorum.isMetInOneList(by: $0.nodes) }
    }

    /// Returns the nodes that have a key of someone other than the lock's holder. Such a key is usually left over from
    /// a failed attempt. The set is empty if no client has a quorum.
    func strayKeys(_ quorum: Quorum) -> NodeSet {
        guard let holder = holder(quorum) else { return NodeSet() }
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
        refusal.isReserved = isKeptForWaiter && holder(quorum) == nil
    }
}
