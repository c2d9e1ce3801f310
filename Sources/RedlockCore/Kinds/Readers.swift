// Readers. They share one key, and each has an entry beside it with its own owner ID and expiry.
//
// The rule: *a reader passes waiting readers and no writer, and its grant notifies the next waiter if that is a reader too.* The nodes
// apply it. So a writer that waits keeps new readers out, and readers that wait come before a later writer.

extension LockMachine {
    /// Takes a reader, or the holder of a permit, out of the queues of nodes that have refused its winning attempt. It may hold
    /// for long, and its entries would keep others out meanwhile.
    func leaveQueuesAsSharedHolder(on refusing: NodeSet, _ nodes: inout Nodes, _ batch: inout Batch) {
        if isHeld, request.mode.hasSharedHolders { leaveQueues(on: refusing, &nodes, &batch) }
    }
}
