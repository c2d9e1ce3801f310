/// The *companions* of a ``LocalQueue``. A companion is a queued request for a read lock or a permit. It makes its
/// attempt in parallel with the head of the queue.
///
/// These requests can hold the lock together. If they took turns, a process would get only one grant per round trip.
/// The rule: *such a request makes its attempt immediately, unless a request ahead of it has another lock mode or was
/// refused.*
///
/// A companion keeps its place in the local queue, and waits there again if it is refused. This way a later reader
/// never overtakes a writer, and only the head needs to join the nodes' wait queues.
///
/// A queued request whose deadline has passed (``Wait/overdue``) can become a companion too, to make its last attempt.
struct Companions: Sendable {
    /// The indices of the sessions that are making an attempt in parallel with the head of the local queue. Never
    /// iterate over this set: its order is not deterministic.
    private(set) var asking: Set<Int> = []
    /// The next queued session that may start an attempt in parallel with the head of the queue; nil if none is left.
    var candidate: Int?
    /// Whether any request in this local queue was refused since the lock was last granted to the head.
    private var isRefused = false
    /// The limit on parallel attempts for a semaphore's permits. The head of the queue may make its attempt regardless.
    ///
    /// A full semaphore frees one permit at a time, so most parallel attempts would fail. The limit therefore drops to
    /// zero when an attempt finds the semaphore full. Each grant raises the limit by one.
    private var permitWindow = Limits.permits

    /// Whether one more queued request may make an attempt in parallel with the head of the queue. `want` is the lock
    /// mode of both requests.
    func haveRoom(for want: Want) -> Bool {
        let window = want.permits == nil ? Int.max : permitWindow
        return !isRefused && asking.count + 1 < window && canAllBeGranted(with: want)
    }

    /// Whether the lock has room for one more holder in mode `want`, even if all parallel attempts from this local
    /// queue succeed. Always false for an exclusive lock.
    func canAllBeGranted(with want: Want) -> Bool { want != .whole && asking.count + 1 < want.permits ?? .max }

    /// Records that a queued session is making an attempt in parallel with the head of the queue. Returns false if this
    /// was already recorded.
    mutating func add(_ index: Int) -> Bool { asking.insert(index).inserted }

    /// Removes a session from ``asking``. Returns false if the session was not in that set.
    @discardableResult
    mutating func remove(_ index: Int) -> Bool { asking.remove(index) != nil }

    mutating func recordGrant(toHead: Bool) {
        permitWindow += 1
        if toHead { isRefused = false }
    }

    mutating func recordRefusal(_ reason: Refusal.Reason) {
        isRefused = true
        if reason == .heldByAnother { permitWindow = 0 }
    }
}
