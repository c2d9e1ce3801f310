/// A release that keeps a key on the nodes: the lock itself for the rest of a minimum hold, or a completion record (RunOnce.swift).
///
/// A plain release may fail, because the key expires anyway. This one must not, or the work is done again. The rule: *repeat it until a
/// quorum has the kept key, for one TTL at most.* Every later quorum then contains a node that refuses.
struct KeepingRelease: Sendable {
    let isCompletionRecord: Bool
    /// When the kept key expires.
    fileprivate let expiry: Instant
    /// When the client gives up.
    fileprivate let deadline: Instant
    /// Until when the lock is renewed on nodes that refuse the completion record. A node without free memory does so, and still renews.
    fileprivate let keepsLockUntil: Instant
    fileprivate(set) var nextTry: Instant

    /// Nil if the release deletes the keys.
    ///
    /// - Parameter remembered: For how long the nodes remember that the work is done; nil if it is not done.
    init?(_ lock: borrowing LockMachine, remembered: Nanoseconds?, at context: borrowing Context) {
        // A minimum hold without work would keep out the client that can do the work.
        let minimumHold = lock.hold.hasWorked ? lock.request.minimumHold : nil
        let (now, start, ttl) = (context.now, lock.hold.start, lock.hold.ttl)
        guard let expiry = remembered.map({ now + $0 }) ?? minimumHold.map({ start + $0 }), expiry > now else {
            return nil
        }
        (isCompletionRecord, self.expiry, deadline) = (remembered != nil, expiry, min(now + ttl, expiry))
        keepsLockUntil = lock.isValid(at: now) && isCompletionRecord ? min(deadline, lock.hold.end) : now
        nextTry = now
        planTry(ttl: ttl, at: context)
    }

    fileprivate func keptKey(at now: Instant) -> KeptKey {
        precondition(now < expiry, "a kept key has time left, because a time of zero deletes a completion record")
        let milliseconds = (expiry - now).millisecondsRoundedUp
        return isCompletionRecord ? .completionRecord(milliseconds: milliseconds) : .lock(milliseconds: milliseconds)
    }

    fileprivate mutating func planTry(ttl: Nanoseconds, at context: borrowing Context) {
        nextTry = min(context.now + min(context.parameters.retryDelay, ttl / 10), deadline)
    }
}

extension LockMachine {
    /// Sends the first try. Returns the nodes that will answer.
    func beginKeeping(on targets: NodeSet, _ nodes: inout Nodes, _ batch: inout Batch) -> NodeSet {
        leaveQueuesAsHolder(&nodes, &batch)
        // The more nodes have a completion record, the better.
        return keep(
            on: release.keeping?.isCompletionRecord == true ? targets.union(nodes.distinct) : targets, &nodes, &batch)
    }

    /// Tries again on the nodes that can answer now, or gives up. Nodes that refused are asked again too, because the key of a
    /// contender's attempt is there only for a moment.
    mutating func repeatKeeping(_ nodes: inout Nodes, _ batch: inout Batch) {
        guard let keeping = release.keeping else { return }
        guard batch.now < keeping.deadline else {
            // A minimum hold that is over needs no node any more.
            if keeping.isCompletionRecord || batch.now < keeping.expiry {
                batch.answer(.remembered(id, by: release.deleted, isQuorum: false))
            }
            return endRelease(&batch)
        }
        release.keeping?.planTry(ttl: request.ttl, at: batch.context)
        let targets = release.failed.union(release.confirmed).subtracting(release.deleted).filter(nodes.isResponsive)
        if case let left = keeping.keepsLockUntil - batch.now, left > .zero {
            nodes.broadcast(
                command(.extend(milliseconds: left.millisecondsRoundedUp)), to: targets, purpose: .none, &batch)
        }
        for node in keep(on: targets, &nodes, &batch) { release.record(.pending, of: node) }
    }

    private func keep(on targets: NodeSet, _ nodes: inout Nodes, _ batch: inout Batch) -> NodeSet {
        let verb = Verb.release(keeping: release.keeping?.keptKey(at: batch.now) ?? .nothing)
        return nodes.broadcast(command(verb), to: targets, purpose: .release(id), &batch).asked
    }
}
