/// What a new list of nodes needs of one key: a marker or a minimum hold, which outlives the change of the list.
package enum CarryOver: Hashable, Sendable {
    /// The key has nothing that outlives the longest ttl.
    case nothing
    /// A quorum of each list has it.
    case complete(Command)
    /// It keeps clients out, and a list has it on fewer nodes than a quorum.
    case needed(Command)
    /// Too few nodes answered.
    case unknown

    /// - Parameter keys: What each node says; nil for a node that did not answer.
    package init(_ key: [UInt8], _ keys: [KeyReport?], lists: [NodeSet], longestTTL: Nanoseconds) {
        let quorum = Quorum(nodes: keys.count, lists: lists)
        let silent = NodeSet(first: keys.count).filter { keys[$0] == nil }
        let lasting = keys.map { key in key.map { $0.outlives(longestTTL) ? $0 : KeyReport() } }
        let report = LockReport(lasting, lists: lists)
        guard !quorum.isOutOfReach(without: silent) else {
            self = .unknown
            return
        }
        // Clients are kept out by fewer nodes than a quorum, if the others are too few or away.
        guard let token = report.value?.owner?.token, quorum.isOutOfReach(without: report.nodes.union(silent)) else {
            self = .nothing
            return
        }
        let times = report.nodes.compactMap { keys[$0]?.remaining.millisecondsRoundedUp }.sorted()
        let median = times[(times.count - 1) / 2]
        let command =
            report.value?.isMarker == true
            ? Command.marker(token, key: key, milliseconds: median)
            : Command(.repair(milliseconds: median), key: key, token: token)
        self = quorum.isMet(by: report.nodes) ? .complete(command) : .needed(command)
    }

    /// The command that copies it. It is worth sending also if a quorum has it, because a node of that quorum may fail.
    package var command: Command? {
        switch self {
        case .complete(let command), .needed(let command): command
        case .nothing, .unknown: nil
        }
    }
}

extension KeyReport {
    /// Whether it is a marker, or a lock that lasts longer than a lease can.
    fileprivate func outlives(_ longestTTL: Nanoseconds) -> Bool {
        switch value {
        case .done: remaining > .zero
        case .lock: remaining > longestTTL && remaining < .forever
        case .rows, .other, nil: false
        }
    }
}
