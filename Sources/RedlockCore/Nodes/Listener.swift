/// How waiters are notified of releases: a second connection to a node, subscribed to the channels of the resources that are waited for.
///
///     idle → connecting → ready → backing off → connecting → …
///
/// It is idle again when no request has waited for a while, or the node's connection for commands ends. It only makes attempts earlier.
/// Nothing waits for it, and its loss only costs time. So it has one dial at a time, even if that is late.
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
    private var unanswered = Deque<ContentionID>()
    /// The node refused a subscription on this connection, so no more are sent.
    private var isDenied = false

    init(node: Int) {
        self.node = node
        dialer = Dialer(node: node, role: .subscriptions)
    }

    var isIdle: Bool { if case .idle = state { true } else { false } }
    var isReady: Bool { if case .ready = state { true } else { false } }

    /// When the dial is given up, or the backoff ends.
    func deadline(_ policy: Policy) -> Instant {
        if case .backingOff = state { dialer.retryAt } else { dialer.expiry(policy) }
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
    mutating func subscribe(to key: ResourceKey, for id: ContentionID, into batch: inout Batch) -> Bool {
        guard isReady, !isDenied else { return false }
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
        case .subscribed: batch.post(.subscription(unanswered.popFirst(), isConfirmed: true), of: node)
        case .unsubscribed: break
        case .refused(let reason):
            isDenied = true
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
        isDenied = false
    }
}
