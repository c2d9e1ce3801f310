/// The commands that wait for a node's first connection, for a ``PrimaryCheck``, or for the end of a stall. They were never sent, so they
/// were never applied.
///
/// Behind a stalled node, a queued command counts as late, so that nobody waits for it who can do without.
struct QueuedCommands: Sendable {
    private var all = Deque<PendingCommand>()
    /// How many of the oldest are late.
    private var late = 0
    /// The owners of the acquires that are here, or have failed here.
    private var unsentOwners: Set<OwnerID> = []

    var isEmpty: Bool { all.isEmpty }
    var count: Int { all.count }
    /// When the oldest command came; the distant future if there is none.
    var since: Instant { isEmpty ? .distantFuture : all[0].sentAt }

    mutating func append(_ pending: PendingCommand) {
        all.append(pending)
        if pending.command.isAcquire { unsentOwners.insert(pending.command.ownerID) }
    }

    /// Returns true once if the acquire of this owner is known to have never left.
    mutating func takeUnsentOwner(_ owner: OwnerID) -> Bool { unsentOwners.remove(owner) != nil }

    /// Returns the commands that were not late before. No broadcast waits for them any longer.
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
        // A lease that is left to expire has no release that would remove its owner.
        if all.isEmpty { unsentOwners = [] }
        return (first, late > 0)
    }

    mutating func removeAll() -> [PendingCommand] {
        late = 0
        return all.removeAll()
    }
}
