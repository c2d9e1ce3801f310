/// How waiters are notified of releases: a second connection to a node, subscribed to the channels of the resources that are waited for.
///
///     idle → connecting → ready → backing off → connecting → …
///
/// It is idle again when no request has waited for a while, or the node's connection for commands ends. It only makes attempts earlier.
/// Nothing waits for it, and without it waiters poll. So it has one dial at a time, even if that is late.
struct Listener: Sendable {
    private enum State {
        case idle
        case connecting
        case ready(ConnectionID, since: Instant)
        case backingOff
    }

    private let node: Int
    private var state = State.idle
    private var dialer: Dialer
    /// Contentions whose subscription is not answered yet, oldest first.
    private var unanswered = Deque<LocalQueueID>()
    /// When to subscribe again after the node has refused a subscription on this connection; nil if it has not.
    private var deniedUntil: Instant?
    /// Whether a subscription was refused, or a connection has broken or come late, since the node last confirmed a subscription.
    private(set) var isFailing = false

    init(node: Int) {
        self.node = node
        dialer = Dialer(node: node, role: .subscriptions)
    }

    var isIdle: Bool { if case .idle = state { true } else { false } }
    var isReady: Bool { if case .ready = state { true } else { false } }

    /// When the listener next needs ``handleTimer(_:)``.
    func deadline(_ policy: Policy) -> Instant {
        switch state {
        case .idle: .distantFuture
        case .connecting: dialer.lateAt ?? dialer.expiry(policy)
        case .ready: deniedUntil ?? .distantFuture
        case .backingOff: dialer.retryAt
        }
    }

    /// Leaves the listener idle if it is time for another dial.
    mutating func handleTimer(_ batch: inout Batch) {
        if isReady {
            // The permission may have been granted meanwhile.
            deniedUntil = nil
            batch.post(.listening, of: node)
        } else if dialer.markLate(at: batch.now) != nil {
            recordFailure(&batch)
        } else {
            stop(&batch)
        }
    }

    private mutating func recordFailure(_ batch: inout Batch) {
        if !exchange(&isFailing, with: true) { batch.post(.listenerFailed, of: node) }
    }

    mutating func dial(_ batch: inout Batch) {
        precondition(isIdle, "the subscription connection is already in use")
        state = .connecting
        dialer.dial(&batch)
    }

    mutating func handleHandshake(on id: ConnectionID, into batch: inout Batch) {
        guard dialer.take(id, at: batch.context) != nil else { return }
        state = .ready(id, since: batch.now)
        batch.post(.listening, of: node)
    }

    /// Subscribes to the channels of a resource. False if there is no connection, or the node denies subscriptions.
    mutating func subscribe(to key: ResourceKey, for id: LocalQueueID, into batch: inout Batch) -> Bool {
        guard isReady, deniedUntil == nil else { return false }
        let names = key.names
        for (position, name) in names.enumerated() {
            // Of several names, the last to be confirmed counts.
            unanswered.append(position == names.count - 1 ? id : .none)
            batch.directives.append(.subscribe(key: name.bytes, node: node))
        }
        return true
    }

    /// Returns the node's reason if it has refused a subscription.
    mutating func handlePush(_ push: Push, on id: ConnectionID, into batch: inout Batch) -> String? {
        guard case .ready(id, _) = state else { return nil }
        switch push {
        case .message(let message, let key): batch.post(.received(message, ResourceKey(bytes: key)), of: node)
        case .subscribed:
            if deniedUntil == nil { isFailing = false }
            batch.post(.subscription(unanswered.popFirst(), isConfirmed: true), of: node)
        case .unsubscribed: break
        case .refused(let reason):
            deniedUntil = batch.now + Limits.deniedSubscriptionDelay
            recordFailure(&batch)
            batch.post(.subscription(unanswered.popFirst(), isConfirmed: false), of: node)
            return reason
        }
        return nil
    }

    mutating func handleDisconnect(of id: ConnectionID, into batch: inout Batch) {
        if case .ready(id, let since) = state {
            dialer.backOff(afterConnectionSince: since, at: &batch.context)
            endSubscriptions(&batch)
        } else if let dial = dialer.take(id, at: batch.context) {
            dialer.backOff(from: dial.startedAt, at: &batch.context)
        } else {
            return
        }
        state = .backingOff
        recordFailure(&batch)
    }

    mutating func stop(_ batch: inout Batch) {
        dialer.endAll(&batch)
        if case .ready(let id, _) = state {
            batch.directives.append(.disconnect(node: node, id, discardUnsent: true))
            endSubscriptions(&batch)
        }
        state = .idle
    }

    private mutating func endSubscriptions(_ batch: inout Batch) {
        batch.post(.subscriptionsLost, of: node)
        unanswered = Deque()
        deniedUntil = nil
    }
}
