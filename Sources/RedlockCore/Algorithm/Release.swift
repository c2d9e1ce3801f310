// How keys are deleted, after a failed attempt and at the end of a lease.
//
// The rule: *release on every node that was asked, and only where the key has our owner ID.* That includes nodes that refused or never
// answered, because a reply may be lost although the key was set. A release follows its SET on the same connection, so it cannot
// overtake it. A key that no release reaches expires with its TTL.

/// The results of the release of a lease.
struct Release: Sendable {
    /// Nodes that do not have our key any more.
    private(set) var confirmed = NodeSet()
    /// Of those, the nodes that had it. If the release keeps a key, they have that now.
    private(set) var deleted = NodeSet()
    /// Nodes that had no key of ours, so that another client may have had them.
    private(set) var notOurs = NodeSet()
    private(set) var failed = NodeSet()
    /// Whether the holder was told of a loss before.
    var wasLost = false
    /// Set by a shutdown: the release begins by itself when the validity is over.
    var beginsAtEnd = false
    /// What stays on the nodes instead of the lock; nil for nothing.
    var keeping: KeepingRelease?

    /// Records a vote. A later vote of a node replaces an earlier one.
    mutating func record(_ vote: Vote, of node: Int, wasNotOurs: Bool = false) {
        if wasNotOurs { notOurs.insert(node) } else { notOurs.remove(node) }
        confirmed.remove(node)
        failed.remove(node)
        if vote == .granted { deleted.insert(node) }
        if vote == .granted || vote.lacksKey { confirmed.insert(node) }
        if case .failed = vote { failed.insert(node) }
    }

    /// Whether more votes can change nothing that the holder has to know.
    func isOver(_ policy: Policy) -> Bool {
        let (quorum, isComplete) = (policy.quorum, confirmed.count + failed.count == policy.parameters.nodes)
        guard keeping == nil else {
            // A quorum has the kept key, or too many nodes have another key for that.
            return isKept(quorum) || isComplete && quorum.isOutOfReach(without: confirmed.subtracting(deleted))
        }
        // The holder must learn whether it had the lock until now, unless it knows of a loss already.
        return isComplete || wasGone(quorum) || quorum.isMet(by: wasLost ? confirmed : confirmed.subtracting(notOurs))
    }

    /// Whether another client can have had the lock. One list is enough, because that client may know only one.
    func wasGone(_ quorum: Quorum) -> Bool { quorum.isMetInOneList(by: notOurs) }

    /// Whether every later quorum has a node with the kept key.
    func isKept(_ quorum: Quorum) -> Bool { quorum.isMet(by: deleted) }
}

extension LockMachine {
    /// Releases every key that a failed attempt has set, or may still set. Nobody counts the answers.
    func releaseAttempt(after refusal: Refusal, _ nodes: inout Nodes, _ batch: inout Batch) {
        // The keys of a failed adoption may still belong to a lease.
        guard attempt.number > 0, adoption == nil else { return }
        var command = command(.release())
        command.entry = queueEntry(after: refusal)
        nodes.broadcast(command, to: attempt.asked, purpose: .none, &batch)
    }

    /// Releases the lease. A second call has no effect.
    mutating func beginRelease(_ nodes: inout Nodes, _ batch: inout Batch) {
        precondition(!isUndecided, "only a lease is released")
        guard state.leads(to: .releasing) else { return }
        release.wasLost = !isHeld
        release.keeping = KeepingRelease(self, at: batch.context)
        become(.releasing)
        refuseExtensions(.released, &batch)
        let targets = attempt.asked.union(hold.repairs.nodes)
        let awaited =
            release.keeping == nil ? deleteKeys(on: targets, &nodes, &batch) : beginKeeping(on: targets, &nodes, &batch)
        for node in nodes.all.subtracting(awaited) {
            countRelease(.failed(.unreachable("not asked")), of: node, &nodes, &batch)
        }
    }

    /// Returns the nodes that will answer.
    private func deleteKeys(on targets: NodeSet, _ nodes: inout Nodes, _ batch: inout Batch) -> NodeSet {
        var command = command(.release())
        // A node that refused the winning attempt still has the request in its wait queue.
        command.entry = queue.map { WaitQueue.Entry(order: $0.entry.order) }
        command.isForeign = adoption != nil
        return nodes.broadcast(command, to: targets, purpose: .release(id), &batch).asked
    }

    mutating func countRelease(_ vote: Vote, of node: Int, _ nodes: inout Nodes, _ batch: inout Batch) {
        guard state == .releasing else { return }
        // A node in quarantine has kept other clients out, even without the key.
        let wasNotOurs = vote.lacksKey && !nodes.keepsOut(request.workload, on: node, at: batch.context)
        release.record(vote, of: node, wasNotOurs: wasNotOurs)
        if let sign = keySign(vote, of: node, nodes, at: batch.context) {
            follow(sign, of: node, round: KeyAnswers.release, &nodes, &batch)
        }
        guard release.isOver(batch.policy) else { return }
        if release.keeping != nil, !release.isKept(batch.policy.quorum) { batch.answer(.minimumHoldNotKept(id)) }
        // After the end of validity, the keys may simply have expired.
        if release.wasGone(batch.policy.quorum), !release.wasLost, batch.now < hold.validUntil {
            let votes: [Vote] = nodes.all.map {
                release.notOurs.contains($0) ? .missing : release.deleted.contains($0) ? .granted : .pending
            }
            let (loss, held) = (Loss(reason: .taken, validUntil: batch.now, votes: votes), batch.now - hold.wonAt)
            batch.report(.lost(id, loss, held: held))
            batch.answer(.foundGone(id, loss))
        }
        endRelease(&batch)
    }

    mutating func endRelease(_ batch: inout Batch) {
        become(.ended)
        let held = batch.now - hold.wonAt
        batch.report(.released(id, held: held))
        batch.answer(.released(id))
    }
}
