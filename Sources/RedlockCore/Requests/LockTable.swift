/// The lock requests that are being served, by place, and those that changed since the engine last followed up.
///
/// Code that changes a machine uses the subscript or ``count(in:_:)``, which record the change. So one place follows up every change:
/// ``Requests/applyChanges(_:_:)``.
struct LockTable: Sendable {
    /// What is kept about a place beside its machine.
    struct Place: Sendable {
        var generation: UInt32 = 0
        var isUsed = false
        var isChanged = false
        /// Whether it is counted in ``LockTable/heldCount``.
        var isHeld = false
    }

    /// The last request of a place. After it the place stays empty, because a name that came twice could release another lease.
    var lastGeneration = UInt32.max
    /// The most places. Only tests change it.
    var capacity = Limits.locks
    private var machines: [LockMachine] = []
    private var places: [Place] = []
    private var free: [Int32] = []
    /// Places whose machines changed, in the order of their first change.
    private var changed: [Int] = []
    /// How many of these have been followed up.
    private var followedUp = 0
    /// The number of requests that are being served.
    private(set) var count = 0
    /// The number of leases that are held.
    private(set) var heldCount = 0

    /// The number of requests that are not decided yet. It looks at all of them.
    var waitingCount: Int { places.indices.count { places[$0].isUsed && machines[$0].isUndecided } }

    var hasChanges: Bool { followedUp < changed.count }

    /// All places, in use or free.
    var indices: Range<Int> { places.indices }

    /// The machine in a place that is in use.
    subscript(place: Int) -> LockMachine {
        @inline(__always) _read { yield machines[place] }
        @inline(__always) _modify {
            scheduleFollowUp(of: place)
            yield &machines[place]
        }
    }

    /// Changes a machine by a vote. If its attempt or its release stays open, nothing follows from that. Four votes of ten are such.
    @inline(__always)
    mutating func count<Result>(in place: Int, _ vote: (inout LockMachine) -> Result) -> Result {
        let wasOpen = machines[place].awaitsVotes
        let result = vote(&machines[place])
        if !wasOpen || !machines[place].awaitsVotes { scheduleFollowUp(of: place) }
        return result
    }

    /// Notes that the machine in this place changed, and must be followed up.
    @inline(__always)
    mutating func scheduleFollowUp(of place: Int) {
        guard !places[place].isChanged else { return }
        precondition(places[place].isUsed, "only a request that is served changes")
        places[place].isChanged = true
        changed.append(place)
    }

    func isUsed(_ place: Int) -> Bool { places[place].isUsed }

    /// The place of a request; nil if it is not being served.
    func place(of lock: LockID) -> Int? {
        let place = Int(lock.place)
        guard place < places.count, places[place].generation == lock.generation, places[place].isUsed else {
            return nil
        }
        return place
    }

    func lock(in place: Int) -> LockID {
        LockID(generation: places[place].generation, place: Int32(place))
    }
}

// MARK: - Requests come and go

extension LockTable {
    /// Returns a name for a request that is about to be made; nil if ``Limits/locks`` requests are being served.
    mutating func newLock() -> LockID? {
        while let place = free.popLast() {
            guard places[Int(place)].generation < lastGeneration else { continue }
            places[Int(place)].generation += 1
            return lock(in: Int(place))
        }
        guard places.count < capacity else { return nil }
        places.append(Place())
        machines.append(.none)
        return lock(in: places.count - 1)
    }

    mutating func begin(_ lock: LockID, _ machine: consuming LockMachine) {
        precondition(
            places[Int(lock.place)].generation == lock.generation, "a request has the latest name of its place")
        let place = Int(lock.place)
        precondition(!places[place].isUsed, "a lock's number is used once")
        places[place].isUsed = true
        machines[place] = consume machine
        places[place].isChanged = true
        changed.append(place)
        count += 1
    }

    /// Frees the name of a request that is not served at all.
    mutating func giveBack(_ lock: LockID) {
        precondition(!places[Int(lock.place)].isUsed, "a name in use is not given back")
        free.append(lock.place)
    }

    /// Follows up the next machine that changed, in the order of their first change; nil if none is left.
    mutating func nextChange(at context: borrowing Context) -> (place: Int, LockMachine.FollowUp)? {
        guard !changed.isEmpty, let place = popChanged() else { return nil }
        places[place].isChanged = false
        let followUp = machines[place].followUp(at: context)
        if places[place].isHeld != followUp.isHeld {
            places[place].isHeld = followUp.isHeld
            heldCount += followUp.isHeld ? 1 : -1
        }
        return (place, followUp)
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

    mutating func end(_ place: Int) {
        precondition(places[place].isUsed, "a request ends once")
        machines[place].forget()
        places[place].isUsed = false
        free.append(Int32(place))
        count -= 1
    }
}
