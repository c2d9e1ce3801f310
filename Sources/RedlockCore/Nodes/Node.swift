/// The state machine for this client's connection to one node.
///
///     idle ──▶ starting ─────── a dial answers ──────▶ connected
///                 │                                     ▲    │
///                 │ the first dial       a dial answers │    │ reset, silent, replaced,
///                 │ fails or times out                  │    ▼ or no longer the primary
///                 └──────────────────────────────────▶ disconnected
///
/// A *dial* is an attempt to connect. A shutdown closes the connection and cancels the dials, and the node gets no
/// input after that. Requests, the backlog and `health` see the state through ``availability(at:)``.
///
/// Only this file changes the state. Node+Commands.swift sends commands and handles their replies, and
/// Node+Checks.swift checks the server's identity and clock.
///
/// Two parts are stored outside the state:
///
/// - The ``Dialer``, because a ``PrimaryCheck`` may open a second connection while the node is connected.
/// - ``NodeTrust``, because a quarantine outlives connections.
struct Node: Sendable {
    enum State: Sendable {
        case idle
        /// The first connection attempt is in progress. Commands wait until it finishes.
        case starting(until: Instant)
        case connected(OpenConnection)
        case disconnected(Downtime)
    }

    /// A period without a connection. It starts when a connection closes or the first connection attempt fails.
    struct Downtime: Sendable {
        /// The error message of the latest failure.
        let reason: String
        let kind: Outage
        let hasFailedDial: Bool
        /// The time until which requests wait for the node to reconnect.
        let expectedBack: Instant
    }

    let index: Int
    private(set) var state = State.idle
    var dialer: Dialer

    /// `inFlight` and `slowPeriod` belong to the current connection, and are reset when it closes. They are stored here
    /// for speed: inside the state enum, Swift would copy the whole ``OpenConnection`` on every vote.
    var inFlight = CommandsInFlight()
    var slowPeriod = SlowPeriod()

    /// When the client last closed a silent connection; the distant past if a grant or a renewal has succeeded since.
    var abandonedAt = Instant.distantPast

    var trust: NodeTrust
    var queued = QueuedCommands()
    var outbox = Outbox()
    var limit: InFlightLimit
    var listener: Listener
    /// Denied connections and denied acquires are tracked separately, because a node may accept the connection and
    /// still deny acquires.
    var connectionDenial = Denial()
    var acquireDenial = Denial()

    init(_ index: Int, policy: Policy) {
        self.index = index
        dialer = Dialer(node: index, role: .commands)
        trust = NodeTrust(node: index)
        limit = InFlightLimit(policy.inFlightLimit)
        listener = Listener(node: index)
    }

    var isConnected: Bool { if case .connected = state { true } else { false } }

    var connectionID: ConnectionID? { if case .connected(let connection) = state { connection.id } else { nil } }

    /// The payload of ``State/connected(_:)``. Accessing this property in any other state traps.
    var connection: OpenConnection {
        get {
            guard case .connected(let connection) = state else { preconditionFailure("the node is not connected") }
            return connection
        }
        set {
            precondition(isConnected, "the node is not connected")
            state = .connected(newValue)
        }
    }

    var downtime: Downtime? { if case .disconnected(let downtime) = state { downtime } else { nil } }
}

// MARK: - Availability

extension Node {
    /// Whether a node can vote now, and if not, when it is expected to vote again.
    struct Availability: Equatable, Sendable {
        enum Status: Equatable, Sendable {
            /// The node replies in time. A command may still have to wait for a ``PrimaryCheck``.
            case ready
            /// The first connection attempt is in progress. Commands wait until it finishes.
            case starting
            /// Commands to the node have timed out. Attempts skip the node, and other commands are queued until it has
            /// caught up.
            case stalled
            /// Commands to the node have timed out, and no reply at all has arrived for the whole late-reply timeout.
            case silent
            /// The node is not connected, so commands fail at once. Waiting for a reconnect could take long, and the
            /// attempt's keys on the other nodes would block other clients for that time.
            case down
            /// The node leads to the same server as another node, so it has no vote (see ``Alias``). Commands fail at
            /// once.
            case alias
        }

        let status: Status
        /// The time by which the node's outage is expected to end. There are two special values:
        ///
        /// - `distantPast`: there is no outage.
        /// - `distantFuture`: the node is not expected back, so requests do not wait for it.
        let expectedBy: Instant
        /// See ``NodeTrust/trustedFrom(_:)``.
        let trustedFrom: Instant

        /// The earliest time at which the node is expected to grant locks again, after any outage and quarantine.
        ///
        /// - Parameter limit: The end of the request's wait. It caps the expected end of a temporary outage, but not
        ///   the end of a quarantine.
        func grantsFrom(waitingUntil limit: Instant) -> Instant {
            expectedBy == .distantFuture ? expectedBy : max(min(expectedBy, limit), trustedFrom)
        }
    }

    /// Returns the node's current availability. Inlined, because this runs for every vote, and a call would copy the
    /// whole node.
    @inline(__always)
    func availability(at context: borrowing Context) -> Availability {
        let trustedFrom = trust.trustedFrom(context.policy)
        let now = context.now
        func result(_ status: Availability.Status, expectedBy end: Instant?) -> Availability {
            Availability(
                status: status, expectedBy: end.map { now < $0 ? $0 : .distantFuture } ?? .distantPast,
                trustedFrom: trustedFrom)
        }
        switch state {
        case .idle:
            return result(.down, expectedBy: .distantFuture)
        case .starting(let end):
            return result(.starting, expectedBy: end)
        case .disconnected(let downtime):
            return result(.down, expectedBy: downtime.expectedBack)
        case .connected where trust.alias != nil:
            return result(.alias, expectedBy: .distantFuture)
        case .connected(let connection):
            let outageStart = connection.unconfirmedSince ?? inFlight.outageStart(context.policy)
            // A ``PrimaryCheck`` may be slow to connect to a SQL server. If commands have waited longer than
            // `connectTimeout`, report a temporary outage. Requests then keep waiting instead of failing.
            let primaryCheckEnd = queued.since + context.policy.connectTimeout < now ? dialer.timeoutAt : nil
            let end = outageStart.map { $0 + context.policy.outageWindow } ?? primaryCheckEnd
            guard inFlight.isStalled else { return result(.ready, expectedBy: end) }
            let isSilent = inFlight.silentSince + context.policy.lateReplyTimeout <= context.now
            return result(isSilent ? .silent : .stalled, expectedBy: end)
        }
    }

    /// Runs after every input. Sends the queued commands that are ready, and updates `batch.hasAvailabilityChanged`.
    mutating func finishInput(
        availabilityBefore before: Availability, isWanted: (Purpose) -> Bool, into batch: inout Batch
    ) {
        sendQueued(isWanted: isWanted, into: &batch)
        if availability(at: batch.context) != before { batch.hasAvailabilityChanged = true }
    }
}

// MARK: - Connecting

extension Node {
    /// Starts the first connection attempt, if the node is idle.
    mutating func start(_ batch: inout Batch) {
        guard case .idle = state else { return }
        state = .starting(until: batch.now + batch.policy.dialTimeout(of: index))
        dialer.dial(&batch)
    }

    /// Handles the handshake of a new connection, whether for commands or for subscriptions. Ignores the handshake if
    /// the connection attempt was cancelled.
    mutating func handleHandshake(_ handshake: Handshake, on id: ConnectionID, into batch: inout Batch) {
        guard let dial = dialer.take(id, at: batch.context) else {
            return listener.handleHandshake(on: id, into: &batch)
        }
        switch handshake.primary(under: batch.policy) {
        case .failure(let error):
            handleFailure(
                of: dial, reason: error.text, kind: error.kind == .replica ? .turnedAway : .denied, into: &batch)
        case .success(let info):
            dialer.endAll(&batch)
            // If the node is already connected, this new connection was opened to check that the server is still the
            // primary. It cannot be a leftover reconnect attempt: those are cancelled when a connection opens.
            if isConnected { confirmOrDisconnect(by: dial, info: info, into: &batch) }
            // If the new connection will not be used for commands, `endDial` below closes it.
            if !isConnected { return select(dial, info: info, into: &batch) }
        }
        batch.directives.append(.endDial(node: index, id))
    }

    /// Starts to use a newly opened connection for the node's commands.
    private mutating func select(_ dial: Dial, info: ServerInfo, into batch: inout Batch) {
        batch.directives.append(.select(node: index, dial.id))
        state = .connected(OpenConnection(dial, at: batch.now))
        connectionDenial.recordAcceptance()
        batch.report(.connected(node: index))
        // The exact age of `info` is unknown, so assume the worst: the server produced it when the dial began.
        sendOpeningCommands(after: info, askedAt: dial.startedAt, into: &batch)
    }

    /// Handles a connection attempt that has exceeded its timeout. The attempt continues in the background. Meanwhile
    /// it counts as failed, unless the node is known to be slow to connect.
    private mutating func handleTimeout(of dial: Dial, into batch: inout Batch) {
        guard !dialer.isSlow else {
            trust.primaryCheck.recordDial(at: dial.startedAt)
            return fail(queued.markLate(), with: .timedOut, into: &batch)
        }
        let reason = [dial.error, "connection timed out"].compactMap(\.self).joined(separator: "; ")
        handleFailure(of: dial, reason: reason, kind: dial.error == nil ? .unreachable : .turnedAway, into: &batch)
    }

    /// Handles a failed connection attempt. If the attempt was a second connection for a ``PrimaryCheck``, only that
    /// check fails, and the node stays connected.
    private mutating func handleFailure(of dial: Dial, reason: String, kind: Outage, into batch: inout Batch) {
        trust.primaryCheck.recordDial(at: dial.startedAt)
        // A slow SQL server may reject a fresh dial because the earlier ones use up its connections. They still get
        // their time.
        guard !dialer.hasPending(before: dial) else { return dialer.backOff(from: dial.startedAt, at: &batch.context) }
        guard !isConnected else { return failPrimaryCheck(reason: reason, isDenied: kind == .denied, into: &batch) }
        fail(queued.removeAll(), with: .unreachable(reason), into: &batch)
        dialer.backOff(from: dial.startedAt, at: &batch.context)
        // Let requests wait for this node only if it is likely to come up soon: it has answered before, is starting up,
        // or is slow to connect.
        let hasTimedOut = dial.startedAt + batch.policy.dialTimeout(of: index) <= batch.now
        let isExpected = trust.lossTracker.seen != nil || kind == .notReady || hasTimedOut
        let end = downtime?.expectedBack ?? dial.startedAt + batch.policy.outageWindow
        becomeDisconnected(reason: reason, kind: kind, expectedBack: isExpected ? end : batch.now, into: &batch)
    }
}

// MARK: - Disconnecting

extension Node {
    /// Handles a closed connection or a failed connection attempt, whether for commands or for subscriptions.
    mutating func handleDisconnect(of id: ConnectionID, reason: String, kind: Outage, into batch: inout Batch) {
        if id == connectionID {
            endConnection(reason: reason, kind: kind, into: &batch)
        } else if let dial = dialer.take(id, at: batch.context) {
            handleFailure(of: dial, reason: reason, kind: kind, into: &batch)
        } else {
            listener.handleDisconnect(of: id, into: &batch)
        }
    }

    mutating func disconnect(reason: String, kind: Outage, discardUnsent: Bool = true, into batch: inout Batch) {
        guard let connectionID else { return }
        batch.directives.append(.disconnect(node: index, connectionID, discardUnsent: discardUnsent))
        endConnection(reason: reason, kind: kind, into: &batch)
    }

    /// The time from which the connection's silence counts toward closing it.
    ///
    /// While a SQL server holds commits back, as for a synchronous standby that is away, it still accepts connections
    /// and answers reads. Each connection falls silent at its first write, and keeps its session after it is closed.
    /// The rule: *close one silent connection, and another only after a grant or a renewal has succeeded, or after five
    /// minutes.* A dial that finds another server replaces any connection.
    func countedSilenceStart(_ policy: Policy) -> Instant {
        guard policy.stores[index].keepsAbandonedSessions else { return inFlight.silentSince }
        return max(inFlight.silentSince, abandonedAt + Limits.replacementInterval)
    }

    /// Closes a silent connection.
    mutating func abandon(reason: String, into batch: inout Batch) {
        abandonedAt = batch.now
        let cause = "; a commit may be waiting for a synchronous standby or for the disk"
        let text = batch.policy.stores[index].keepsAbandonedSessions ? reason + cause : reason
        disconnect(reason: text, kind: .unreachable, into: &batch)
    }

    private mutating func becomeDisconnected(
        reason: String, kind: Outage, expectedBack: Instant, into batch: inout Batch
    ) {
        if kind.reported != downtime?.kind.reported, !batch.isShuttingDown {
            batch.report(.disconnected(node: index, reason: reason, retryAt: dialer.retryAt))
        }
        if kind == .denied { connectionDenial.recordDenial(at: batch.now) } else { connectionDenial.forget() }
        let end = kind == .denied ? batch.now : expectedBack
        state = .disconnected(Downtime(reason: reason, kind: kind, hasFailedDial: !isConnected, expectedBack: end))
    }

    /// Cleans up after the command connection has closed.
    private mutating func endConnection(reason: String, kind: Outage, into batch: inout Batch) {
        // Close the node's other connections too, because the same fault may have broken them silently.
        dialer.endAll(&batch)
        listener.stop(&batch)
        dialer.backOff(afterConnectionSince: connection.openedAt, at: &batch.context)
        let outageStart = inFlight.outageStart(batch.policy) ?? batch.now
        becomeDisconnected(
            reason: reason, kind: kind, expectedBack: outageStart + batch.policy.outageWindow, into: &batch)
        limit.reset()
        acquireDenial.forget()
        trust.names.recordDisconnection(at: batch.now, remembering: batch.policy.quarantine.outlastingDefaultTTL)
        outbox.forgetOldWrites(at: min(inFlight.waitingSince, batch.now))
        slowPeriod = SlowPeriod()
        let unanswered = exchange(&inFlight, with: CommandsInFlight()).commands
        for pending in unanswered { keepUnanswered(pending, into: &batch) }
        fail(unanswered + queued.removeAll(), with: .connectionLost(reason), into: &batch)
    }

    /// Disconnects from the node permanently. All unanswered commands fail.
    mutating func close(_ batch: inout Batch) {
        // Resend the unanswered releases with the full script source. If the server has not cached the script, the
        // originals fail with NOSCRIPT, and this client cannot retry them after it has shut down.
        for pending in inFlight.commands
        where pending.command.isRelease && pending.command.scriptMode != .source {
            batch.directives.append(.send(pending.content.withScriptSource.command, to: index))
        }
        disconnect(reason: "shut down", kind: .unreachable, discardUnsent: false, into: &batch)
        dialer.endAll(&batch)
        fail(queued.removeAll(), with: .unreachable("shut down"), into: &batch)
        outbox = Outbox()
    }
}

// MARK: - Time

extension Node {
    /// Returns the time at which ``handleNextDue(isHolding:receivedUntil:into:)`` must next be called.
    ///
    /// - Parameter isHolding: Whether this client holds a lease. If so, the server is checked periodically, even while
    ///   no lock commands are sent.
    func deadline(isHolding: Bool, policy: Policy) -> Instant {
        let ofDials = min(
            min(dialer.lateAt ?? .distantFuture, dialer.timeoutAt ?? .distantFuture), dialer.expiry(policy))
        let inAnyState = min(ofDials, min(trust.aliasEnd, outbox.unreplicatedUntil ?? .distantFuture))
        switch state {
        case .idle: return .distantFuture
        case .starting: return inAnyState
        case .disconnected: return min(inAnyState, dialer.lateAt ?? dialer.retryAt)
        case .connected:
            let timeout = min(inFlight.nextTimeout, countedSilenceStart(policy) + policy.silenceTimeout)
            return min(
                min(inAnyState, timeout), min(retryDeadline, checkDeadline(isHolding: isHolding, policy: policy)))
        }
    }

    /// Handles one due timer, so that the caller can process the effects before the next one. Returns false if nothing
    /// more is due.
    ///
    /// - Parameter receivedUntil: The time up to which replies have been read. A command with a later deadline does not
    ///   time out yet, because its reply may have arrived and still be unread.
    mutating func handleNextDue(isHolding: Bool, receivedUntil: Instant, into batch: inout Batch) -> Bool {
        if let end = outbox.unreplicatedUntil, end <= batch.now { outbox.unreplicatedUntil = nil }
        dialer.markLate(at: receivedUntil)
        if let dial = dialer.markTimedOut(at: receivedUntil) {
            handleTimeout(of: dial, into: &batch)
        } else if dialer.expiry(batch.policy) <= receivedUntil {
            dialer.endOldest(&batch)
        } else if isConnected {
            return handleConnectionTimer(isHolding: isHolding, receivedUntil: receivedUntil, into: &batch)
        } else if downtime != nil, dialer.lateAt == nil, dialer.retryAt <= batch.now {
            dialer.dial(&batch)
        } else {
            return false
        }
        return true
    }

    private mutating func handleConnectionTimer(isHolding: Bool, receivedUntil: Instant, into batch: inout Batch)
        -> Bool
    {
        if inFlight.nextTimeout <= receivedUntil {
            timeOutNextCommand(&batch)
        } else if countedSilenceStart(batch.policy) + batch.policy.silenceTimeout <= receivedUntil {
            abandon(reason: "the server stopped responding", into: &batch)
        } else {
            sendDueChecks(isHolding: isHolding, into: &batch)
            if retryDeadline <= batch.now { resend(outbox.takeRetries(at: batch.now), into: &batch) }
            return false
        }
        return true
    }
}
