/// The active sessions, by index, with their deadlines.
///
/// Any change to a session may move its deadline, end it, or free its resource. The subscript records every change, and
/// ``Sessions/applyChanges(effects:)`` handles these consequences, so the code that changes a session cannot forget
/// them.
struct SessionTable: Sendable {
    private struct Entry: Sendable {
        /// Incremented each time this index is reused for a new session.
        var generation: UInt32 = 0
        var isUsed = false
        var isChanged = false
        /// Whether the session is included in ``SessionTable/heldCount``.
        var isHeld = false
    }

    /// The maximum number of times that an index is reused. After that, session IDs would repeat, and a stale ID could
    /// release the wrong lease.
    var lastGeneration = UInt32.max
    /// The maximum number of sessions. Only tests change this limit.
    var capacity = Limits.sessions
    private(set) var deadlines = DeadlineQueue()
    /// The number of active sessions.
    private(set) var count = 0
    private(set) var heldCount = 0
    private var sessions: [LockSession] = []
    private var entries: [Entry] = []
    private var free: [Int] = []
    /// The indices of the changed sessions, in the order of their first change.
    private var changed = Deque<Int>()

    var hasChanges: Bool { !changed.isEmpty }
    /// The indices in use.
    var used: [Int] { entries.indices.filter { entries[$0].isUsed } }

    subscript(index: Int) -> LockSession {
        // Use `get`, not `_read`. With `_read`, debug builds of Swift 6.3 read the session from the accessor's frame
        // after that frame is freed.
        get { sessions[index] }
        _modify {
            markChanged(index)
            yield &sessions[index]
        }
    }

    /// Returns the session's index, or nil if the session is not active.
    func index(of session: SessionID) -> Int? {
        let index = Int(session.index)
        return index < entries.count && entries[index].generation == session.generation && entries[index].isUsed
            ? index : nil
    }

    /// Whether a command that had to wait for a connection is still needed.
    func wants(_ purpose: Purpose) -> Bool {
        switch purpose {
        case .release, .adminRequest, .follow, .none: true
        default: purpose.session.flatMap(index).map { sessions[$0].wants(purpose) } ?? false
        }
    }

    /// Reserves an ID for a new session. Returns nil if the table already has ``Limits/sessions`` sessions.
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

    /// Creates the session for a reserved ID, and returns its index.
    mutating func begin(_ session: SessionID, request: consuming AcquireRequest, at context: borrowing Context) -> Int {
        let index = Int(session.index)
        precondition(
            entries[index].generation == session.generation && !entries[index].isUsed, "stale or reused session ID")
        entries[index].isUsed = true
        self[index] = LockSession(session, request: request, reliance: context.policy.reliance, at: context.now)
        count += 1
        return index
    }

    /// Frees a reserved ID whose session was never started.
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

    /// Returns the index of the next changed session. Call ``settle(_:policy:)`` after handling the change.
    mutating func nextChange() -> Int? { changed.popFirst() }

    /// Updates a session's deadline and the table's counts. If the session has ended, frees its index.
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
