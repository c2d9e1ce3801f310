// What the client asks a connected node on its own behalf: its time (``ClockWatch``), its identity and record (a *probe*, for
// ``DataLossTracker``), and whether a new connection reaches the same server (``PrimaryCheck``).
//
// The rule: *a check that is due goes out before the next vote, so its answer is known first. Without votes, the timer sends the checks,
// but only while something depends on the server.* A stalled node gets no sample and no probe, which would only add to its load.
//
// Everything here needs the state `connected`, so a method that disconnects must return at once.

extension Node {
    private func isWatched(isHolding: Bool) -> Bool {
        isHolding || inFlight.isStalled || !queued.isEmpty || outbox.unreplicatedUntil != nil
    }

    func checkDeadline(isHolding: Bool, policy: Policy) -> Instant {
        guard isWatched(isHolding: isHolding) else { return .distantFuture }
        let next = min(primaryCheckDeadline(policy), probeDeadline(policy))
        return min(next, isHolding ? sampleDeadline(policy) : .distantFuture)
    }

    mutating func sendDueChecks(isHolding: Bool, into batch: inout Batch) {
        guard isWatched(isHolding: isHolding) else { return }
        confirmIfDue(&batch)
        if isHolding, sampleDeadline(batch.policy) <= batch.now { sampleClock(&batch) }
        probeIfDue(into: &batch)
    }

    mutating func sendChecks(before vote: PendingCommand.Content, into batch: inout Batch) {
        if sampleDeadline(batch.policy) <= batch.now { sampleClock(&batch) }
        // A renewal that finds its key gone must know why, so it needs a more recent probe.
        probeIfDue(maximumAge: vote.command.isExtension ? Limits.probeIntervalOfRenewals : .forever, into: &batch)
        confirmIfDue(&batch)
    }

    /// Takes the handshake of a new connection. The releases in the outbox go out before any command that may set a key.
    mutating func sendOpeningCommands(after info: ServerInfo, askedAt: Instant, into batch: inout Batch) {
        let lastChange = trust.lossTracker.changeSeenAt
        let markerChange = observe(info, isHandshake: true, askedAt: askedAt, into: &batch)
        trust.primaryCheck.confirm(at: askedAt)
        if let name = info.name {
            trust.names.recordConnection(to: name, at: batch.now, remembering: batch.policy.times.recovery)
        }
        if batch.policy.watchesClocks { sampleClock(&batch) }
        if let markerChange { writeMarker(markerChange, into: &batch) }
        resend(outbox.takeUnanswered(at: batch.now), into: &batch)
        handleDataLoss(since: lastChange, into: &batch)
    }

    /// Takes the answer if it is to a check.
    mutating func handleCheck(_ sent: PendingCommand, answer: Answer, into batch: inout Batch) {
        switch sent.command.operation {
        case .ask(.clock):
            if let gain = trust.compareClock(answer, sentAt: sent.sentAt, into: &batch) {
                batch.post(.keysShortened(by: gain), of: index)
            }
        case .ask(.identity): handleProbe(answer, sentAt: sent.sentAt, into: &batch)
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

    /// The order in wait queues needs the clock even if it is not watched.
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

    /// Makes the next probe due now.
    mutating func hurryProbe(at context: borrowing Context) {
        connection.probedAt = context.now - context.policy.probeInterval
    }

    /// The connection ends if the server gives no locks, or if a proxy has led it to another server.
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
            // If the write has failed, the next regular probe tries again.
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

    /// Writes the record and reads it back, because another client may have been first.
    private mutating func writeMarker(_ change: Command, into batch: inout Batch) {
        connection.isReadingBack = true
        send(change, into: &batch)
        send(Command(asking: .identity), into: &batch)
    }

    /// Acts on a loss of data, if a handshake or a probe has just shown one. Releases go first, because their keys may block reclaims.
    private mutating func handleDataLoss(since lastChange: Instant, into batch: inout Batch) {
        guard batch.policy.quarantines, lastChange < trust.lossTracker.changeSeenAt else { return }
        resend(outbox.takeAnswered(), into: &batch)
        batch.post(.keysShortened(by: .forever), of: index)
    }
}

// MARK: - Confirmations

extension Node {
    /// From when a new connection that answers shows that the open one is dead, as it is after a NAT has dropped it.
    private func replaceableFrom(_ policy: Policy) -> Instant {
        guard inFlight.isStalled else { return .distantFuture }
        // If even the opening commands are unanswered, the server is probably slow, and another connection would only add to its load.
        let isOpening = inFlight.waitingSince == connection.openedAt
        let allowance = isOpening ? policy.quorumWait : inFlight.usualDelay(policy)
        return inFlight.silentSince + max(policy.silenceBeforeReplacement(of: index), allowance)
    }

    private func primaryCheckDeadline(_ policy: Policy) -> Instant {
        guard dialer.lateAt == nil else { return .distantFuture }
        let forReplacement = trust.primaryCheck.due(from: replaceableFrom(policy), policy: policy)
        guard trust.needsPrimaryCheck(policy) else { return forReplacement }
        // However slow the server is, a holder must find its successor within the quarantine.
        let latest = inFlight.lastAnswerAt + policy.times.reaction * 2 / 3
        let overdueAt = max(
            inFlight.waitingSince + policy.dialSpacing, min(inFlight.waitingSince + inFlight.usualDelay(policy), latest)
        )
        return min(forReplacement, trust.primaryCheck.due(overdueAt: overdueAt, policy: policy))
    }

    private mutating func confirmIfDue(_ batch: inout Batch) {
        if primaryCheckDeadline(batch.policy) <= batch.now { dialer.dial(&batch) }
    }

    /// Takes a dial that has reached a primary. It confirms the open connection, unless that is dead or leads to another server.
    mutating func confirmOrDisconnect(by dial: Dial, info: ServerInfo, into batch: inout Batch) {
        guard let seen = trust.lossTracker.seen else { return }
        // A dial to PostgreSQL reads no record, so only the name tells a copy from the original.
        let isSameProcess = info.name == nil || seen.name == nil || info.name == seen.name
        guard isSameProcess, trust.lossTracker.isUnchanged(info) else {
            // If the address ever leads back to the old server, that must not look as if it had seen all locks.
            let isDeposed = info.incarnation != seen.incarnation
            if isDeposed {
                send(Command(marker: DataLossMarker.deposed.description, insteadOf: seen.marker), into: &batch)
            }
            let reason = "the address now points to a different server or data set"
            return disconnect(reason: reason, kind: .unreachable, discardUnsent: !isDeposed, into: &batch)
        }
        guard dial.startedAt < replaceableFrom(batch.policy) else {
            return disconnect(reason: "the server responds only on a new connection", kind: .unreachable, into: &batch)
        }
        trust.primaryCheck.confirm(at: dial.startedAt + info.lookupTime)
        forgetFailedPrimaryChecks(at: batch.context)
    }

    /// The open connection stays, because it carries releases. The queued commands fail, unless the answer to a probe can confirm the
    /// server, or the server is so slow that the next dial may well succeed.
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
