/// How waiters are notified of releases: a second connection to a node, subscribed to the channels of the resources that are waited for.
///
///     idle → connecting → ready → backing off → connecting → …
///
/// It is idle again when no request has waited for a while, or the node's connection for commands ends. It only makes attempts earlier.
/// Nothing waits for it, and its loss only costs time.
struct Listener: Sendable {
    private enum State {
        case idle
        case connecting(ConnectionID, deadline: Instant)
        case ready(ConnectionID, since: Instant)
        case backingOff(until: Instant)
    }

    private let node: Int
    private var state = State.idle
    private var backoff = ReconnectBackoff()
    /// Contentions whose subscription is not answered yet, oldest first.
    private var unanswered = Deque<ContentionID>()
    /// The node refused a subscription on this connection, so no more are sent.
    private var isDenied = false

    init(node: Int) { self.node = node }

    var isIdle: Bool { if case .idle = state { true } else { false } }
    var isReady: Bool { if case .ready = state { true } else { false } }

    var connectionID: ConnectionID? {
        switch state {
        case .connecting(let id, _), .ready(let id, _): id
        case .idle, .backingOff: nil
        }
    }

    /// When the dial times out, or the backoff ends.
    var deadline: Instant {
        switch state {
        case .connecting(_, let end), .backingOff(let end): end
        case .idle, .ready: .distantFuture
        }
    }

    mutating func begin(_ dial: Dial, into batch: inout Batch) {
        precondition(isIdle, "a node has one subscription connection")
        state = .connecting(dial.id, deadline: dial.deadline)
        batch.directives.append(.listen(node: node, dial.id))
    }

    mutating func handleHandshake(on id: ConnectionID, into batch: inout Batch) {
        guard case .connecting(id, _) = state else { return }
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

    /// Call it at the ``deadline``.
    mutating func handleTimer(_ batch: inout Batch) {
        let wasDialling = connectionID != nil
        stop(&batch)
        if wasDialling { backOff(&batch) }
    }

    /// Notes that the connection has ended, or was never made.
    mutating func backOff(_ batch: inout Batch) {
        becomeIdle(&batch)
        state = .backingOff(until: batch.now + backoff.nextDelay(random: batch.context.random()))
    }

    mutating func stop(_ batch: inout Batch) {
        if let connectionID { batch.directives.append(.stopListening(node: node, connectionID)) }
        becomeIdle(&batch)
    }

    private mutating func becomeIdle(_ batch: inout Batch) {
        if case .ready(_, let since) = state {
            backoff.recordConnection(lasting: batch.now - since)
            batch.post(.subscriptionsLost, of: node)
        }
        unanswered = Deque()
        isDenied = false
        state = .idle
    }
}
