/// How waiters are notified of releases: one more connection to each node while a request waits, subscribed to the channels of the
/// resources that are waited for.
struct Subscriptions: Sendable {
    private var listeners: [Listener]
    /// Whether any resource is to be subscribed to.
    private(set) var areWanted = false
    /// When the connections are closed because nobody uses them.
    private var closesAt = Instant.distantFuture

    init(nodes: Int) {
        listeners = [Listener](repeating: Listener(), count: nodes)
    }

    subscript(node: Int) -> Listener {
        get { listeners[node] }
        _modify { yield &listeners[node] }
    }

    var deadline: Instant { listeners.indices.reduce(closesAt) { min($0, listeners[$1].deadline) } }

    mutating func setWanted(_ areWanted: Bool, at now: Instant) {
        self.areWanted = areWanted
        closesAt = areWanted ? .distantFuture : now + Limits.listenerLinger
    }

    /// Returns true, once, when the connections have been unused for long enough.
    mutating func expire(at now: Instant) -> Bool {
        guard closesAt <= now else { return false }
        closesAt = .distantFuture
        return true
    }

    /// Subscribes to the channels of a resource. False if the node has no connection for it, or denies it.
    mutating func subscribe(to key: ResourceKey, on node: Int, for id: ContentionID, into batch: inout Batch) -> Bool {
        guard listeners[node].isReady, !listeners[node].isDenied else { return false }
        let names = key.names
        for (position, name) in names.enumerated() {
            // Of several names, the last to be confirmed counts.
            listeners[node].recordSubscription(for: position == names.count - 1 ? id : .none)
            batch.directives.append(.subscribe(key: name.bytes, node: node))
        }
        return true
    }
}
