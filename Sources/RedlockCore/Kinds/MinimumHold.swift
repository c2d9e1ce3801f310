/// A release that leaves the lock on the nodes for the rest of a minimum hold.
///
/// A plain release may fail, because the key expires anyway. This one must not, or the work is done again. The rule: *repeat it until a
/// quorum has the kept key, for one TTL at most.* Every later quorum then contains a node that refuses.
struct KeepingRelease: Sendable {
    /// When the kept key expires.
    fileprivate let expiry: Instant
    /// When the client gives up.
    fileprivate let deadline: Instant
    fileprivate(set) var nextTry: Instant

    /// Nil if the release deletes the keys.
    init?(_ lock: borrowing LockMachine, at context: borrowing Context) {
        // A minimum hold without work would keep out the client that can do the work.
        let minimumHold = lock.hold.hasWorked ? lock.request.minimumHold : nil
        guard let minimumHold, lock.hold.start + minimumHold > context.now else { return nil }
        expiry = lock.hold.start + minimumHold
        deadline = min(context.now + lock.hold.ttl, expiry)
        nextTry = context.now
        planTry(ttl: lock.hold.ttl, at: context)
    }

    fileprivate func keptKey(at now: Instant) -> KeptKey { .lock(milliseconds: (expiry - now).millisecondsRoundedUp) }

    fileprivate mutating func planTry(ttl: Nanoseconds, at context: borrowing Context) {
        nextTry = min(context.now + min(context.parameters.retryDelay, ttl / 10), deadline)
    }
}

extension LockMachine {
    /// Sends the first try. Returns the nodes that will answer.
    func beginKeeping(on targets: NodeSet, _ nodes: inout Nodes, _ batch: inout Batch) -> NodeSet {
        leaveQueuesAsHolder(&nodes, &batch)
        return keep(on: targets, &nodes, &batch)
    }

    /// Tries again on the nodes that have failed and can answer now, or gives up.
    mutating func repeatKeeping(_ nodes: inout Nodes, _ batch: inout Batch) {
        guard let keeping = release.keeping else { return }
        guard batch.now < keeping.deadline else {
            // A minimum hold that is over needs no node any more.
            if batch.now < keeping.expiry { batch.answer(.minimumHoldNotKept(id)) }
            return endRelease(&batch)
        }
        release.keeping?.planTry(ttl: request.ttl, at: batch.context)
        let targets = release.failed.filter(nodes.isResponsive)
        for node in keep(on: targets, &nodes, &batch) { release.record(.pending, of: node) }
    }

    private func keep(on targets: NodeSet, _ nodes: inout Nodes, _ batch: inout Batch) -> NodeSet {
        let verb = Verb.release(keeping: release.keeping?.keptKey(at: batch.now) ?? .nothing)
        return nodes.broadcast(command(verb), to: targets, purpose: .release(id), &batch).asked
    }
}
