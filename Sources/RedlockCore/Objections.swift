/// Answers to an attempt that say that waiting is useless: the work is done, or the resource has another number of permits.
///
/// One broken node must not cancel a job on all machines. So they end a request only if the other nodes cannot grant it.
struct Objections: Sendable {
    private(set) var nodes = NodeSet()
    private var reasons: [Refusal.Reason] = []
    /// The longest time for which one of the nodes still remembers that the work is done. A copy that lasts too long only
    /// takes memory.
    private(set) var doneFor = Nanoseconds.zero

    mutating func add(_ reason: Refusal.Reason, of node: Int, doneFor time: Nanoseconds?) {
        nodes.insert(node)
        reasons.append(reason)
        doneFor = max(doneFor, min(time ?? .zero, Limits.copiedRemains))
    }

    /// Whether more nodes than may fail say the same.
    func areConfirmed(_ quorum: Quorum) -> Bool {
        quorum.isOutOfReach(without: nodes) && reasons.allSatisfy { $0 == reasons[0] }
    }

    /// The reason to end the request with, when all votes are in; nil to go on. Nodes that are down count as witnesses if a quorum
    /// answered: a marker that is on a quorum may be on only one of the nodes that are left.
    func verdict(_ tally: Tally, _ quorum: Quorum) -> Refusal.Reason? {
        let down = tally.failed.filter { if case .failed(.unreachable) = tally[$0] { true } else { false } }
        let witnesses = quorum.isOutOfReach(without: tally.failed) ? nodes : nodes.union(down)
        return quorum.isOutOfReach(without: witnesses) ? reasons.mostCommon { $0 } : nil
    }
}

extension Attempt {
    /// Notes what a node says about other holders, beyond its vote. Answers that do not fit the mode are ignored.
    mutating func note(_ reply: Reply, of node: Int, _ mode: Mode) {
        switch mode {
        case .once:
            if let left = reply.doneFor { remarks.objections.add(.alreadyDone, of: node, doneFor: left) }
        case .permit(_, let count):
            if let other = reply.otherPermits { remarks.objections.add(.otherPermits(other), of: node, doneFor: nil) }
            if let free = reply.freePermits, free.utf8.count == count { noteFreePermits(free) }
        case .exclusive, .shared, .several: break
        }
    }
}

extension Engine {
    /// Notes what a node says about other holders of a lock that is not a plain one.
    mutating func note(_ reply: Reply, of node: Int, _ lock: LockID, attempt number: UInt32) {
        guard let slot = locks.slot(of: lock) else { return }
        locks[slot].note(reply, of: node, attempt: number)
        if locks[slot].request.mode == .several, let name = reply.takenName {
            noteTaken(name: name, slot, attempt: number)
        }
    }

    /// Gives the marker to the nodes that an attempt asked, in place of its release: some may have lost it, or be new.
    /// Returns false if too few nodes have confirmed it.
    mutating func spreadMarker(_ slot: Int, _ batch: inout Batch) -> Bool {
        guard let attempt = locks[slot].attempt, case let objections = attempt.remarks.objections,
            objections.areConfirmed(policy.quorum)
        else { return false }
        let command = Command(
            .leave(.marker, milliseconds: objections.doneFor.millisecondsRoundedUp), key: locks[slot].request.key,
            token: attempt.token, notice: .nothing)
        _ = broadcast(command, to: attempt.asked, purpose: .none, &batch)
        return true
    }
}
