/// Finds out whether a lock is held while its nodes are quarantined.
///
/// A quarantine normally extends a request's deadline. If another client holds the lock, that extension is harmful: the
/// request could outlast the holder, acquire the lock, and repeat the holder's work.
///
/// The rule: *if an attempt fails because of a quarantine, read the key. While a quorum reports the same holder, the
/// deadline is not extended.*
///
/// The lookup only reads. A SET would find the holder too, but could create a key on a node that has lost data. That
/// key would block the holder's ``Reclaim``.
///
/// The quorum must include a quarantined node. On the other nodes, the key may be left from an attempt that has just
/// failed.
struct HolderLookup: Sendable {
    private var holders: [(value: StoredValue, node: Int)] = []

    /// Records a node's report, and returns all nodes that have reported the same holder.
    mutating func record(_ report: KeyReport, from node: Int, for mode: Mode) -> NodeSet {
        guard let value = report.holder(excluding: mode) else { return NodeSet() }
        holders.append((value, node))
        return holders.filter { $0.value == value }.reduce(into: NodeSet()) { $0.insert($1.node) }
    }
}

extension KeyReport {
    /// Returns the holder that blocks a request in `mode`, if any. All readers, or all permit holders, are treated as a
    /// single holder.
    fileprivate func holder(excluding mode: Mode) -> StoredValue? {
        guard case .sharedHolders(let want, _) = value else { return value?.holders.first }
        let hasRoom = want.canShare(with: Want(mode)) && holderCount < Want(mode).permits ?? .max
        return hasRoom ? nil : .sharedHolders(want, [])
    }
}
