/// The commands that wait for a node's first connection, for a ``PrimaryCheck``, or for a stalled node to catch up.
/// These commands have not been sent, so the node cannot have applied them.
///
/// While the node is stalled, its queued commands are marked as timed out (*late*) at once. The other nodes can then
/// decide the round without waiting for this node.
struct QueuedCommands: Sendable {
    private var all = Deque<PendingCommand>()
    /// The number of commands at the front of the queue that have timed out.
    private var late = 0
    /// The owner IDs of acquires that were never sent: they are still queued, or failed while queued.
    private var unsentOwners: Set<OwnerID> = []

    var isEmpty: Bool { all.isEmpty }
    var count: Int { all.count }
    /// When the oldest command was queued; the distant future if the queue is empty.
    var since: Instant { isEmpty ? .distantFuture : all[0].sentAt }

    mutating func append(_ pending: PendingCommand) {
        all.append(pending)
        if pending.command.isAcquire { unsentOwners.insert(pending.command.ownerID) }
    }

    /// Removes the owner ID from ``unsentOwners``. Returns true if the ID was there, which means that its acquire was
    /// never sent.
    mutating func takeUnsentOwner(_ owner: OwnerID) -> Bool { unsentOwners.remove(owner) != nil }

    /// Marks all queued commands as timed out, and returns the newly marked ones. Their broadcasts no longer wait for
    /// them.
    mutating func markLate() -> [PendingCommand] {
        defer { late = all.count }
        return (late..<all.count).map { index in
            defer { all[index].broadcast = nil }
            return all[index]
        }
    }

    mutating func removeFirst() -> (command: PendingCommand, wasLate: Bool) {
        defer { late = max(late - 1, 0) }
        let first = all.removeFirst()
        unsentOwners.remove(first.command.ownerID)
        // Clear `unsentOwners` when the queue is empty. Normally a release removes its owner ID, but some leases expire
        // without a release, so the set could grow forever.
        if all.isEmpty { unsentOwners = [] }
        return (first, late > 0)
    }

    mutating func removeAll() -> [PendingCommand] {
        late = 0
        return all.removeAll()
    }
}
