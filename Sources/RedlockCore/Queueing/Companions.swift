/// The *companions* of a ``LocalQueue``: queued readers or permit requests that make attempts in parallel with the head
/// of the queue.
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
    /// The indices of the queued sessions that are making an attempt in parallel with the head of the queue. Never
    /// iterate over this set, because its order differs between runs.
    private(set) var asking: Set<Int> = []
    /// The next queued session that may start an attempt in parallel with the head of the queue; nil if none is left.
    /// The sessions ahead of this one have already started theirs.
    var candidate: Int?
    /// Whether any request in this local queue was refused since the lock was last granted to the head.
    private var isRefused = false
    /// The maximum number of concurrent attempts for a semaphore's permits. The limit drops to zero when the semaphore
    /// is full, and grows by one with each grant. A full semaphore frees one permit at a time, so most parallel
    /// attempts would fail.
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

    /// Stops counting a session as making a parallel attempt. Returns false if the session was not counted.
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
