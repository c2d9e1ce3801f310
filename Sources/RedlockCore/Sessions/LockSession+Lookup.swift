// Carries out a ``HolderLookup``.

extension LockSession {
    mutating func lookUpHolder(effects: inout Effects) {
        lookup = HolderLookup()
        for name in command(.release()).names {
            effects.send(Command(asking: .key, key: name), to: effects.nodes.all, purpose: .lookup(id))
        }
    }

    /// Records a node's reply to a holder lookup. Returns a refusal if a quorum has reported the same holder, and that
    /// quorum includes a quarantined node. Otherwise returns nil.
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

    /// Ends the extra time that the request gets during an outage. The request now waits for a holder, not for the
    /// nodes.
    mutating func endOutage(at context: borrowing Context) {
        outageAllowance.update(&request, until: context.now, at: context)
    }
}
