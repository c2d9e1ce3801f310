/// One node's subscription connection. It is opened when a request waits, and closed when none has waited for a while.
///
/// It only makes attempts earlier. Nothing waits for it, and its loss only costs time.
struct Listener: Sendable {
    /// It is idle again when no request waits, or the node's other connection is down.
    private(set) var phase = ConnectionPhase.idle
    /// Contentions whose subscription is not answered yet, oldest first.
    private var unanswered = Deque<ContentionID>()
    /// The node refused a subscription on this connection, so no more are sent.
    private(set) var isDenied = false
    private var failures = 0
    private var connectedAt = Instant(nanoseconds: 0)

    var isReady: Bool { phase.isReady }
    var connection: ConnectionID? { phase.connection }
    var deadline: Instant { phase.deadline }
}

extension Listener {
    mutating func connect(_ connection: ConnectionID, until deadline: Instant) {
        precondition(self.connection == nil, "a node has one subscription connection")
        phase = .connecting(connection, deadline: deadline)
    }

    /// Notes that the connection is made; false if it is not the one that was being dialled.
    mutating func recordConnection(_ connection: ConnectionID, at now: Instant) -> Bool {
        guard case .connecting(connection, _) = phase else { return false }
        phase = .ready(connection)
        connectedAt = now
        isDenied = false
        return true
    }

    /// Notes that a subscription was sent for this contention.
    mutating func recordSubscription(for contention: ContentionID) {
        precondition(isReady, "a subscription needs a connection")
        unanswered.append(contention)
    }

    /// Notes that the oldest subscription was answered.
    mutating func takeAnswered() -> ContentionID? { unanswered.popFirst() }

    mutating func takeRefused() -> ContentionID? {
        precondition(isReady, "a refusal comes over a connection")
        isDenied = true
        return takeAnswered()
    }

    /// Notes that the connection ended, or was never made.
    mutating func backOff(at context: inout Context) {
        precondition(connection != nil, "a subscription connection ends once")
        unanswered = Deque()
        forgetFailures(at: context.now)
        phase = .backingOff(until: context.now + Limits.reconnectDelay(after: failures, random: context.random()))
        failures += 1
    }

    mutating func close(at now: Instant) {
        unanswered = Deque()
        forgetFailures(at: now)
        phase = .idle
    }

    /// Call it while the phase is still that of the connection that ends.
    private mutating func forgetFailures(at now: Instant) {
        if isReady, Limits.isProven(connectedAt: connectedAt, at: now) { failures = 0 }
    }
}
