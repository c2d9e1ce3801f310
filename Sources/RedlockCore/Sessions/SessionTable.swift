/// The requests that are being served, by index, with their deadlines.
///
/// Any change of a request may move its deadline, end it, or free its resource. So that no step has to remember that, the subscript
/// records each change, and ``Sessions/applyChanges(effects:)`` follows them all up.
struct SessionTable: Sendable {
    private struct Entry: Sendable {
        /// Counts the requests of this index.
        var generation: UInt32 = 0
        var isUsed = false
        var isChanged = false
        /// Whether it is counted in ``SessionTable/heldCount``.
        var isHeld = false
    }

    /// The last request of an index. After it the index stays unused, because a name that came twice could release another lease.
    var lastGeneration = UInt32.max
    /// The most indices. Only tests change it.
    var capacity = Limits.sessions
    private(set) var deadlines = DeadlineQueue()
    /// The number of requests that are being served, and of the leases that are held.
    private(set) var count = 0
    private(set) var heldCount = 0
    private var sessions: [LockSession] = []
    private var entries: [Entry] = []
    private var free: [Int] = []
    /// In the order of their first change.
    private var changed = Deque<Int>()

    var hasChanges: Bool { !changed.isEmpty }
    /// The indices in use.
    var used: [Int] { entries.indices.filter { entries[$0].isUsed } }

    subscript(index: Int) -> LockSession {
        // Not `_read`: with that, debug builds of Swift 6.3 read the session from the accessor's frame after freeing it.
        get { sessions[index] }
        _modify {
            markChanged(index)
            yield &sessions[index]
        }
    }

    /// Nil if the request is not being served.
    func index(of session: SessionID) -> Int? {
        let index = Int(session.index)
        return index < entries.count && entries[index].generation == session.generation && entries[index].isUsed
            ? index : nil
    }

    /// Whether a command is still of use, after it has waited for a connection.
    func wants(_ purpose: Purpose) -> Bool {
        switch purpose {
        case .release, .adminRequest, .none: true
        default: purpose.session.flatMap(index).map { sessions[$0].wants(purpose) } ?? false
        }
    }

    /// Returns a name for a request that is about to be made; nil if ``Limits/sessions`` requests are being served.
    mutating func newSession() -> SessionID? {
        while let index = free.popLast() {
            guard entries[index].generation < lastGeneration else { continue }
            entries[index].generation += 1
            return SessionID(generation: entries[index].generation, index: Int32(index))
        }
        guard entries.count < capacity else { return nil }
        let session = SessionID(generation: 0, index: Int32(entries.count))
        entries.append(Entry())
        sessions.append(
            LockSession(
                session, request: AcquireRequest(key: [], ttl: .zero, deadline: .distantFuture), at: .distantPast))
        return session
    }

    /// Returns the index.
    mutating func begin(_ session: SessionID, request: consuming AcquireRequest, at now: Instant) -> Int {
        let index = Int(session.index)
        precondition(
            entries[index].generation == session.generation && !entries[index].isUsed, "stale or reused session ID")
        entries[index].isUsed = true
        self[index] = LockSession(session, request: request, at: now)
        count += 1
        return index
    }

    /// Frees the name of a request that is not served at all.
    mutating func giveBack(_ session: SessionID) {
        precondition(!entries[Int(session.index)].isUsed, "the session ID is still in use")
        free.append(Int(session.index))
    }

    private mutating func markChanged(_ index: Int) {
        guard !entries[index].isChanged else { return }
        precondition(entries[index].isUsed, "cannot change an inactive session")
        entries[index].isChanged = true
        changed.append(index)
    }

    /// The next request that has changed. Call ``settle(_:policy:)`` when it has been followed up.
    mutating func nextChange() -> Int? { changed.popFirst() }

    /// Updates the deadline and the counts, and frees the index of a request that has ended.
    mutating func settle(_ index: Int, policy: Policy) {
        let isHeld = sessions[index].machine.isHeld
        if isHeld != entries[index].isHeld { heldCount += isHeld ? 1 : -1 }
        entries[index].isHeld = isHeld
        entries[index].isChanged = false
        deadlines.set(index, to: sessions[index].deadline(policy))
        guard sessions[index].machine.state == .ended else { return }
        entries[index].isUsed = false
        free.append(index)
        count -= 1
    }
}
