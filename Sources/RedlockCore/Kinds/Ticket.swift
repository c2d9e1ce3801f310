// A lease that moves to another process. It is the plain lock, with two differences.
//
// The first process forgets the lease without a release. The second makes one attempt with the same owner ID, whose command is `extend`.
// That never sets a key, so it cannot take what another client has.

extension LockMachine {
    mutating func adopt(_ adoption: Adoption, _ nodes: inout Nodes, _ batch: inout Batch) -> Outcome? {
        precondition(request.maximumAttempts == 1, "an adoption has one attempt")
        self.adoption = adoption
        beginAttempt(as: adoption.ownerID, at: batch.context)
        return askAllNodes(command(.extend(milliseconds: request.ttl.millisecondsRoundedUp)), &nodes, &batch)
    }

    mutating func detach(_ nodes: inout Nodes, _ batch: inout Batch) {
        guard isHeld else { return batch.answer(.detached(id, false)) }
        refuseExtensions(.released, &batch)
        leaveQueuesAsHolder(&nodes, &batch)
        become(.ended)
        batch.answer(.detached(id, true))
    }

    /// Lets a lease expire that nobody can release any more. Only a release can leave a minimum hold that lasts longer.
    mutating func drop(_ nodes: inout Nodes, _ batch: inout Batch) {
        if isHeld, hold.start + (request.minimumHold ?? .zero) <= hold.keys.until {
            detach(&nodes, &batch)
        } else if hasHold {
            beginRelease(&nodes, &batch)
        }
    }
}
