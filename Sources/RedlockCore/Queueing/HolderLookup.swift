/// Finds out whether a lock is held while its nodes are quarantined.
///
/// A quarantine stops the clock of a request's wait. A request that was to give up behind a holder would then outwait that holder, and do
/// its work a second time. The rule: *if an attempt fails because of a quarantine, read the key. While a quorum has the same holder, the
/// wait runs on.* A SET would find that out too, but on a node without the key it would obstruct the holder's reclaim.
///
/// The quorum must include a quarantined node. On the others, the key may be that of an attempt which has just failed.
struct HolderLookup: Sendable {
    private var holders: [(value: StoredValue, node: Int)] = []

    /// Returns the nodes that have shown the same holder as this one.
    mutating func record(_ report: KeyReport, from node: Int, for mode: Mode) -> NodeSet {
        guard let value = report.holder(excluding: mode) else { return NodeSet() }
        holders.append((value, node))
        return holders.filter { $0.value == value }.reduce(into: NodeSet()) { $0.insert($1.node) }
    }
}

extension KeyReport {
    /// The holder that keeps a request out. Readers, and holders of permits, count as one.
    fileprivate func holder(excluding mode: Mode) -> StoredValue? {
        guard case .sharedHolders(let want, _) = value else { return value?.holders.first }
        let hasRoom = want.canShare(with: Want(mode)) && holderCount < Want(mode).permits ?? .max
        return hasRoom ? nil : .sharedHolders(want, [])
    }
}

extension LockSession {
    mutating func lookUpHolder(effects: inout Effects) {
        lookup = HolderLookup()
        for name in command(.release()).names {
            effects.send(Command(asking: .key, key: name), to: effects.nodes.all, purpose: .lookup(id))
        }
    }

    /// Returns the refusal that the answers so far justify; nil unless they show a holder.
    mutating func recordLookup(_ answer: Answer?, from node: Int, policy: Policy) -> Refusal? {
        guard machine.state == .idle, case .key(let report) = answer else { return nil }
        let witnesses = lookup.record(report, from: node, for: request.mode)
        guard policy.quorum.isMetInOneList(by: witnesses),
            witnesses.contains(where: { machine.attempt.tally[$0].isQuarantined })
        else { return nil }
        var refusal = refusal(.heldByAnother, policy: policy)
        for node in witnesses { refusal.votes[node] = .heldByAnother }
        return refusal
    }

    /// Lets the wait run on, because the request waits for a holder, and not for the nodes.
    mutating func endOutage(at context: borrowing Context) {
        outageAllowance.update(&request, until: context.now, at: context)
    }
}
