/// What a new list of nodes needs of one key: a marker or a minimum hold, which outlives the change of the list.
package enum CarryOver: Hashable, Sendable {
    /// The key has nothing that outlives the longest ttl.
    case nothing
    /// A quorum of each list has it.
    case complete(Command)
    /// Only a quorum of one list has it.
    case needed(Command)
    /// Too few nodes answered.
    case unknown

    /// - Parameter keys: What each node says; nil for a node that did not answer.
    package init(_ key: [UInt8], _ keys: [KeyReport?], lists: [NodeSet], longestTTL: Nanoseconds) {
        let report = LockReport(keys, lists: lists)
        let milliseconds = report.remaining.millisecondsRoundedUp
        let command: Command
        switch (report.state, report.key) {
        case (.held, .done(let token, _)) where milliseconds > 0:
            command = Command(.leave(.marker, milliseconds: milliseconds), key: key, token: token, notice: .nothing)
        case (.held, .lock(let token, _)) where report.remaining > longestTTL && report.remaining < .forever:
            command = Command(.repair(milliseconds: milliseconds), key: key, token: token)
        default:
            self = report.state == .unclear ? .unknown : .nothing
            return
        }
        self = Quorum(nodes: keys.count, lists: lists).isMet(by: report.nodes) ? .complete(command) : .needed(command)
    }

    /// The command that copies it. It is worth sending also if a quorum has it, because a node of that quorum may fail.
    package var command: Command? {
        switch self {
        case .complete(let command), .needed(let command): command
        case .nothing, .unknown: nil
        }
    }
}
