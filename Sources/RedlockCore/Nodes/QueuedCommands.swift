/// The commands that the client has not sent to a node yet. They wait for the first connection, for a ``PrimaryCheck``,
/// or for the node to catch up on earlier commands.
///
/// If the node is stalled (not replying in time), its queued commands are marked as timed out (*late*) at once. The
/// other nodes can then decide the round without this node.
struct QueuedCommands: Sendable {
    private var all = Deque<PendingCommand>()
    /// The number of commands at the front of the queue that have timed out.
    private var late = 0
    /// The owner IDs of acquires that were never sent: they are still queued, or failed while queued.
    private var unsentOwners: Set<OwnerID> = []

    var isEmpty: Bool { all.isEmpty }
    var count: Int { all.count }
    /// The instant at which the oldest command was queued; the distant future if the queue is empty.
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
        // Keep `unsentOwners` from growing forever. A release removes its owner ID from the set, but some leases expire
        // without a release.
        if all.isEmpty { unsentOwners = [] }
        return (first, late > 0)
    }

    mutating func removeAll() -> [PendingCommand] {
        late = 0
        return all.removeAll()
    }
}
