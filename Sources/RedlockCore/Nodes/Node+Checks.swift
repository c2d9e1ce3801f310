// The three checks that the client runs on a connected node:
//
// - A *clock sample* reads the server's time (``ClockWatch``).
// - A *probe* reads the server's identity and data-loss marker (``DataLossTracker``).
// - A ``PrimaryCheck`` tests whether a new connection reaches the same server.
//
// The rule: *when a check is due, send it just before the next lock command, so that its reply arrives before the
// vote.* A timer also sends checks while the client depends on the server, for example for a lease.
//
// Clock samples and probes pause while a node is stalled (not replying in time). They would only add to its load.
//
// All methods here require the state `connected`, so a method that disconnects must return at once.

extension Node {
    private func isWatched(isHolding: Bool, policy: Policy) -> Bool {
        isHolding || inFlight.isStalled || !queued.isEmpty || outbox.unreplicatedUntil != nil
            || trust.isInFirstQuarantine(at: connection.probedAt, policy: policy)
    }

    func checkDeadline(isHolding: Bool, policy: Policy) -> Instant {
        guard isWatched(isHolding: isHolding, policy: policy) else { return .distantFuture }
        let next = min(primaryCheckDeadline(isHolding: isHolding, policy: policy), probeDeadline(policy))
        return min(next, isHolding ? sampleDeadline(policy) : .distantFuture)
    }

    mutating func sendDueChecks(isHolding: Bool, into batch: inout Batch) {
        guard isWatched(isHolding: isHolding, policy: batch.policy) else { return }
        confirmIfDue(isHolding: isHolding, into: &batch)
        if isHolding, sampleDeadline(batch.policy) <= batch.now { sampleClock(&batch) }
        probeIfDue(into: &batch)
    }

    mutating func sendChecks(before vote: PendingCommand.Content, into batch: inout Batch) {
        if sampleDeadline(batch.policy) <= batch.now { sampleClock(&batch) }
        // Check the server for data loss before a renewal or a follower's read, unless the last check is very recent.
        // If the key is missing, the client then knows whether a data loss explains that.
        let expectsKey = if case .follow = vote.purpose { true } else { vote.command.isExtension }
        probeIfDue(maximumAge: expectsKey ? Limits.probeIntervalOfRenewals : .forever, into: &batch)
        confirmIfDue(isHolding: vote.command.isExtension, into: &batch)
    }

    /// Processes the handshake of a new connection, and sends the first commands. Unanswered releases from the
    /// ``Outbox`` are sent before any command that may set a key.
    mutating func sendOpeningCommands(after info: ServerInfo, askedAt: Instant, into batch: inout Batch) {
        let lastChange = trust.lossTracker.changeSeenAt
        let markerChange = observe(info, isHandshake: true, askedAt: askedAt, into: &batch)
        trust.primaryCheck.confirm(at: askedAt)
        if let name = info.name {
            trust.names.recordConnection(
                to: name, at: batch.now, remembering: batch.policy.quarantine.outlastingDefaultTTL)
        }
        if batch.policy.watchesClocks { sampleClock(&batch) }
        if let markerChange { writeMarker(markerChange, into: &batch) }
        resend(outbox.takeUnanswered(at: batch.now), into: &batch)
        handleDataLoss(since: lastChange, into: &batch)
    }

    /// Handles the reply to a clock query, an identity query, or a write of the ``DataLossMarker``. Ignores other
    /// replies.
    mutating func handleCheck(_ sent: PendingCommand, answer: Answer, into batch: inout Batch) {
        switch sent.command.operation {
        case .ask(.clock):
            if let gain = trust.compareClock(answer, sentAt: sent.sentAt, into: &batch) {
                batch.post(.keysShortened(by: gain), of: index)
            }
        case .ask(.identity), .ask(.persistence): handleProbe(answer, sentAt: sent.sentAt, into: &batch)
        case .replaceMarker where sent.purpose == .none:
            if case .failed(let error) = answer {
                trust.recordWriteError(error.text, isDenied: error.kind == .denied, into: &batch)
            }
        default: break
        }
    }

    private mutating func send(_ command: Command, into batch: inout Batch) {
        send(PendingCommand.Content(command), into: &batch)
    }
}

// MARK: - Clock samples

extension Node {
    private func sampleDeadline(_ policy: Policy) -> Instant {
        policy.watchesClocks && !inFlight.isStalled ? trust.clock.due : .distantFuture
    }

    /// Samples the node's clock if a sample is due, even if `watchesClocks` is off. The client needs the nodes' time to
    /// order the entries in wait queues.
    mutating func sampleClockForOrder(_ batch: inout Batch) {
        if trust.clock.due <= batch.now { sampleClock(&batch) }
    }

    private mutating func sampleClock(_ batch: inout Batch) {
        trust.clock.recordSampleSent(at: batch.now)
        send(Command(asking: .clock), into: &batch)
    }
}

// MARK: - Probes

extension Node {
    private func probeDeadline(_ policy: Policy, maximumAge: Nanoseconds = .forever) -> Instant {
        policy.quarantines && !inFlight.isStalled
            ? connection.probedAt + min(policy.probeInterval, maximumAge) : .distantFuture
    }

    mutating func probeIfDue(maximumAge: Nanoseconds = .forever, into batch: inout Batch) {
        guard probeDeadline(batch.policy, maximumAge: maximumAge) <= batch.now else { return }
        connection.probedAt = batch.now
        send(Command(asking: .identity), into: &batch)
    }

    /// Schedules the next probe (a check of the server's identity and data-loss marker) to run immediately.
    mutating func hurryProbe(at context: borrowing Context) {
        connection.probedAt = context.now - context.policy.probeInterval
    }

    /// Handles the reply to a probe. Disconnects if the server can no longer grant locks, or if a proxy now routes the
    /// connection to a different server.
    private mutating func handleProbe(_ answer: Answer, sentAt: Instant, into batch: inout Batch) {
        guard case .identity(let handshake) = answer else { return trust.primaryCheck.dropEvidence() }
        switch handshake.primary {
        case .failure(let error):
            disconnect(reason: error.text, kind: .turnedAway, into: &batch)
        case .success(let info) where info.name != trust.lossTracker.seen?.name:
            disconnect(reason: "the connection now reaches a different server", kind: .turnedAway, into: &batch)
        case .success(let info):
            outbox.forgetOldWrites(at: sentAt)
            let lastChange = trust.lossTracker.changeSeenAt
            let markerChange = observe(info, isHandshake: false, askedAt: sentAt, into: &batch)
            if !trust.needsPrimaryCheck(batch.policy) { trust.primaryCheck.confirm(at: sentAt) }
            // The client writes the data-loss marker, and then reads it back with a probe. If the write failed, leave
            // the retry to the next regular probe. Retrying now would loop forever on a node that rejects writes.
            let wasReadBack = exchange(&connection.isReadingBack, with: false)
            if let markerChange, !wasReadBack { writeMarker(markerChange, into: &batch) }
            handleDataLoss(since: lastChange, into: &batch)
            forgetFailedPrimaryChecks(at: batch.context)
        }
    }

    private mutating func observe(_ info: ServerInfo, isHandshake: Bool, askedAt: Instant, into batch: inout Batch)
        -> Command?
    {
        let markerChange = trust.observe(info, isHandshake: isHandshake, askedAt: askedAt, into: &batch)
        if trust.primaryCheck.hasEvidence { outbox.unreplicatedUntil = nil }
        return markerChange
    }

    /// Writes the data-loss marker and reads it back, because another client may have written a marker first.
    private mutating func writeMarker(_ change: Command, into batch: inout Batch) {
        connection.isReadingBack = true
        send(change, into: &batch)
        send(Command(asking: .identity), into: &batch)
    }

    /// Reacts to a data loss, if the last handshake or probe has revealed one. First resends the recent writes, and
    /// then tells the holders to reclaim their keys.
    ///
    /// The order matters: a lost release leaves the previous holder's key on the node. The resent release must delete
    /// that key first.
    private mutating func handleDataLoss(since lastChange: Instant, into batch: inout Batch) {
        guard batch.policy.quarantines, lastChange < trust.lossTracker.changeSeenAt else { return }
        resend(outbox.takeAnswered(), into: &batch)
        batch.post(.keysShortened(by: .forever), of: index)
    }
}

// MARK: - Primary checks

extension Node {
    /// The instant from which a silent connection may be replaced. If the server answers on a connection that was
    /// started after this instant, the silent connection is considered dead. A NAT may have dropped it, for example.
    private func replaceableFrom(_ policy: Policy) -> Instant {
        guard inFlight.isStalled else { return .distantFuture }
        // Wait longer if this connection is new and its first commands are still unanswered. The server is then
        // probably just slow, and another connection would only add to its load.
        let isOpening = inFlight.waitingSince == connection.openedAt
        let allowance = isOpening ? policy.quorumWait : inFlight.usualDelay(policy)
        return countedSilenceStart(policy) + max(policy.silenceBeforeReplacement(of: index), allowance)
    }

    /// Returns the time of the next dial beside the open connection. There are three reasons to dial:
    ///
    /// | Reason       | When                                            | What the dial shows                    |
    /// | ------------ | ----------------------------------------------- | -------------------------------------- |
    /// | replacement  | the connection has been silent for too long     | whether only this connection is dead   |
    /// | confirmation | the last ``PrimaryCheck`` is about to expire    | whether the address still leads there  |
    /// | silence      | a reply is overdue, so probes give no evidence  | whether another server has taken over  |
    private func primaryCheckDeadline(isHolding: Bool, policy: Policy) -> Instant {
        guard dialer.lateAt == nil else { return .distantFuture }
        let forReplacement = trust.primaryCheck.due(from: replaceableFrom(policy), policy: policy)
        guard trust.needsPrimaryCheck(policy) else { return forReplacement }
        let forConfirmationOrSilence = trust.primaryCheck.due(
            overdueAt: replyOverdueAt(isHolding: isHolding, policy: policy), openDial: dialer.latestStart,
            policy: policy)
        return min(forReplacement, forConfirmationOrSilence)
    }

    private func replyOverdueAt(isHolding: Bool, policy: Policy) -> Instant {
        // A silent server may just be slow, so give it extra time to reply before opening a new connection. `latest`
        // caps this wait: after a failover, holders must reclaim their keys before the new primary grants locks.
        let latest = inFlight.lastAnswerAt + policy.reaction * 2 / 3
        let overdueAt = max(
            inFlight.waitingSince + policy.dialSpacing, min(inFlight.waitingSince + inFlight.usualDelay(policy), latest)
        )
        // Without a lease, nothing is urgent. While dials reach the silent server, double the time between them.
        let reachedAt = trust.primaryCheck.reachedAt
        let backoffEnd = isHolding ? overdueAt : reachedAt + max(reachedAt - inFlight.silentSince, .zero)
        return max(overdueAt, backoffEnd)
    }

    private mutating func confirmIfDue(isHolding: Bool, into batch: inout Batch) {
        if primaryCheckDeadline(isHolding: isHolding, policy: batch.policy) <= batch.now { dialer.dial(&batch) }
    }

    /// Completes a ``PrimaryCheck`` by comparing the new connection (`dial`) with the old one. Confirms the primary if
    /// both reach the same server and the old connection is alive. Otherwise disconnects.
    mutating func confirmOrDisconnect(by dial: Dial, info: ServerInfo, into batch: inout Batch) {
        guard let seen = trust.lossTracker.seen else { return }
        // Compare the names too, because a copy of the server has the same data-loss marker.
        guard info.name == seen.name, trust.lossTracker.isUnchanged(info) else {
            // If another server has taken over, invalidate the data-loss marker on the old server, which will miss all
            // locks granted from now on. If the old server ever becomes the primary again, clients see the invalid
            // marker and treat the server as having lost data.
            let isDeposed = info.incarnation != seen.incarnation
            if isDeposed {
                send(Command(marker: DataLossMarker.deposed.description, insteadOf: seen.marker), into: &batch)
            }
            let reason = "the server was replaced, or has lost or evicted keys"
            return disconnect(reason: reason, kind: .unreachable, discardUnsent: !isDeposed, into: &batch)
        }
        guard dial.startedAt < replaceableFrom(batch.policy) else {
            return abandon(reason: "the server responds only on a new connection", into: &batch)
        }
        trust.primaryCheck.confirm(at: dial.startedAt)
        trust.observeDurability(of: info, into: &batch)
        forgetFailedPrimaryChecks(at: batch.context)
    }

    /// Handles a ``PrimaryCheck`` that could not open a new connection. The existing connection stays open, because
    /// releases still use it.
    ///
    /// The unsent commands in `queued` fail, unless the server is just slow or the existing connection can still
    /// confirm that the server is the primary.
    mutating func failPrimaryCheck(reason: String, isDenied: Bool, into batch: inout Batch) {
        let isSlow = inFlight.isStalled || inFlight.lastDelay > batch.policy.nodeTimeout
        guard !queued.isEmpty, !isSlow else { return }
        guard !trust.primaryCheck.hasEvidence else { return hurryProbe(at: batch.context) }
        connection.unconfirmedSince = connection.unconfirmedSince ?? batch.now
        if isDenied { connectionDenial.recordDenial(at: batch.now) }
        fail(queued.removeAll(), with: .unreachable("could not open a new connection: \(reason)"), into: &batch)
    }

    private mutating func forgetFailedPrimaryChecks(at context: borrowing Context) {
        guard trust.isConfirmed(at: context.now, policy: context.policy) else { return }
        connection.unconfirmedSince = nil
        connectionDenial.forget()
    }
}
