/// One node, as this client knows it: a state machine.
///
///     idle ──▶ starting ─────── a dial answers ──────▶ connected
///                 │                                     ▲    │
///                 │ the first dial       a dial answers │    │ reset, silent, replaced,
///                 │ fails or is late                    │    ▼ or no longer the primary
///                 └──────────────────────────────────▶ disconnected
///
/// A shutdown ends the connection and the dials, and no input follows it. Only this file changes the state. ``availability(for:at:)`` says what a state means
/// for requests, the backlog and `health`. The ``Dialer`` is beside the state, because a connected node is dialled too.
///
/// The two files beside this one work within a state: Node+Commands.swift sends commands and takes their answers, and Node+Checks.swift
/// checks the server's identity and clock. ``NodeTrust`` is independent of the state, because a quarantine outlives connections.
struct Node: Sendable {
    enum State: Sendable {
        case idle
        /// Commands wait for the first dial of this process.
        case starting(until: Instant)
        case connected(OpenConnection)
        case disconnected(Downtime)
    }

    /// The time from the end of a connection, or from the failure of the first dial, until the next connection.
    struct Downtime: Sendable {
        /// The latest failure.
        let reason: String
        let kind: Outage
        let hasFailedDial: Bool
        /// Until when requests wait for the node.
        let expectedBack: Instant
    }

    let index: Int
    private(set) var state = State.idle
    var dialer: Dialer

    /// These two end with the connection. They are not in its payload, because every vote changes them, and Swift would copy the payload.
    var inFlight = CommandsInFlight()
    var slowPeriod = SlowPeriod()

    var trust: NodeTrust
    var queued = QueuedCommands()
    var outbox = Outbox()
    var limit: InFlightLimit
    var listener: Listener
    /// A node may accept a connection, and still deny the acquires on it.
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

    /// The payload of ``State/connected(_:)``. It is an error to use it in another state.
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
    /// What a node can do for a lock, now and soon.
    struct Availability: Equatable, Sendable {
        enum Status: Equatable, Sendable {
            /// The node answers in time. A vote may still have to wait for a ``PrimaryCheck``.
            case ready
            /// Commands wait for the first dial of this process.
            case starting
            /// The node has late commands. Attempts leave it out, and other votes wait until it has caught up.
            case stalled
            /// The node is stalled, and has not answered anything for the whole patience.
            case silent
            /// Votes fail at once. That includes a redial, which may hang: an attempt that waited for it would keep its keys on the
            /// other nodes meanwhile.
            case down
            /// Votes fail at once, because the server has its vote under another name.
            case alias
        }

        let status: Status
        /// Until when requests wait for the node. It is the distant past if nothing holds the node up, and the distant future if
        /// requests have given up.
        let expectedBy: Instant
        /// See ``NodeTrust/grantsCountFrom(for:at:)``.
        let trustedFrom: Instant

        /// From when a request expects the node to grant, if it can wait until `limit`. An outage may end at any moment, so it is worth a
        /// part of the wait. A quarantine never ends early.
        func grantsFrom(waitingUntil limit: Instant) -> Instant {
            expectedBy == .distantFuture ? expectedBy : max(min(expectedBy, limit), trustedFrom)
        }
    }

    /// Inlined, because every vote needs it, and a call copies the whole node.
    @inline(__always)
    func availability(for workload: Workload = .request, at context: borrowing Context) -> Availability {
        let trustedFrom = trust.grantsCountFrom(for: workload, at: context)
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
            // On a SQL server, commands wait for a confirmation beyond the connect timeout.
            let primaryCheckEnd = queued.since + context.policy.connectTimeout < now ? dialer.lateAt : nil
            let end = outageStart.map { $0 + context.policy.outageWindow } ?? primaryCheckEnd
            guard inFlight.isStalled else { return result(.ready, expectedBy: end) }
            let isSilent = inFlight.silentSince + context.policy.lateReplyTimeout <= context.now
            return result(isSilent ? .silent : .stalled, expectedBy: end)
        }
    }

    /// Sends what an input has made possible, and announces a change of the availability for jobs. They have the longest quarantine, so
    /// their availability shows every change.
    mutating func finishInput(
        availabilityBefore before: Availability, isWanted: (Purpose) -> Bool, into batch: inout Batch
    ) {
        sendQueued(isWanted: isWanted, into: &batch)
        if availability(for: .longestJob, at: batch.context) != before { batch.hasAvailabilityChanged = true }
    }
}

// MARK: - Connecting

extension Node {
    /// idle → starting
    mutating func start(_ batch: inout Batch) {
        guard case .idle = state else { return }
        state = .starting(until: batch.now + batch.policy.dialTimeout(of: index))
        dialer.dial(&batch)
    }

    /// Takes the handshake of any of the node's dials. Those that were given up are ignored.
    mutating func handleHandshake(_ handshake: Handshake, on id: ConnectionID, into batch: inout Batch) {
        guard let dial = dialer.take(id, at: batch.context) else {
            return listener.handleHandshake(on: id, into: &batch)
        }
        switch handshake.primary {
        case .failure(let error):
            handleFailure(
                of: dial, reason: error.text, kind: error.kind == .replica ? .turnedAway : .denied, into: &batch)
        case .success(let info):
            dialer.endAll(&batch)
            // Dials end whenever a connection begins or ends, so this one began in the present state.
            let canSelect = !isConnected || batch.policy.stores[index].canSelectAnyDial
            if isConnected { confirmOrDisconnect(by: dial, info: info, into: &batch) }
            // A dial that is not selected is closed below.
            guard canSelect, !isConnected else { break }
            guard let permission = info.missingPermission, batch.policy.quarantines else {
                return select(dial, info: info, into: &batch)
            }
            let reason = "this user cannot detect restarts and failovers; add \(permission) to its ACL"
            handleFailure(of: dial, reason: reason, kind: .denied, into: &batch)
        }
        batch.directives.append(.endDial(node: index, id))
    }

    /// starting or disconnected → connected
    private mutating func select(_ dial: Dial, info: ServerInfo, into batch: inout Batch) {
        batch.directives.append(.select(node: index, dial.id))
        state = .connected(OpenConnection(dial, at: batch.now))
        connectionDenial.recordAcceptance()
        batch.report(.connected(node: index))
        // The server may have described itself long before its answer arrived.
        sendOpeningCommands(after: info, askedAt: dial.startedAt + info.lookupTime, into: &batch)
    }

    /// A late dial counts as failed although it stays open, unless the node is known to answer dials late.
    private mutating func handleLate(_ dial: Dial, into batch: inout Batch) {
        guard !dialer.isSlow else {
            trust.primaryCheck.recordDial(at: dial.startedAt)
            return fail(queued.markLate(), with: .timedOut, into: &batch)
        }
        let reason = [dial.error, "connection timed out"].compactMap(\.self).joined(separator: "; ")
        handleFailure(of: dial, reason: reason, kind: dial.error == nil ? .unreachable : .turnedAway, into: &batch)
    }

    /// starting or disconnected → disconnected. An open connection stays.
    private mutating func handleFailure(of dial: Dial, reason: String, kind: Outage, into batch: inout Batch) {
        trust.primaryCheck.recordDial(at: dial.startedAt)
        guard !isConnected else { return failPrimaryCheck(reason: reason, isDenied: kind == .denied, into: &batch) }
        fail(queued.removeAll(), with: .unreachable(reason), into: &batch)
        dialer.backOff(from: dial.startedAt, at: &batch.context)
        // A node that was never reached may have been down for long, unless it is starting, or hangs and cannot answer the handshake.
        let isLate = dial.startedAt + batch.policy.dialTimeout(of: index) <= batch.now
        let isExpected = trust.lossTracker.seen != nil || kind == .notReady || isLate
        let end = downtime?.expectedBack ?? dial.startedAt + batch.policy.outageWindow
        becomeDisconnected(reason: reason, kind: kind, expectedBack: isExpected ? end : batch.now, into: &batch)
    }
}

// MARK: - Disconnecting

extension Node {
    /// Takes the end of any of the node's connections and dials.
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

    /// connected → disconnected
    private mutating func endConnection(reason: String, kind: Outage, into batch: inout Batch) {
        // The cause may have ended the other connections too, and nothing would show that.
        dialer.endAll(&batch)
        listener.stop(&batch)
        dialer.backOff(afterConnectionSince: connection.openedAt, at: &batch.context)
        let outageStart = inFlight.outageStart(batch.policy) ?? batch.now
        becomeDisconnected(
            reason: reason, kind: kind, expectedBack: outageStart + batch.policy.outageWindow, into: &batch)
        limit.reset()
        acquireDenial.forget()
        trust.names.recordDisconnection(at: batch.now, remembering: batch.policy.times.recovery)
        outbox.forgetOldWrites(at: min(inFlight.waitingSince, batch.now))
        slowPeriod = SlowPeriod()
        let unanswered = exchange(&inFlight, with: CommandsInFlight()).commands
        for pending in unanswered { keepUnanswered(pending, into: &batch) }
        fail(unanswered + queued.removeAll(), with: .connectionLost(reason), into: &batch)
    }

    /// Ends the connection and the dials for good. Unanswered commands fail.
    mutating func close(_ batch: inout Batch) {
        // If the server lacks their script, nobody will be there to send them again.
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
    /// When the node next needs ``handleNextDue(isHolding:receivedUntil:into:)``.
    ///
    /// - Parameter isHolding: Whether this client holds a lease. If so, the server is checked although no vote is being sent.
    func deadline(isHolding: Bool, policy: Policy) -> Instant {
        let ofDials = min(dialer.lateAt ?? .distantFuture, dialer.expiry(policy))
        let inAnyState = min(ofDials, min(trust.deadline, outbox.unreplicatedUntil ?? .distantFuture))
        switch state {
        case .idle: return .distantFuture
        case .starting, .disconnected: return min(inAnyState, dialer.lateAt ?? dialer.retryAt)
        case .connected:
            let timeout = min(nextTimeout(policy), inFlight.silenceDeadline(policy))
            return min(
                min(inAnyState, timeout), min(retryDeadline, checkDeadline(isHolding: isHolding, policy: policy)))
        }
    }

    /// Does one thing that is due, so that its consequences are known before the next. Returns false if nothing is left.
    ///
    /// - Parameter receivedUntil: Answers that arrived after this instant may be unread, so nothing later counts as timed out.
    mutating func handleNextDue(isHolding: Bool, receivedUntil: Instant, into batch: inout Batch) -> Bool {
        if let end = outbox.unreplicatedUntil, end <= batch.now { outbox.unreplicatedUntil = nil }
        if trust.endQuarantineIfOver(at: batch.now) { batch.report(.quarantineOver(node: index)) }
        if let dial = dialer.markLate(at: receivedUntil) {
            handleLate(dial, into: &batch)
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
        if nextTimeout(batch.policy) <= receivedUntil {
            timeOutNextCommand(&batch)
        } else if inFlight.silenceDeadline(batch.policy) <= receivedUntil {
            disconnect(reason: "the server stopped responding", kind: .unreachable, into: &batch)
        } else {
            sendDueChecks(isHolding: isHolding, into: &batch)
            if retryDeadline <= batch.now { resend(outbox.takeRetries(at: batch.now), into: &batch) }
            return false
        }
        return true
    }
}
