/// A second connection to a node, which notifies waiters of releases, and followers of a new leader. It subscribes to
/// the channels of their resources.
///
/// After a failure, the listener reconnects with a backoff. It becomes idle when no request has waited for a while, or
/// when the node's command connection closes.
///
/// The listener is only an optimization: without notifications, waiters poll. Connecting is therefore not urgent, and
/// the listener never starts a second connection attempt in parallel with a slow one.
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
    /// The subscriptions that the node has not answered yet, oldest first.
    private var unanswered = Deque<Subscriber>()
    /// The time at which to retry a refused subscription; nil if the node has refused none on this connection.
    private var deniedUntil: Instant?
    /// Whether notifications from this node are failing. Set when a subscription is refused, the connection breaks, or
    /// a connection attempt fails or times out. Cleared when the node confirms a subscription again.
    private(set) var isFailing = false

    init(node: Int) {
        self.node = node
        dialer = Dialer(node: node, role: .subscriptions)
    }

    var isIdle: Bool { if case .idle = state { true } else { false } }
    var isReady: Bool { if case .ready = state { true } else { false } }

    /// Returns the time at which ``handleTimer(_:)`` must next be called.
    func deadline(_ policy: Policy) -> Instant {
        switch state {
        case .idle: .distantFuture
        case .connecting: dialer.timeoutAt ?? dialer.expiry(policy)
        case .ready: deniedUntil ?? .distantFuture
        case .backingOff: dialer.retryAt
        }
    }

    /// Handles the timer that fires at ``deadline(_:)``. This method never reconnects: it leaves the listener idle, and
    /// the caller then starts the new connection.
    mutating func handleTimer(_ batch: inout Batch) {
        if isReady {
            // The node refused a subscription earlier. Try again now, because an operator may have granted the
            // permission in the meantime.
            deniedUntil = nil
            batch.post(.listening, of: node)
        } else if dialer.markTimedOut(at: batch.now) != nil {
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

    /// Subscribes to the channels of a resource. Returns false if there is no connection, or the node denies
    /// subscriptions.
    mutating func subscribe(to key: ResourceKey, for subscriber: Subscriber, into batch: inout Batch) -> Bool {
        guard isReady, deniedUntil == nil else { return false }
        let names = key.names
        for (position, name) in names.enumerated() {
            // Each resource of a lock has its own channel. The waiters need only one result for the whole lock, so they
            // get only the reply to the last subscription.
            unanswered.append(position == names.count - 1 ? subscriber : .waiters(.none))
            batch.directives.append(.subscribe(key: name.bytes, node: node, topic: subscriber.topic))
        }
        return true
    }

    /// Handles a message or a reply on the subscription connection. Returns the node's error text if a subscription was
    /// refused.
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
