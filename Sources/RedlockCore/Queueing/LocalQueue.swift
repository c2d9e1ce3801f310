/// The requests of this process for one resource.
///
/// If all these requests were sent to the nodes, they would compete with each other. The rule: *requests queue in order
/// of arrival, and only the first, the head, makes attempts or holds the lock.*
///
/// Readers and permit requests can share a lock, so they may make attempts in parallel (see ``Companions``). A request
/// that times out in this queue usually fails without an attempt of its own (see ``SharedRefusal``).
struct LocalQueue: Sendable {
    let key: ResourceKey
    /// The index of the session that is acquiring or holding the lock; nil after that session has left, until the next
    /// one takes over.
    var head: Int?
    private(set) var waiters = WaiterQueue()
    var companions = Companions()
    /// Whether a queued request has passed its deadline (``Wait/overdue``) since the last attempt finished. The flag
    /// avoids scanning the queue for such requests after every attempt.
    var hasOverdue = false
    /// The most recent refusal by the nodes. Cleared when the head acquires the lock, or when competing clients split
    /// the votes.
    var latestRefusal: SharedRefusal?
    /// The nodes on which this process is subscribed to the resource's channels; nil if the process is not listening
    /// for this resource.
    var subscribed: NodeSet?
    /// The time at which this queue is removed if it stays empty. An empty queue is kept for a while so that its
    /// subscriptions can be reused.
    var lingersUntil: Instant

    init(key: ResourceKey, head: Int? = nil, subscribed: NodeSet? = nil, lingersUntil: Instant = .distantFuture) {
        self.key = key
        self.head = head
        self.subscribed = subscribed
        self.lingersUntil = lingersUntil
    }

    /// Resets everything except the subscriptions, and marks this empty queue for removal at `end`.
    mutating func linger(until end: Instant) {
        self = LocalQueue(key: key, subscribed: subscribed, lingersUntil: end)
    }

    mutating func enqueue(_ index: Int) {
        waiters.append(index)
        companions.candidate = companions.candidate ?? index
    }

    mutating func dequeue(_ index: Int) {
        if companions.candidate == index { companions.candidate = waiters.next(after: index) }
        companions.remove(index)
        waiters.remove(index)
    }
}
