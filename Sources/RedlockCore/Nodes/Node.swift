/// One node, as this client knows it: a state machine.
///
///                  dial                 handshake
///     idle ───────────────▶ connecting ───────────▶ connected
///                             ▲    │                    │
///               backoff ends  │    │ refused, denied    │ reset, silent, replaced,
///                             │    ▼ or timed out       │ or no longer the primary
///                          disconnected ◀───────────────┘
///
/// A shutdown leads from every state to `closed`. Only this file changes the state. ``availability(for:at:)`` says what a state means
/// for requests, the backlog and `health`.
///
/// The two files beside this one work within a state: Node+Commands.swift sends commands and takes their answers, and Node+Checks.swift
/// checks the server's identity and clock. ``NodeTrust`` is independent of the state, because a quarantine outlives connections.
struct Node: Sendable {
    enum Link: Sendable {
        case idle
        /// The first dial of a process follows no downtime.
        case connecting(Dial, after: Downtime?)
        case connected(OpenConnection)
        case disconnected(Downtime, retryAt: Instant)
        case closed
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
    private(set) var link = Link.idle
    private var backoff = ReconnectBackoff()
    private var lastConnectionID = ConnectionID(number: 0)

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
        trust = NodeTrust(node: index)
        limit = InFlightLimit(policy.inFlightLimit)
        listener = Listener(node: index)
    }

    var isConnected: Bool { if case .connected = link { true } else { false } }

    /// The payload of ``Link/connected(_:)``. It is an error to use it in another state.
    var connection: OpenConnection {
        get {
            guard case .connected(let connection) = link else { preconditionFailure("the node is not connected") }
            return connection
        }
        set {
            precondition(isConnected, "the node is not connected")
            link = .connected(newValue)
        }
    }

    /// The connection for commands, whether it is open or being dialled.
    private var connectionID: ConnectionID? {
        switch link {
        case .connecting(let dial, _): dial.id
        case .connected(let connection): connection.id
        case .idle, .disconnected, .closed: nil
        }
    }

    var downtime: Downtime? {
        switch link {
        case .connecting(_, let downtime): downtime
        case .disconnected(let downtime, _): downtime
        case .idle, .connected, .closed: nil
        }
    }

    mutating func newDial(at now: Instant, timeout: Nanoseconds) -> Dial {
        lastConnectionID = ConnectionID(number: lastConnectionID.number + 1)
        return Dial(id: lastConnectionID, startedAt: now, deadline: now + timeout)
    }
}

// MARK: - Availability

extension Node {
    /// What a node can do for a lock, now and soon.
    struct Availability: Equatable, Sendable {
        enum Status: Equatable, Sendable {
            /// The node answers in time. A vote may still have to wait for a ``Confirmation``.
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
        switch link {
        case .idle, .closed:
            return result(.down, expectedBy: .distantFuture)
        case .connecting(let dial, after: nil):
            return result(.starting, expectedBy: dial.deadline)
        case .connecting(_, after: let downtime?), .disconnected(let downtime, _):
            return result(.down, expectedBy: downtime.expectedBack)
        case .connected where trust.alias != nil:
            return result(.alias, expectedBy: .distantFuture)
        case .connected(let connection):
            let outageStart = connection.unconfirmedSince ?? inFlight.outageStart(context.policy)
            let end =
                connection.slowConfirmationEnd(queuedSince: queued.since, at: context)
                ?? outageStart.map { $0 + context.policy.outageWindow }
            guard inFlight.isStalled else { return result(.ready, expectedBy: end) }
            let isSilent = inFlight.silentSince + context.policy.patience <= context.now
            return result(isSilent ? .silent : .stalled, expectedBy: end)
        }
    }

    /// Sends what an input has made possible, and announces a change of the availability for jobs. They have the longest quarantine, so
    /// their availability shows every change.
    mutating func finishInput(
        availabilityBefore before: Availability, isWanted: (Purpose) -> Bool, into batch: inout Batch
    ) {
        sendQueued(isWanted: isWanted, into: &batch)
        if availability(for: .job, at: batch.context) != before { batch.hasAvailabilityChanged = true }
    }
}

// MARK: - Connecting

extension Node {
    /// idle or disconnected → connecting
    mutating func dial(_ batch: inout Batch) {
        guard connectionID == nil else { return }
        // A slow server gets no more time. It may have been replaced, and a dial that hangs uses up the holders' time to reclaim.
        let dial = newDial(at: batch.now, timeout: batch.policy.dialTimeout(of: index))
        link = .connecting(dial, after: downtime)
        batch.directives.append(.connect(node: index, dial.id))
    }

    mutating func recordHandshakeError(_ text: String, on id: ConnectionID) {
        guard case .connecting(var dial, let downtime) = link, dial.id == id, dial.error == nil else { return }
        dial.error = text
        link = .connecting(dial, after: downtime)
    }

    /// Takes the handshake of any of the node's dials. Those that were given up are ignored.
    mutating func handleHandshake(_ handshake: Handshake, on id: ConnectionID, into batch: inout Batch) {
        switch link {
        case .connecting(let dial, _) where dial.id == id: finish(dial, with: handshake, into: &batch)
        case .connected where connection.confirmationDial?.id == id: finishConfirmation(with: handshake, into: &batch)
        default: listener.handleHandshake(on: id, into: &batch)
        }
    }

    /// connecting → connected or disconnected
    private mutating func finish(_ dial: Dial, with handshake: Handshake, into batch: inout Batch) {
        switch handshake.primary {
        case .failure(let error):
            disconnect(reason: error.text, kind: error.kind == .replica ? .turnedAway : .denied, into: &batch)
        case .success(let facts):
            if let permission = facts.missingPermission, batch.policy.quarantines {
                let reason = "this user cannot detect restarts and failovers; add \(permission) to its ACL"
                return disconnect(reason: reason, kind: .denied, into: &batch)
            }
            link = .connected(OpenConnection(dial, at: batch.now))
            connectionDenial.recordAcceptance()
            batch.report(.connected(node: index))
            sendOpeningCommands(after: facts, askedAt: dial.startedAt + facts.lookupTime, into: &batch)
        }
    }
}

// MARK: - Disconnecting

extension Node {
    /// Takes the end of any of the node's connections and dials.
    mutating func handleDisconnect(of id: ConnectionID, reason: String, kind: Outage, into batch: inout Batch) {
        if id == connectionID {
            becomeDisconnected(reason: reason, kind: kind, into: &batch)
        } else if isConnected, id == connection.confirmationDial?.id {
            failConfirmation(reason: reason, isDenied: kind == .denied, into: &batch)
        } else if id == listener.connectionID {
            listener.backOff(&batch)
        }
    }

    /// Closes the connection, or gives up the dial.
    mutating func disconnect(reason: String, kind: Outage, discardUnsent: Bool = true, into batch: inout Batch) {
        guard let connectionID else { return }
        batch.directives.append(.disconnect(node: index, connectionID, discardUnsent: discardUnsent))
        becomeDisconnected(reason: reason, kind: kind, into: &batch)
    }

    /// connecting or connected → disconnected
    private mutating func becomeDisconnected(reason: String, kind: Outage, into batch: inout Batch) {
        let next = Downtime(
            reason: reason, kind: kind, hasFailedDial: !isConnected,
            expectedBack: expectedBack(after: kind, at: batch.context))
        var pauseStart = batch.now
        if case .connecting(let dial, _) = link {
            // A dial that has hung is repeated at once, so that it does not cost a holder its time to reclaim.
            pauseStart = dial.startedAt
            fail(queued.removeAll(), with: .unreachable(reason), into: &batch)
        } else {
            endConnection(reason: reason, into: &batch)
        }
        let pause = min(backoff.nextDelay(random: batch.context.random()), batch.policy.probeInterval)
        let retryAt = max(pauseStart + pause, batch.now)
        if kind.reported != downtime?.kind.reported, !batch.isShuttingDown {
            batch.report(.disconnected(node: index, reason: reason, retryAt: retryAt))
        }
        if kind == .denied { connectionDenial.recordDenial(at: batch.now) } else { connectionDenial.forget() }
        // Last, because everything above reads the state that ends.
        link = .disconnected(next, retryAt: retryAt)
    }

    /// Until when requests wait for a node whose connection or dial ends now.
    private func expectedBack(after kind: Outage, at context: borrowing Context) -> Instant {
        guard kind != .denied else { return context.now }
        guard case .connecting(let dial, let downtime) = link else {
            return (inFlight.outageStart(context.policy) ?? context.now) + context.policy.outageWindow
        }
        // A node that was never reached may have been down for long, unless it is starting, or hangs and cannot answer the handshake.
        guard trust.memory.seen != nil || kind == .notReady || dial.deadline <= context.now else { return context.now }
        return downtime?.expectedBack ?? dial.startedAt + context.policy.outageWindow
    }

    private mutating func endConnection(reason: String, into batch: inout Batch) {
        endConfirmation(&batch)
        // The cause may have ended the subscription connection too, and nothing would show that.
        listener.stop(&batch)
        backoff.recordConnection(lasting: batch.now - connection.openedAt)
        limit.reset()
        acquireDenial.forget()
        trust.names.recordDisconnection(at: batch.now, remembering: batch.policy.times.recovery)
        outbox.forgetOldWrites(at: min(inFlight.waitingSince, batch.now))
        slowPeriod = SlowPeriod()
        let unanswered = exchange(&inFlight, with: CommandsInFlight()).commands
        for pending in unanswered { keepUnanswered(pending, into: &batch) }
        fail(unanswered + queued.removeAll(), with: .connectionLost(reason), into: &batch)
    }

    /// any state → closed. Unanswered commands fail.
    mutating func close(_ batch: inout Batch) {
        // If the server lacks their script, nobody will be there to send them again.
        for pending in inFlight.commands
        where pending.command.isRelease && pending.command.scriptMode != .source {
            batch.directives.append(.send(pending.content.withScriptSource.command, to: index))
        }
        disconnect(reason: "shut down", kind: .unreachable, discardUnsent: false, into: &batch)
        outbox = Outbox()
        link = .closed
    }
}

// MARK: - Time

extension Node {
    /// When the node next needs ``handleNextDue(isHolding:receivedUntil:into:)``.
    ///
    /// - Parameter isHolding: Whether this client holds a lease. If so, the server is checked although no vote is being sent.
    func deadline(isHolding: Bool, policy: Policy) -> Instant {
        let inAnyState = min(trust.deadline, outbox.unreplicatedUntil ?? .distantFuture)
        switch link {
        case .idle, .closed: return .distantFuture
        case .connecting(let dial, _): return min(inAnyState, dial.deadline)
        case .disconnected(_, let retryAt): return min(inAnyState, retryAt)
        case .connected:
            let timeout = min(inFlight.nextTimeout, inFlight.silenceDeadline(policy))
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
        if isConnected {
            return handleConnectionTimer(isHolding: isHolding, receivedUntil: receivedUntil, into: &batch)
        }
        switch link {
        case .disconnected(_, let retryAt) where retryAt <= batch.now:
            dial(&batch)
        case .connecting(let dial, _) where dial.deadline <= batch.now:
            let reason = [dial.error, "connection timed out"].compactMap(\.self).joined(separator: "; ")
            disconnect(reason: reason, kind: dial.error == nil ? .unreachable : .turnedAway, into: &batch)
        default: return false
        }
        return true
    }

    private mutating func handleConnectionTimer(isHolding: Bool, receivedUntil: Instant, into batch: inout Batch)
        -> Bool
    {
        if inFlight.nextTimeout <= receivedUntil {
            timeOutNextCommand(&batch)
        } else if let dial = connection.confirmationDial, dial.deadline <= receivedUntil {
            failConfirmation(reason: "connection timed out", into: &batch)
        } else if inFlight.silenceDeadline(batch.policy) <= receivedUntil {
            disconnect(reason: "it stopped answering", kind: .unreachable, into: &batch)
        } else {
            sendDueChecks(isHolding: isHolding, into: &batch)
            if retryDeadline <= batch.now { resend(outbox.takeRetries(at: batch.now), into: &batch) }
            return false
        }
        return true
    }
}
