/// The part of the engine that serves callers. Routes each input to its ``LockSession``, and decides when a session may
/// send to the nodes.
///
/// Queues can delay a session, but none can grant a lock (see Wait.swift). ``LocalQueues`` and ``NameQueues`` limit
/// the sessions that make attempts for a resource. The ``Backlog`` delays attempts and renewals while the nodes are
/// busy.
struct Sessions: Sendable {
    var table = SessionTable()
    var localQueues = LocalQueues()
    var nameQueues = NameQueues()
    var backlog = Backlog()
    var counters = FencingCounters()
    var permits = LocalPermits()
    /// The latest session that was given ``OutageAllowance/isFirstRequest``.
    private var firstRequest: SessionID?

    var isHolding: Bool { table.heldCount > 0 }
    var deadline: Instant { min(table.deadlines.first?.deadline ?? .distantFuture, localQueues.deadline) }

    mutating func newSession() -> SessionID? { table.newSession() }
    mutating func giveBack(_ session: SessionID) { table.giveBack(session) }
}

// MARK: - Callers

extension Sessions {
    mutating func acquire(_ session: SessionID, request: AcquireRequest, effects: inout Effects) {
        let index = table.begin(session, request: request, at: effects.context)
        guard !effects.batch.isShuttingDown else { return table[index].abandon(.shutDown, effects: &effects) }
        if effects.nodes.startingSince != nil, !request.waitsOutQuarantine, firstRequest.flatMap(table.index) == nil {
            firstRequest = session
            table[index].outageAllowance.isFirstRequest = true
        }
        enqueue(index, effects: &effects)
    }

    /// Starts taking over another process's lease. The session bypasses the local queue, because the requests there are
    /// waiting for the lock that is being adopted.
    mutating func adopt(
        _ session: SessionID, request: AcquireRequest, adoption: Adoption, effects: inout Effects
    ) {
        let index = table.begin(session, request: request, at: effects.context)
        guard !effects.batch.isShuttingDown else { return table[index].abandon(.shutDown, effects: &effects) }
        table[index].adoption = adoption
        table[index].updateOutageAllowance(effects)
        beginAttempt(index, effects: &effects)
    }

    mutating func cancel(_ session: SessionID, effects: inout Effects) {
        guard let index = table.index(of: session) else { return }
        table[index].abandon(.cancelled, ahead: ahead(of: index), effects: &effects)
    }

    mutating func release(_ session: SessionID, effects: inout Effects) {
        guard let index = table.index(of: session) else { return }
        permits.recordRelease(of: table[index].request)
        table[index].release(effects: &effects)
    }

    /// Applies `body` to a session. Returns false if the session is not active.
    @discardableResult
    mutating func change(_ session: SessionID, _ body: (inout LockSession) -> Void) -> Bool {
        guard let index = table.index(of: session) else { return false }
        body(&table[index])
        return true
    }

    /// Handles a forward jump of the wall clock by `gain`. That much time may have passed unnoticed, so each session
    /// shortens the validity of its lease.
    mutating func recordClockGain(_ gain: Nanoseconds, effects: inout Effects) {
        for index in table.used {
            guard let validUntil = table[index].machine.recordClockGain(gain, at: effects.context) else { continue }
            effects.answer(.validityReduced(table[index].id, validUntil: validUntil))
        }
    }

    mutating func shutDown(effects: inout Effects) {
        for index in table.used { table[index].shutDown(ahead: ahead(of: index), effects: &effects) }
    }
}

// MARK: - Nodes

extension Sessions {
    /// Routes a vote to the session that sent the command.
    ///
    /// - Parameter reply: The command's verb and the node's reply; nil if there was no reply.
    mutating func record(
        _ vote: Vote, reply: (verb: Verb?, answer: Answer)? = nil, from node: Int, for purpose: Purpose,
        effects: inout Effects
    ) {
        guard let session = purpose.session, let index = table.index(of: session) else { return }
        switch purpose {
        case .attempt(_, let number), .raise(_, let number, _):
            let vote = checkCounter(in: vote, from: node, attempt: number, of: index, policy: effects.policy)
            effects.reportStep(.vote(session, node: node, vote))
            guard number == table[index].machine.attempt.number else { return }
            let outcome =
                if case .raise(_, _, let round) = purpose {
                    table[index].recordRaiseVote(vote, from: node, round: round, effects: &effects)
                } else {
                    table[index].recordVote(vote, answer: reply?.answer, from: node, effects: &effects)
                }
            if let token = table[index].machine.attempt.fencing?.token {
                counters.remember(token, of: table[index].request.key)
            }
            followUp(outcome, of: index, effects: &effects)
        case .extend(_, let round):
            table[index].recordRenewalVote(vote, reply: reply, from: node, round: round, effects: &effects)
        case .repair(_, let round): table[index].recordRepair(vote, from: node, round: round, effects: &effects)
        case .lookup:
            // This reply says who holds the lock. Ignore the reply if the session has gone back to waiting behind
            // another session in its local queue.
            if !localQueues.isQueued(index),
                let refusal = table[index].recordLookup(reply?.answer, from: node, policy: effects.policy)
            {
                waitForHolder(index, refusal: refusal, effects: &effects)
            }
        case .standby:
            if table[index].refusals.needsAttempt(after: reply?.answer, from: node) {
                notify(index, by: node, effects: &effects)
            }
        case .release: table[index].recordReleaseVote(vote, from: node, effects: &effects)
        case .adminRequest, .follow, .none: break
        }
    }

    /// Checks the fencing counter in a vote. An implausible counter turns the vote into a failure. A plausible counter
    /// is cached, so that the next proposed token exceeds it.
    private mutating func checkCounter(in vote: Vote, from node: Int, attempt: UInt32, of index: Int, policy: Policy)
        -> Vote
    {
        guard case .fencingTokenTooLow(let counter) = vote else { return vote }
        // A fencing counter above `Limits.fencingProposal` may be corrupt, so it is compared with the other counters of
        // the same attempt. That is possible only for the current attempt.
        let isCurrent = attempt == table[index].machine.attempt.number
        let isPlausible =
            isCurrent
            ? table[index].machine.recordCounter(counter, from: node, policy: policy)
            : counter <= Limits.fencingProposal
        guard isPlausible else { return .failed(.implausibleCounter(counter)) }
        counters.remember(counter, of: table[index].request.key)
        return vote
    }

    mutating func receive(_ event: Nodes.Event, of node: Int, effects: inout Effects) {
        switch event {
        case .failed(let purpose, let failure): record(.failed(failure), from: node, for: purpose, effects: &effects)
        case .pendingAgain(let purpose): record(.pending, from: node, for: purpose, effects: &effects)
        case .keysShortened(let time):
            for index in table.used {
                followUp(
                    table[index].handleShortenedKeys(on: node, by: time, effects: &effects), of: index,
                    effects: &effects)
            }
        case .listening: localQueues.subscribeAll(on: node, effects: &effects)
        case .subscriptionsLost: localQueues.forgetSubscriptions(on: node)
        case .listenerFailed: beginPolling(effects: &effects)
        case .subscription(.waiters(let id), isConfirmed: false): localQueues.forgetSubscription(of: id, on: node)
        case .subscription(.waiters(let id), isConfirmed: true):
            // A release may have been published before the subscription took effect. So wake the first waiter as if the
            // lock had been released.
            if let head = localQueues.head(of: id) { notify(head, by: node, effects: &effects) }
        case .subscription: break
        case .received(let message, let name):
            for head in localQueues.heads(listeningTo: name) {
                switch message {
                case .turn(let order):
                    guard order == table[head].queue?.entry.order else { continue }
                    notify(head, by: node, isTurn: true, effects: &effects)
                case .free: notify(head, by: node, effects: &effects)
                case .leaderChanged: break
                }
            }
        }
    }
}

// MARK: - After each input

extension Sessions {
    /// Processes all session changes, and starts the attempts and renewals that have become possible.
    mutating func settle(effects: inout Effects) {
        repeat {
            applyChanges(effects: &effects)
        } while wakeNext(effects: &effects) || localQueues.advance(effects: &effects)
            || admitNext(effects: &effects)
    }

    mutating func applyChanges(effects: inout Effects) {
        takeTurns(effects: &effects)
        while let index = table.nextChange() {
            // Loop, because a renewal may fail immediately and leave another renewal to send.
            while table[index].machine.hasUnsentRenewal, !backlog.mustWait(effects.nodes, at: effects.context) {
                table[index].sendRenewal(effects: &effects)
            }
            if table[index].machine.hasUnsentRenewal { backlog.addRenewal(of: table[index], policy: effects.policy) }
            if !table[index].machine.isHeld, !table[index].machine.isUndecided {
                localQueues.leave(index)
                nameQueues.leave(index)
                permits.giveBack(index)
            }
            if backlog.isStale(table[index]) { backlog.remove(index) }
            table.settle(index, policy: effects.policy)
        }
    }

    /// Starts the next attempt or renewal from the backlog. Returns false if the backlog is empty or the nodes have no
    /// capacity.
    private mutating func admitNext(effects: inout Effects) -> Bool {
        guard !backlog.isEmpty,
            effects.nodes.hasCapacity(at: effects.context, waitsForStalled: true, isRenewal: backlog.hasRenewals)
        else { return false }
        let onlyRenewals = !effects.nodes.hasCapacity(at: effects.context, waitsForStalled: true)
        switch backlog.admit(table, onlyRenewals: onlyRenewals, at: effects.context) {
        case .attempt(let index): beginAttempt(index, effects: &effects)
        case .renewal(let index): table[index].sendRenewal(effects: &effects)
        case .none: break
        }
        return true
    }
}

// MARK: - Time

extension Sessions {
    /// Fires the session timers that are due. The loop is bounded, so that a timer that never advances cannot hang the
    /// engine. The driver's ``ProgressWatch`` then detects that timer.
    mutating func handleTimer(effects: inout Effects) {
        localQueues.handleTimer(effects: &effects)
        for _ in 0..<Limits.callsPerTimer * (table.count + 1) {
            applyChanges(effects: &effects)
            guard let (deadline, index) = table.deadlines.first, deadline <= effects.now else { return }
            handleTimer(of: index, effects: &effects)
        }
    }

    private mutating func handleTimer(of index: Int, effects: inout Effects) {
        if backlog.hasRenewal(index), let reason = table[index].machine.lease.dueLoss(at: effects.context),
            reason != .maximumHold
        {
            backlog.reportOverload(&effects.batch)
            table[index].lose(
                reason, votes: effects.nodes.failuresWithoutCapacity(at: effects.context).map { .failed($0.failure) },
                effects: &effects)
            return
        }
        guard table[index].machine.state == .idle else {
            return followUp(table[index].handleTimer(effects: &effects), of: index, effects: &effects)
        }
        handleEndOfWait(of: index, effects: &effects)
    }
}
