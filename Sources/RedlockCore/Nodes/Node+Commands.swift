// Which commands a node is sent, and what follows from its answers.

extension Node {
    enum Submission: Hashable, Sendable {
        /// Send it now.
        case send
        /// It is sent when the connection is ready and confirmed.
        case queued
        /// A release that gets no vote: it waits in the ``Outbox``, or is needless.
        case notAsked
        /// It was not sent. Only a command that has `timedOut` behind a stall is sent later, when the stall has ended.
        case failed(Vote.Failure)
    }

    var waitingCount: Int { queued.count + inFlight.count }

    /// A slow link must not cost leases. So releases, which are sent whatever the limit, do not count against renewals. Nor does a lowered
    /// limit apply to them: it would let a process renew only a few leases in each round trip.
    func isFull(forRenewal: Bool) -> Bool {
        guard forRenewal else { return waitingCount >= limit.size }
        return waitingCount - inFlight.releases >= max(limit.size, limit.limits.lowerBound)
    }

    /// The vote of a node that has no connection.
    var unreachable: Vote.Failure { .unreachable(downtime?.reason ?? "not connected") }

    /// Whether the node has just lost data.
    func awaitsReclaims(at context: borrowing Context) -> Bool {
        context.now < trust.lossTracker.changeSeenAt + context.policy.times.reaction
    }

    /// Decides whether a command of a broadcast is sent, queued or refused.
    ///
    /// A connected node never queues a repair, so that it delays nothing else, and a lease that ends meanwhile has nothing to take back.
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
            // An acquire would use up the time of its attempt in the queue.
            if content.command.isAcquire || content.isOptionalRepair { return .failed(.stalled) }
            // A reclaim must arrive within the quarantine.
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

    /// A release follows its SET on the same connection, so it need not wait for the answer to the SET. No limit applies to releases:
    /// each other command has one release at most, and must have it.
    private mutating func submitRelease(_ release: PendingCommand, into batch: inout Batch) -> Submission {
        // The release of a failed attempt that never left this client would only add to the load of a slow server. It is needed only
        // to remove the queue entry of an earlier attempt.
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

    /// Sends the queued commands that the last confirmation covers, unless the node is stalled.
    ///
    /// - Parameter isWanted: Whether a command is still of use.
    mutating func sendQueued(isWanted: (Purpose) -> Bool, into batch: inout Batch) {
        guard !queued.isEmpty, isConnected, !inFlight.isStalled else { return }
        // On a slow node, the last confirmation may be too old by the time of the answers.
        probeIfDue(into: &batch)
        while !queued.isEmpty, trust.isConfirmed(at: queued.since, policy: batch.policy) {
            let (pending, wasLate) = queued.removeFirst()
            if !isWanted(pending.purpose) {
                batch.endPart(of: pending.broadcast, on: index)
            } else if let failure = trust.reasonNotToCount(pending.content, sentAt: batch.now, at: batch.context) {
                fail([pending], with: failure, into: &batch)
            } else {
                send(pending.content, for: pending.broadcast, into: &batch)
                if wasLate, pending.command.isAcquire { batch.post(.pendingAgain(pending.purpose), of: index) }
            }
        }
    }

    /// Sends a command to this node alone.
    mutating func send(_ content: PendingCommand.Content, for broadcast: BroadcastID? = nil, into batch: inout Batch) {
        inFlight.append(PendingCommand(content, broadcast: broadcast, at: batch.context))
        batch.directives.append(.send(content.command, to: index))
    }

    /// Ends commands that get no answer in time.
    func fail(_ commands: [PendingCommand], with failure: Vote.Failure, into batch: inout Batch) {
        for command in commands {
            batch.endPart(of: command.broadcast, on: index)
            batch.post(.failed(command.purpose, failure), of: index)
        }
    }

    func nextTimeout(_ policy: Policy) -> Instant { trust.veto.postponing(inFlight.nextTimeout, policy: policy) }

    mutating func timeOutNextCommand(_ batch: inout Batch) {
        if !inFlight.hasLate { limit.recordStall() }
        if slowPeriod.recordTimeout(at: batch.now) { batch.report(.stalled(node: index)) }
        let late = inFlight.timeOutNext(at: batch.now)
        trust.veto.recordTimeout(of: late, at: batch.context)
        let behindIt = inFlight.isStalled ? queued.markLate() : []
        fail([late] + behindIt, with: .timedOut, into: &batch)
    }
}

// MARK: - Answers

extension Node {
    /// Matches an answer with the oldest command in flight, and returns that command and its vote; nil if there is no vote to count.
    ///
    /// - Parameter isWanted: Whether a command that has to be sent again is still of use. If not, it could come after its own
    ///   release: an acquire would leave a key, and the answer to a renewal would look like a lost key.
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

        if sent.command.isAcquire {
            if answer.errorKind == .denied {
                acquireDenial.recordDenial(at: batch.now)
            } else {
                acquireDenial.recordAcceptance()
            }
        } else if outbox.keep(sent.content, answeredBy: answer, at: batch.context), trust.hasReplicas {
            outbox.unreplicatedUntil = batch.now + batch.policy.times.reaction
            if batch.isShuttingDown { hurryProbe(at: batch.context) }
        }
        if case .failed(let error) = answer, error.kind == .replica, !sent.purpose.isAdminRequest {
            // The vote comes after the end of the connection, so that its request waits for the reconnect.
            disconnect(reason: Handshake.replica, kind: .turnedAway, into: &batch)
            batch.post(.failed(sent.purpose, error.failure), of: index)
            return nil
        }
        return (sent.content, trust.vote(for: answer, to: sent.content, sentAt: sent.sentAt, at: batch.context))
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

    /// Repeated releases would only add to the load of a stalled node.
    var retryDeadline: Instant { inFlight.isStalled ? .distantFuture : outbox.nextRetry }

    /// Whether the node is about to get a write that a shutdown should wait for, if it can wait until `end`.
    func isDelivering(by end: Instant, at context: borrowing Context) -> Bool {
        if outbox.unreplicatedUntil != nil { return true }
        guard isConnected else { return outbox.hasUnanswered && downtime?.hasFailedDial == false }
        // A pipelined link has already written its commands to the socket.
        let isHeldBack =
            !context.policy.stores[index].isPipelined && inFlight.hasUnawaitedWrites(includingLate: true)
        return isHeldBack && availability(at: context).expectedBy < .distantFuture || retryDeadline < end
    }
}
