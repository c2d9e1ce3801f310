/// The queued readers, or requests for permits, that ask the nodes beside the head of their ``LocalQueue``.
///
/// If they took turns, a process would get one grant in each round trip. The rule: *a shared request asks at once, unless it is behind a
/// request of another kind, or one that was refused.* It keeps its place in the queue meanwhile, and waits there if it is refused. So only
/// the head waits at the nodes, and a writer is passed by no later reader. An overdue request also makes its last attempt as a companion.
struct Companions: Sendable {
    /// For look-up only.
    private(set) var asking: Set<Int> = []
    /// Where to go on admitting: all requests ahead of this one are asking. Nil at the end of the queue.
    var candidate: Int?
    /// Whether a request was refused since the head's last grant.
    private var isRefused = false
    /// How many requests may ask for permits at a time. A busy semaphore frees one permit at a time, and all others would ask in vain.
    /// So this restarts from zero when the semaphore is full, and each grant adds one.
    private var permitWindow = Limits.permits

    /// Whether one more request may ask beside a head that wants this.
    func haveRoom(for want: Want) -> Bool {
        let window = want.permits == nil ? Int.max : permitWindow
        return !isRefused && asking.count + 1 < window && canAllBeGranted(with: want)
    }

    /// Whether the lock has room for the head, its companions, and one more request that wants this.
    func canAllBeGranted(with want: Want) -> Bool { want != .whole && asking.count + 1 < want.permits ?? .max }

    /// Returns false if the request is asking already.
    mutating func add(_ index: Int) -> Bool { asking.insert(index).inserted }

    /// Returns whether the request was asking.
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
