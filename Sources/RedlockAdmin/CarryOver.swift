package import RedlockCore

/// Whether the minimum hold or the long lock of one key must be copied to a new list of nodes.
package enum CarryOver: Hashable, Sendable {
    /// The key has nothing that outlives the recovery time.
    case nothing
    /// A quorum of the new list has it, for all of its time.
    case complete(Command)
    /// It keeps clients out, and the new list has it on fewer nodes than a quorum.
    case needed(Command)
    /// The same, but only because nodes are away: it may also be left over on a minority.
    case unconfirmed(Command)
    /// Too few nodes answered.
    case unknown

    /// - Parameter keys: What each node says; nil for a node that did not answer.
    package init(_ key: [UInt8], _ keys: [KeyReport?], lists: [NodeSet], recovery: Nanoseconds) {
        let quorum = Quorum(nodes: keys.count, lists: lists)
        let silent = NodeSet(first: keys.count).filter { keys[$0] == nil }
        let lasting = keys.map { key in key.map { $0.outlives(recovery) ? $0 : KeyReport() } }
        let report = LockReport(lasting, lists: lists)
        guard !quorum.isOutOfReach(without: silent) else {
            self = .unknown
            return
        }
        func nodes(lasting time: Nanoseconds) -> NodeSet {
            report.nodes.filter { (keys[$0]?.remaining ?? .zero) >= time }
        }
        // For how long clients are kept out. Fewer nodes than a quorum do that, if the others are too few or away.
        let times = report.nodes.compactMap { keys[$0].map { min($0.remaining, Limits.copiedKeyTime) } }
        let longest = times.filter { quorum.isOutOfReach(without: nodes(lasting: $0).union(silent)) }.max()
        guard let ownerID = report.value?.owner?.ownerID, let time = longest else {
            self = .nothing
            return
        }
        let command =
            Command(.verb(.repair(milliseconds: time.millisecondsRoundedUp)), key: key, ownerID: ownerID)
        // The keys were not all set in the same moment.
        let having = nodes(lasting: time - recovery)
        let isConfirmed = quorum.isOutOfReach(without: having)
        let isComplete = Quorum(nodes: keys.count, lists: lists.suffix(1)).isMet(by: having)
        self = isComplete ? .complete(command) : isConfirmed ? .needed(command) : .unconfirmed(command)
    }

    /// The command that copies it. It is worth sending even if a quorum has it, because a node of that quorum may fail.
    package var command: Command? {
        switch self {
        case .complete(let command), .needed(let command), .unconfirmed(let command): command
        case .nothing, .unknown: nil
        }
    }
}

extension KeyReport {
    /// Whether it is a lock that outlasts the step of the change in which clients have both lists.
    fileprivate func outlives(_ recovery: Nanoseconds) -> Bool {
        switch value {
        case .lock: remaining > recovery && remaining < .forever
        case .sharedHolders, .reserved, .other, nil: false
        }
    }
}
