/// The lock requests that are being served, by index, and those that changed since the engine last followed up.
///
/// Code that changes a machine uses the subscript or ``count(in:_:)``, which record the change. So one function follows up every change:
/// ``Requests/applyChanges(_:_:)``.
struct LockTable: Sendable {
    /// What is kept about an index beside its machine.
    struct Entry: Sendable {
        var generation: UInt32 = 0
        var isUsed = false
        var isChanged = false
        /// Whether it is counted in ``LockTable/heldCount``.
        var isHeld = false
    }

    /// The last request of an index. After it the index stays empty, because a name that came twice could release another lease.
    var lastGeneration = UInt32.max
    /// The most indices. Only tests change it.
    var capacity = Limits.locks
    private var machines: [LockMachine] = []
    private var entries: [Entry] = []
    private var free: [Int32] = []
    /// Indices whose machines changed, in the order of their first change.
    private var changed: [Int] = []
    /// How many of these have been followed up.
    private var followedUp = 0
    /// The number of requests that are being served.
    private(set) var count = 0
    /// The number of leases that are held.
    private(set) var heldCount = 0

    /// The number of requests that are not decided yet. It looks at all of them.
    var waitingCount: Int { entries.indices.count { entries[$0].isUsed && machines[$0].isUndecided } }

    var hasChanges: Bool { followedUp < changed.count }

    /// All indices, in use or free.
    var indices: Range<Int> { entries.indices }

    /// The machine in an index that is in use.
    subscript(index: Int) -> LockMachine {
        @inline(__always) _read { yield machines[index] }
        @inline(__always) _modify {
            scheduleFollowUp(of: index)
            yield &machines[index]
        }
    }

    /// Changes a machine by a vote. If its attempt or its release stays open, nothing follows from that. Four votes of ten are such.
    @inline(__always)
    mutating func count<Result>(in index: Int, _ vote: (inout LockMachine) -> Result) -> Result {
        let wasOpen = machines[index].awaitsVotes
        let result = vote(&machines[index])
        if !wasOpen || !machines[index].awaitsVotes { scheduleFollowUp(of: index) }
        return result
    }

    /// Notes that the machine in this index changed, and must be followed up.
    @inline(__always)
    mutating func scheduleFollowUp(of index: Int) {
        guard !entries[index].isChanged else { return }
        precondition(entries[index].isUsed, "only a request that is served changes")
        entries[index].isChanged = true
        changed.append(index)
    }

    func isUsed(_ index: Int) -> Bool { entries[index].isUsed }

    /// The index of a request; nil if it is not being served.
    func index(of lock: LockID) -> Int? {
        let index = Int(lock.index)
        guard index < entries.count, entries[index].generation == lock.generation, entries[index].isUsed else {
            return nil
        }
        return index
    }

    func lock(in index: Int) -> LockID {
        LockID(generation: entries[index].generation, index: Int32(index))
    }
}

// MARK: - Requests come and go

extension LockTable {
    /// Returns a name for a request that is about to be made; nil if ``Limits/locks`` requests are being served.
    mutating func newLock() -> LockID? {
        while let index = free.popLast() {
            guard entries[Int(index)].generation < lastGeneration else { continue }
            entries[Int(index)].generation += 1
            return lock(in: Int(index))
        }
        guard entries.count < capacity else { return nil }
        entries.append(Entry())
        machines.append(.none)
        return lock(in: entries.count - 1)
    }

    mutating func begin(_ lock: LockID, _ machine: consuming LockMachine) {
        precondition(
            entries[Int(lock.index)].generation == lock.generation, "a request has the latest name of its place")
        let index = Int(lock.index)
        precondition(!entries[index].isUsed, "a lock's number is used once")
        entries[index].isUsed = true
        machines[index] = consume machine
        entries[index].isChanged = true
        changed.append(index)
        count += 1
    }

    /// Frees the name of a request that is not served at all.
    mutating func giveBack(_ lock: LockID) {
        precondition(!entries[Int(lock.index)].isUsed, "a name in use is not given back")
        free.append(lock.index)
    }

    /// Follows up the next machine that changed, in the order of their first change; nil if none is left.
    mutating func nextChange(at context: borrowing Context) -> (index: Int, LockMachine.FollowUp)? {
        guard !changed.isEmpty, let index = popChanged() else { return nil }
        entries[index].isChanged = false
        let followUp = machines[index].followUp(at: context)
        if entries[index].isHeld != followUp.isHeld {
            entries[index].isHeld = followUp.isHeld
            heldCount += followUp.isHeld ? 1 : -1
        }
        return (index, followUp)
    }

    private mutating func popChanged() -> Int? {
        // Usually there is one.
        if followedUp == 0, changed.count == 1 { return changed.removeLast() }
        guard followedUp < changed.count else {
            if followedUp > 0 { changed.empty() }
            followedUp = 0
            return nil
        }
        followedUp += 1
        return changed[followedUp - 1]
    }

    mutating func end(_ index: Int) {
        precondition(entries[index].isUsed, "a request ends once")
        machines[index].forget()
        entries[index].isUsed = false
        free.append(Int32(index))
        count -= 1
    }
}
