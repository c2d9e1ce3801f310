/// The requests of this process for one resource.
///
/// If all of them asked the nodes, they would compete with each other. The rule: *they queue in order, and only the head asks the
/// nodes or holds the lock.* A request whose wait ends in the queue usually gets a ``SharedRefusal``. Readers and requests
/// for permits do not compete, so they may ask together: see ``Companions``.
struct LocalQueue: Sendable {
    let key: ResourceKey
    /// The index of the request that asks the nodes or holds the lock; nil between two of them.
    var head: Int?
    private(set) var waiters = WaiterQueue()
    var companions = Companions()
    /// Whether a queued request has become overdue since the last outcome. It saves a search of the queue after each one.
    var hasOverdue = false
    /// What the nodes last said; nil after a grant or split votes.
    var latestRefusal: SharedRefusal?
    /// Since when the requests of this process have wanted the lock without a refusal or a pause; the distant future after one of those.
    var busySince = Instant.distantFuture
    /// The nodes at which the resource's channels are subscribed to; nil if this process does not listen to them.
    var subscribed: NodeSet?
    /// Until when it is kept without requests, for its subscriptions.
    var lingersUntil: Instant

    init(key: ResourceKey, head: Int? = nil, subscribed: NodeSet? = nil, lingersUntil: Instant = .distantFuture) {
        self.key = key
        self.head = head
        self.subscribed = subscribed
        self.lingersUntil = lingersUntil
    }

    /// Forgets what the last requests have met, and keeps only the subscriptions.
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
