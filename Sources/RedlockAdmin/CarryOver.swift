package import RedlockCore

/// Whether a key must be copied to nodes that are new or have been replaced. Only long-lived keys need copying: locks
/// with a long TTL, and keys that are kept until a minimum hold time ends.
package enum CarryOver: Hashable, Sendable {
    /// There is nothing to copy. No exclusive lock with a finite TTL outlasts the new nodes' quarantine.
    case nothing
    /// A quorum of the new node list already has the key, for the lock's full remaining time.
    case complete(Command)
    /// The key must be copied. It blocks other clients now, but no quorum of the new node list has it yet.
    case needed(Command)
    /// The key may need copying, as in ``needed(_:)``. But only a minority of the nodes shows it, so it may be a
    /// leftover. It is a minimum hold, or other nodes are unreachable.
    case unconfirmed(Command)
    /// Too few nodes answered to decide whether the key must be copied.
    case unknown

    /// Decides from the nodes' reports whether the key must be copied.
    ///
    /// - Parameter keys: Each node's report on the key; nil for a node that did not answer.
    package init(_ key: [UInt8], _ keys: [KeyReport?], lists: [NodeSet], quarantine: Nanoseconds) {
        let quorum = Quorum(nodes: keys.count, lists: lists)
        let silent = NodeSet(first: keys.count).filter { keys[$0] == nil }
        let lasting = keys.map { key in key.map { $0.outlives(quarantine) ? $0 : KeyReport() } }
        let report = LockReport(lasting, lists: lists)
        guard !quorum.isOutOfReach(without: silent) else {
            self = .unknown
            return
        }
        func nodes(lasting time: Nanoseconds) -> NodeSet {
            report.nodes.filter { (keys[$0]?.remaining ?? .zero) >= time }
        }
        // Find out for how long the key will block other clients. They need a quorum of reachable nodes that do not
        // have the key.
        let times = report.nodes.compactMap { keys[$0].map { min($0.remaining, Limits.copiedKeyTime) } }
        // A minimum hold counts even on one node.
        let isHold = report.value?.owner?.ownerID.hasHoldMark == true
        let longest = times.filter { isHold || quorum.isOutOfReach(without: nodes(lasting: $0).union(silent)) }.max()
        guard let ownerID = report.value?.owner?.ownerID, let time = longest else {
            self = .nothing
            return
        }
        let command =
            Command(.verb(.repair(milliseconds: time.millisecondsRoundedUp)), key: key, ownerID: ownerID)
        // The nodes set the key at different moments, so their copies expire at different times. Tolerate a difference
        // of up to `quarantine`.
        let having = nodes(lasting: time - quarantine)
        let isConfirmed = quorum.isOutOfReach(without: having)
        let isComplete = Quorum(nodes: keys.count, lists: lists.suffix(1)).isMet(by: having)
        self = isComplete ? .complete(command) : isConfirmed ? .needed(command) : .unconfirmed(command)
    }

    /// The command that copies the key; nil for `nothing` and `unknown`. A `complete` key is still copied to the
    /// remaining nodes, in case a node that has the key fails later.
    package var command: Command? {
        switch self {
        case .complete(let command), .needed(let command), .unconfirmed(let command): command
        case .nothing, .unknown: nil
        }
    }
}

extension KeyReport {
    /// Whether the key is an exclusive lock with a finite TTL that outlasts a change of the node list. `quarantine` is
    /// the time until a new node's grants count.
    fileprivate func outlives(_ quarantine: Nanoseconds) -> Bool {
        switch value {
        case .lock: remaining > quarantine && remaining < .forever
        case .sharedHolders, .reserved, .other, nil: false
        }
    }
}
