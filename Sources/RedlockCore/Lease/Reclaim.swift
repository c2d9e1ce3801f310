// How a holder keeps its lock on a node that has lost data.
//
// After a restart or a failover, the node is in quarantine and grants nothing new. The rule: *a holder renews as soon as it notices. If
// the key is missing, it sets the key again, and that counts as the vote.* It may do so only on a node that had confirmed a key which
// would not have expired yet, and whose quarantine began after that.
//
// That is safe: if the node had kept its data, the key would have kept all other clients out until now, and the quarantine has done
// that instead. Without such a key, the node may have forgotten a grant to another client, and would vote for both. Without a
// later loss of data, somebody has deleted the key on purpose.

extension LockMachine {
    /// Begins a renewal if the lease has a key on the node. One that is under way may have passed the node by, so another follows it.
    mutating func renew(for node: Int, at context: borrowing Context) {
        guard isValid(at: context.now), hold.keys(on: node) != nil else { return }
        hold.renew(ttl: hold.unplannedTTL(at: context.now), callers: [], at: context)
    }

    /// Whether the holder may set its key again on a node that has not found it.
    func mayReclaim(on node: Int, _ nodes: borrowing Nodes, at context: borrowing Context) -> Bool {
        guard isValid(at: context.now), nodes.isRecovering(node, at: context.now) else { return false }
        let keys = hold.keys(on: node)
        // If this machine's clock has stood still, only keys that are there can show that the lease has not lapsed.
        let isKeyDue = keys?.left(at: context) != nil && hold.doubt == nil
        return isKeyDue && nodes.hasLostData(node, since: keys?.start ?? .distantPast)
    }

    /// Sets the key again. The answer is the node's vote on the renewal.
    mutating func reclaim(on node: Int, milliseconds: Int64, round: UInt32, _ nodes: inout Nodes, _ batch: inout Batch)
    {
        let command = command(.repair(milliseconds: milliseconds))
        for (_, failure) in nodes.broadcast(command, to: NodeSet(node), purpose: .extend(id, round: round), &batch)
            .failed
        {
            batch.report(.vote(id, node: node, .failed(failure)))
            countRenewal(.failed(failure), of: node, round: round, &nodes, &batch)
        }
    }
}

extension Hold {
    /// The TTL of a renewal that neither the holder nor the plan has asked for. It never lowers the expiry of a key.
    func unplannedTTL(at now: Instant) -> Nanoseconds { max(keys.until - now, autoRenew ? ttl : .zero) }
}
