/// One read of a lock's key on all nodes, which decides the ``Leadership``.
///
/// | The answers so far | Result |
/// | --- | --- |
/// | one lease is on a quorum | that leader |
/// | no lease is on a quorum, even with all nodes that are silent or in quarantine | no leader |
/// | otherwise | none yet |
///
/// A node in quarantine may have lost the key of a leader that still works. So its key counts, and the lack of a key
/// does not. The key of a request that will announce counts only once a node has the announcement.
struct LeaderRead: Sendable {
    private struct Lease: Sendable {
        var leader: Leadership.Leader
        var nodes = NodeSet()

        var hasBegun: Bool { leader.announcement != nil || !leader.ownerID.hasAnnouncerMark }
    }

    let number: UInt32
    /// The nodes that have neither answered nor failed.
    private(set) var pending: NodeSet
    private var late = NodeSet()
    /// The nodes that have answered, and are not in quarantine.
    private var trusted = NodeSet()
    private var leases: [Lease] = []
    /// The earliest time at which one of the keys that were read is gone, unless it is renewed.
    private(set) var firstExpiry = Instant.distantFuture
    private(set) var lastExpiry = Instant.distantPast

    init(number: UInt32, of nodes: NodeSet) {
        self.number = number
        pending = nodes
    }

    /// Whether all nodes have answered, failed or timed out.
    var awaitsOnlyLateNodes: Bool { pending.subtracting(late).isEmpty }

    mutating func recordFailure(of node: Int, isLate: Bool) {
        if isLate { late.insert(node) } else { pending.remove(node) }
    }

    mutating func record(_ report: KeyReport, from node: Int, isTrusted: Bool, at now: Instant) {
        pending.remove(node)
        trusted[node] = isTrusted
        let holder: (ownerID: OwnerID, label: String)
        switch report.value {
        case .lock(let ownerID, let label): holder = (ownerID, label)
        case .other(let bytes) where StoredValue(bytes) == .other(bytes): holder = (.foreign, "")
        // Readers and permit holders do not lead. This read does not list them, so their key is reported as `other`.
        case .other, .sharedHolders, .reserved, nil: return
        }
        let index = leases.firstIndex { $0.leader.ownerID == holder.ownerID } ?? leases.count
        if index == leases.count {
            leases.append(Lease(leader: Leadership.Leader(ownerID: holder.ownerID, label: holder.label)))
        }
        leases[index].nodes.insert(node)
        leases[index].leader.announcement = leases[index].leader.announcement ?? report.announcement
        let expiry = now + report.remaining + .milliseconds(1)
        firstExpiry = min(firstExpiry, expiry)
        lastExpiry = max(lastExpiry, expiry)
    }

    /// Returns the leader or `noLeader`; nil if the answers so far allow both.
    func result(_ policy: Policy) -> Leadership? {
        // While the node list changes, the leader may know only one of the lists.
        let isQuorum = policy.quorum.isMetInOneList
        let begun = leases.filter(\.hasBegun)
        if let lease = begun.first(where: { isQuorum($0.nodes) }) { return .leader(lease.leader) }
        let doubtful = NodeSet(first: policy.nodeCount).subtracting(trusted)
        return isQuorum(doubtful) || begun.contains { isQuorum($0.nodes.union(doubtful)) } ? nil : .noLeader
    }
}
