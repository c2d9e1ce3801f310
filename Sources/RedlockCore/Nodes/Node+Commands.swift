// Sending commands to one node, and handling the node's replies.

extension Node {
    enum Submission: Hashable, Sendable {
        /// The caller must send the command now.
        case send
        /// The command will be sent when the connection is open and the server is confirmed as the primary.
        case queued
        /// The command is a release that is not sent now: it either waits in the ``Outbox`` or is unnecessary.
        case notAsked
        /// The command cannot be sent now, and this failure counts as the node's vote. With `timedOut`, the command
        /// stays queued, and may still be sent once the node has caught up on its replies.
        case failed(Vote.Failure)
    }

    var waitingCount: Int { queued.count + inFlight.count }

    /// Whether the node has reached its limit on commands in flight.
    ///
    /// The test is less strict for a renewal, so that a slow connection does not cause lost leases:
    ///
    /// - Releases in flight are not counted, because they are sent regardless of the limit.
    /// - If the limit has dropped below its initial size, the initial size applies. A lower limit would allow only a
    ///   few renewals per round trip.
    func isFull(forRenewal: Bool) -> Bool {
        guard forRenewal else { return waitingCount >= limit.size }
        return waitingCount - inFlight.releases >= max(limit.size, limit.limits.lowerBound)
    }

    /// The failure to report as the node's vote while there is no connection.
    var unreachable: Vote.Failure { .unreachable(downtime?.reason ?? "not connected") }

    /// Whether the node lost data so recently that holders may still be reclaiming their keys.
    func awaitsReclaims(at context: borrowing Context) -> Bool {
        context.now < trust.lossTracker.changeSeenAt + context.policy.reaction
    }

    /// Decides whether to send, queue or refuse a command on this node.
    ///
    /// A repair (a command that restores a lease's missing key) is never queued while the node is connected. In the
    /// queue, it could delay other commands, and would have to be removed when its lease ends.
    mutating func submit(_ pending: PendingCommand, into batch: inout Batch) -> Submission {
        let content = pending.content
        guard !content.command.isRelease else { return submitRelease(pending, into: &batch) }
        let isRepair = content.command.isRepair
        if isConnected { sendChecks(before: content, into: &batch) }
        guard waitingCount < (content.isOptionalRepair ? Limits.commandsBeforeRepairs : Limits.commandsPerNode) else {
            return .failed(.overloaded)
        }
        let isConfirmed = trust.isConfirmed(at: batch.now, policy: batch.policy)
        switch availability(at: batch.context).status {
        case .down: return .failed(unreachable)
        case .starting: return enqueue(pending)
        case .stalled, .silent:
            // The node is stalled: an earlier command has timed out. Fail an acquire at once, because the attempt would
            // run out of time while it waits to be sent.
            if content.asksForGrant || content.isOptionalRepair { return .failed(.stalled) }
            // Queue the command until the late replies have arrived. A renewal that restores a lost key skips the
            // queue, because the key must be back before the node's quarantine ends.
            guard isRepair else {
                queued.append(pending)
                _ = queued.markLate()
                return .failed(.timedOut)
            }
        case .ready, .alias:
            if let failure = trust.reasonNotToCount(content, sentAt: batch.now, at: batch.context) {
                return .failed(failure)
            }
            guard isConfirmed || isRepair else { return enqueue(pending) }
        }
        inFlight.append(pending)
        return .send
    }

    private mutating func enqueue(_ pending: PendingCommand) -> Submission {
        queued.append(pending)
        return .queued
    }

    /// Submits a release. A release can be sent before its SET is answered, because the connection delivers commands in
    /// order.
    ///
    /// A release must not be lost, so it is accepted even if the node is overloaded. Releases cannot pile up without
    /// limit, because a command leads to at most one release.
    private mutating func submitRelease(_ release: PendingCommand, into batch: inout Batch) -> Submission {
        // If a failed attempt never sent its acquire to this node, there is no key to delete, so skip the release. But
        // do not skip a release that also removes the request from the node's wait queue. An earlier attempt may have
        // added the request to that queue.
        let onlyUndoesAttempt = release.purpose == .none && release.command.entry?.leavesQueue != true
        let wasUnsent = queued.takeUnsentOwner(release.command.ownerID)
        if wasUnsent, onlyUndoesAttempt { return .notAsked }
        guard isConnected else {
            keepUnanswered(release, into: &batch)
            return .notAsked
        }
        inFlight.append(release)
        return .send
    }

    /// Sends the queued commands in order. Stops at the first command that must wait until the server is confirmed as
    /// the primary again (``PrimaryCheck``). Sends nothing while the node is stalled (late with its replies).
    ///
    /// - Parameter isWanted: Whether a command is still needed.
    mutating func sendQueued(isWanted: (Purpose) -> Bool, into batch: inout Batch) {
        guard !queued.isEmpty, isConnected, !inFlight.isStalled else { return }
        // Votes count only if the server was recently confirmed as the primary. If the server is slow, that
        // confirmation could expire before the votes arrive. A probe that is sent ahead of the commands can renew it.
        probeIfDue(into: &batch)
        while !queued.isEmpty, trust.isConfirmed(at: queued.since, policy: batch.policy) {
            let (pending, wasLate) = queued.removeFirst()
            if !isWanted(pending.purpose) {
                batch.endPart(of: pending.broadcast, on: index)
            } else if let failure = trust.reasonNotToCount(pending.content, sentAt: batch.now, at: batch.context) {
                fail([pending], with: failure, into: &batch)
            } else {
                send(pending.content, for: pending.broadcast, into: &batch)
                if wasLate, pending.content.asksForGrant { batch.post(.pendingAgain(pending.purpose), of: index) }
            }
        }
    }

    /// Sends a command to this node, and records it as in flight.
    mutating func send(_ content: PendingCommand.Content, for broadcast: BroadcastID? = nil, into batch: inout Batch) {
        inFlight.append(PendingCommand(content, broadcast: broadcast, at: batch.context))
        batch.directives.append(.send(content.command, to: index))
    }

    /// Reports a failure for each of the commands, and stops their broadcasts from waiting for this node.
    func fail(_ commands: [PendingCommand], with failure: Vote.Failure, into batch: inout Batch) {
        for command in commands {
            batch.endPart(of: command.broadcast, on: index)
            batch.post(.failed(command.purpose, failure), of: index)
        }
    }

    mutating func timeOutNextCommand(_ batch: inout Batch) {
        if !inFlight.hasLate { limit.recordStall() }
        if slowPeriod.recordTimeout(at: batch.now) { batch.report(.stalled(node: index)) }
        let late = inFlight.timeOutNext(at: batch.now)
        let behindIt = inFlight.isStalled ? queued.markLate() : []
        fail([late] + behindIt, with: .timedOut, into: &batch)
    }
}

// MARK: - Answers

extension Node {
    /// Matches a reply with the oldest command in flight. Returns that command and the node's vote; nil if there is no
    /// vote to count.
    ///
    /// - Parameter isWanted: Whether a command is still needed. After a NOSCRIPT error, only a needed command is
    ///   resent. An obsolete command could arrive after the lock's release: an acquire would leave a key behind, and a
    ///   renewal would report a lost key.
    mutating func handleAnswer(
        _ answer: Answer, on id: ConnectionID, isWanted: (Purpose) -> Bool, into batch: inout Batch
    )
        -> (content: PendingCommand.Content, vote: Vote)?
    {
        guard id == connectionID else { return nil }
        if slowPeriod.recordAnswer(isLate: inFlight.hasLate, at: batch.context) {
            batch.report(.answersAgain(node: index))
        }
        guard let sent = inFlight.takeAnswered(at: batch.now) else {
            disconnect(reason: "the server sent an unexpected reply", kind: .unreachable, into: &batch)
            return nil
        }
        limit.recordAnswer(sentAt: sent.sentAt, inFlight: inFlight.count + 1, at: batch.context)
        if answer.errorKind == .unknownScript, sent.command.scriptMode != .source, isWanted(sent.purpose) {
            send(sent.content.withScriptSource, for: sent.broadcast, into: &batch)
            return nil
        }
        batch.endPart(of: sent.broadcast, on: index)
        handleCheck(sent, answer: answer, into: &batch)

        if sent.content.asksForGrant {
            if answer.errorKind == .denied {
                acquireDenial.recordDenial(at: batch.now)
            } else {
                acquireDenial.recordAcceptance()
            }
        } else if outbox.keep(sent.content, answeredBy: answer, at: batch.context), trust.hasReplicas {
            outbox.unreplicatedUntil = batch.now + batch.policy.reaction
            if batch.isShuttingDown { hurryProbe(at: batch.context) }
        }
        if case .failed(let error) = answer, error.kind == .replica, !sent.purpose.isAdminRequest {
            // The server has become a replica. Disconnect before reporting the failure, so that the request sees the
            // node as reconnecting and waits for it.
            disconnect(reason: Handshake.replica, kind: .turnedAway, into: &batch)
            batch.post(.failed(sent.purpose, error.failure), of: index)
            return nil
        }
        let vote = trust.vote(for: answer, to: sent.content, sentAt: sent.sentAt, at: batch.context)
        if vote.isOurs, sent.command.setsKey || sent.command.isExtension { abandonedAt = .distantPast }
        return (sent.content, vote)
    }
}

// MARK: - The outbox

extension Node {
    mutating func keepUnanswered(_ pending: PendingCommand, into batch: inout Batch) {
        if outbox.keepUnanswered(pending) { batch.report(.releaseDropped(node: index)) }
    }

    mutating func resend(_ writes: [PendingCommand.Content], into batch: inout Batch) {
        for write in writes { send(write, into: &batch) }
    }

    /// The time at which the releases in the outbox are next retried. A node that is stalled (late with its replies)
    /// gets no retries, because they would only add to its load.
    var retryDeadline: Instant { inFlight.isStalled ? .distantFuture : outbox.nextRetry }

    /// Whether a shutdown with the deadline `end` should wait for this node, because a write is still being delivered
    /// or replicated.
    func isDelivering(by end: Instant, at context: borrowing Context) -> Bool {
        if outbox.unreplicatedUntil != nil { return true }
        guard isConnected else { return outbox.hasUnanswered && downtime?.hasFailedDial == false }
        // A transport without pipelining may still hold unsent writes, so the shutdown must wait for them. A pipelined
        // transport flushes all commands to the socket before it closes, so no wait is needed there.
        let isHeldBack =
            !context.policy.stores[index].isPipelined && inFlight.hasUnawaitedWrites(includingLate: true)
        return isHeldBack && availability(at: context).expectedBy < .distantFuture || retryDeadline < end
    }
}
