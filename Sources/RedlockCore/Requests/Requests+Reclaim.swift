// How a holder keeps its lock on a node that has lost data.
//
// The holder renews as soon as it notices the loss. If the node still has the key, that is a vote as always. If not, the holder
// sets the key again, and that is the vote; ``Rules/mayReclaim(isKeyDue:hasLostData:)`` says when it may, and why that is safe.

extension Requests {
    /// Renews every lease that has a key on the node.
    mutating func renewLeases(on node: Int, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch) {
        guard nodes.isRecovering(node, at: batch.now) else { return }
        for index in locks.indices where locks.isUsed(index) && locks[index].isValid(at: batch.now) {
            guard let step = locks[index].changeHeld({ $0.renew(for: node, at: batch.context) }) else { continue }
            carryOut(step, index, &nodes, &waiting, &batch)
        }
    }

    /// Sets the key again if the node has not found it for a renewal, and the holder may reclaim it. Returns whether it was sent.
    mutating func reclaim(
        after vote: Vote, on command: Command, for purpose: Purpose, of node: Int, _ nodes: inout Nodes,
        _ waiting: inout Waiting,
        _ batch: inout Batch
    ) -> Bool {
        // A reservation for a waiter looks like another holder, and gives way to a repair.
        guard case .extend(let milliseconds) = command.verb, vote == .missing || vote == .heldByAnother,
            case .extend(let lock, _) = purpose, let index = locks.index(of: lock),
            locks[index].isValid(at: batch.now), let hold = locks[index].hold?.value
        else { return false }
        let keys = hold.keys(on: node)
        // If this machine's clock has stood still, only keys that are there can show that the lease has not lapsed.
        let isKeyDue = keys?.left(at: batch.context) != nil && hold.activity.doubt == nil
        let hasLostData =
            nodes.isRecovering(node, at: batch.now) && nodes.hasLostData(node, since: keys?.start ?? .distantPast)
        guard policy.rules.mayReclaim(isKeyDue: isKeyDue, hasLostData: hasLostData) else { return false }
        let repair = locks[index].command(.repair(milliseconds: milliseconds))
        for (_, failure) in nodes.broadcast(repair, to: NodeSet(node), purpose: purpose, &batch).failed {
            count(.failed(failure), of: node, for: purpose, &nodes, &waiting, &batch)
        }
        return true
    }
}

extension Hold {
    /// Begins a renewal if the lease has a key on the node. One that is under way may have passed the node by, so another follows it.
    fileprivate mutating func renew(for node: Int, at context: borrowing Context) -> ExtendStep? {
        keys(on: node) == nil ? nil : extend(for: [], ttl: unplannedTTL(at: context.now), at: context)
    }
}
