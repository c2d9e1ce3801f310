/// Answers to an attempt that say that waiting is useless: the work is done, or the resource has another number of permits.
///
/// One broken node must not cancel a job on all machines. So they end a request only if the other nodes cannot grant it.
struct PermanentRefusals: Sendable {
    private(set) var nodes = NodeSet()
    private var reasons: [Refusal.Reason] = []
    /// The longest time for which one of the nodes still remembers that the work is done. A copy that lasts too long only
    /// takes memory.
    private(set) var doneFor = Nanoseconds.zero

    mutating func add(_ reason: Refusal.Reason, of node: Int, doneFor time: Nanoseconds?) {
        nodes.insert(node)
        reasons.append(reason)
        doneFor = max(doneFor, min(time ?? .zero, Limits.copiedKeyTime))
    }

    /// Whether more nodes agree than are allowed to fail.
    func areConfirmed(_ quorum: Quorum) -> Bool {
        quorum.isOutOfReach(without: nodes) && reasons.allSatisfy { $0 == reasons[0] }
    }

    /// The reason to end the request with, when all votes are in; nil to go on. Nodes that are down count as witnesses if a quorum
    /// answered: a completion record that is on a quorum may be on only one of the nodes that are left.
    func verdict(_ tally: Tally, _ quorum: Quorum) -> Refusal.Reason? {
        let down = tally.failed.filter { if case .failed(.unreachable) = tally[$0] { true } else { false } }
        let witnesses = quorum.isOutOfReach(without: tally.failed) ? nodes : nodes.union(down)
        return quorum.isOutOfReach(without: witnesses) ? reasons.mostCommon { $0 } : nil
    }
}
