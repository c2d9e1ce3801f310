/// The state of a node's connection for commands, and when to dial again.
struct Dialer: Sendable {
    private(set) var phase = ConnectionPhase.idle
    /// Why the last connection has ended, or the last dial has failed.
    private var lastFailure = "not connected"
    /// Until when requests wait for the node, which has no connection or has stalled; nil while it answers.
    private(set) var expectedBack: Instant?
    private(set) var dialledAt = Instant(nanoseconds: 0)
    /// Nil before the first connection.
    private(set) var connectedAt: Instant?
    /// The dials and short connections that have failed in a row.
    private var failures = 0
    /// Whether no connection has ended yet, and no dial has failed.
    private(set) var isFirstDial = true
    /// The first error in answer to the handshake that is under way.
    private(set) var handshakeError: String?
    /// Nil while there is a connection, and before the first one.
    private var reportedOutage: Outage?

    var isReady: Bool { phase.isReady }
    var connection: ConnectionID? { phase.connection }
    var deadline: Instant { phase.deadline }

    /// The vote of a node that is known to be down. That includes a redial, which may hang: an attempt that waited for it would keep
    /// its keys on the other nodes meanwhile. Nil while there is a connection, and during the first dial.
    var failure: Vote.Failure? { isReady || firstDialDeadline != nil ? nil : .unreachable(lastFailure) }

    var firstDialDeadline: Instant? { isFirstDial && deadline < .distantFuture ? deadline : nil }

    /// Returns false if the node is connected, being dialled, or shut down.
    mutating func beginDial(_ connection: ConnectionID, timeout: Nanoseconds, at context: borrowing Context) -> Bool {
        guard self.connection == nil, phase != .closed else { return false }
        phase = .connecting(connection, deadline: context.now + timeout)
        dialledAt = context.now
        handshakeError = nil
        beginOutage(at: context)
        return true
    }

    mutating func recordHandshakeError(_ text: String, on connection: ConnectionID) {
        if case .connecting(connection, _) = phase, handshakeError == nil { handshakeError = text }
    }

    mutating func becomeReady(_ connection: ConnectionID, at now: Instant) {
        phase = .ready(connection)
        connectedAt = now
        reportedOutage = nil
        endOutage()
    }

    mutating func beginStall(at context: borrowing Context) {
        if expectedBack == nil { expectedBack = context.now + context.policy.stallWait }
    }

    private mutating func beginOutage(at context: borrowing Context) {
        if expectedBack == nil { expectedBack = context.now + context.policy.connectTimeout }
    }

    mutating func endOutage() { expectedBack = nil }

    /// Plans the next dial. Returns whether to report the outage, because it has begun or is of another kind than before.
    mutating func backOff(reason: String, kind: Outage, at context: inout Context) -> Bool {
        if isReady, let connectedAt, Limits.isProven(connectedAt: connectedAt, at: context.now) { failures = 0 }
        let hasTimedOut = deadline <= context.now
        // The pause counts from the start of a dial, so that one which hangs does not cost a holder its time to reclaim.
        let pauseStart = isReady ? context.now : dialledAt
        let delay = min(Limits.reconnectDelay(after: failures, random: context.random()), context.policy.probeInterval)
        phase = .backingOff(until: max(pauseStart + delay, context.now))
        lastFailure = reason
        beginOutage(at: context)
        // A node that was never reached may have been down for long, so requests do not wait for it. A first dial that times out is
        // like a stall, because a server that hangs for a moment cannot answer the handshake.
        let wasNeverReached = connectedAt == nil && kind != .notReady && !hasTimedOut
        if isFirstDial, hasTimedOut { expectedBack = dialledAt + context.policy.stallWait }
        if kind == .denied || wasNeverReached { expectedBack = .distantPast }
        failures += 1
        isFirstDial = false
        let isNew = kind.reported != reportedOutage
        reportedOutage = kind.reported
        return isNew
    }

    mutating func close() {
        precondition(connection == nil, "a node is disconnected before it is closed")
        phase = .closed
    }
}
