/// A request that takes over the lease of a ticket.
///
/// A queue may deliver a ticket twice. The rule: *an adopter replaces the ticket's owner ID in the key by its own, and
/// has the lease if a quorum has done so.* From then on it is an ordinary holder, so no other adopter can renew or
/// release its keys. If its attempt fails, or it detaches the lease, it hands the keys back to the ticket.
///
/// A node that has lost data may have the ticket's ID again. So an adoption is subject to the quarantine, like any
/// other attempt. It never creates a key.
///
/// For example, A adopts a ticket and is paused. The only node then restarts from an older snapshot. B adopts the ticket
/// after the quarantine, when A's lease has ended, and A's late release finds no key with A's ID.
package struct Adoption: Hashable, Sendable {
    /// The owner ID in the ticket.
    package let ownerID: OwnerID
    /// The fencing token of the lease; nil for none.
    package let fencingToken: Int64?

    package init(_ ownerID: OwnerID, fencingToken: Int64?) {
        self.ownerID = ownerID
        self.fencingToken = fencingToken
    }

    /// Returns the answer as ``Blockers`` needs it. All nodes on which the lease has ended name the same owner.
    func refusal(in answer: Answer) -> Answer {
        switch answer {
        case .refused(_, _, let owner, _) where owner.isOfSameLease(as: ownerID): .refused(owner: owner)
        case .refused, .missing: .refused(owner: .anonymous)
        default: answer
        }
    }
}

extension LockSession {
    /// Begins an attempt to adopt the ticket.
    mutating func adopt(_ adoption: Adoption, effects: inout Effects) -> Outcome? {
        machine.beginAttempt(as: adoption.ownerID.forAdopter(random: effects.newOwnerID()), at: effects.context)
        refusals.beginAttempt()
        return askAllNodes(command(.extend(milliseconds: request.ttl.millisecondsRoundedUp)), effects: &effects)
    }

    /// Moves the deadline of an adoption to the end of a quarantine, if the quarantined nodes could complete its quorum.
    /// The other nodes may be a quorum too, but an adoption cannot use one that lacks the key.
    ///
    /// - Returns: Whether the adoption waits.
    mutating func waitForQuarantinedKeys(_ effects: borrowing Effects) -> Bool {
        guard adoption != nil, request.waitsOutQuarantine else { return false }
        let tally = machine.attempt.tally
        let quarantined = tally.failed.filter { tally[$0].isQuarantined }
        guard let end = quarantined.compactMap({ tally[$0].quarantine?.until }).max(), !tally.refused.isEmpty,
            effects.policy.quorum.isMet(by: tally.granted.union(tally.pending).union(quarantined))
        else { return false }
        let limit = requestedAt + effects.policy.quarantine.full + effects.policy.quorumWait
        request.deadline = max(request.deadline, min(end + effects.policy.nodeTimeout, limit))
        return true
    }

    /// Returns the time of the next attempt to adopt the ticket. A quarantine can outlast the TTL, so the ticket is
    /// extended meanwhile.
    mutating func planAdoption(_ adoption: Adoption, after refusal: Refusal, effects: inout Effects) -> Instant {
        let extend = Verb.extend(milliseconds: request.ttl.millisecondsRoundedUp)
        let command = Command(.verb(extend), key: request.key, ownerID: adoption.ownerID)
        effects.send(command, to: effects.nodes.responsive(at: effects.context), purpose: .none)
        let next = nextAttempt(after: refusal, polls: true, effects: &effects)
        return min(next, effects.now + request.ttl / 3)
    }

    /// Gives the keys of the latest attempt back to the ticket, so that it can be adopted again.
    func handBack(on nodes: NodeSet, effects: inout Effects) {
        effects.send(command(.release(keeping: .ticket)), to: nodes, purpose: .none)
    }

    /// Deletes the ticket's key on the nodes that have missed the adoption. A former adopter must not, because the
    /// ticket may have been passed on.
    func releaseTicket(_ adoption: Adoption, effects: inout Effects) {
        guard machine.isValid(at: effects.now) else { return }
        var command = Command(.verb(.release()), key: request.key, ownerID: adoption.ownerID)
        command.isForeign = true
        command.scriptMode = .loaded
        effects.send(command, to: effects.nodes.all.subtracting(keys.latest.nodes), purpose: .none)
    }
}
