/// The state machine that makes all of Redlock's decisions for one process, about lock requests and about nodes.
///
/// The engine receives inputs with the current time, and returns directives; it has no other effects. The production
/// driver and the simulator carry the directives out. With the same inputs, times and random numbers, both get the same
/// decisions.
///
/// Algorithm/Overview.swift explains the lock. This type routes inputs between ``Nodes``, ``Sessions`` and
/// ``Followers``, and coordinates the shutdown.
package struct Engine: Sendable {
    let policy: Policy
    var nodes: Nodes
    private(set) var sessions = Sessions()
    private var adminRequests = AdminRequests()
    private var followers = Followers()
    private var pauses = ProcessPauses()
    private var clocks = ClientClocks()
    private var shutdown = Shutdown.notRequested
    /// The previous batch's ``Batch/finishedParts`` array, kept to avoid an allocation for each batch.
    private var spareParts: [BroadcastPart] = []
    /// The queue of node events. It is empty between batches, and is kept so that its storage can be reused.
    var nodeEvents = Deque<(node: Int, Nodes.Event)>()
    /// Whether to report routine events of locks, in addition to problems and node state changes. The driver may change
    /// this setting at any time.
    package var reportsSteps: Bool

    private enum Shutdown: Equatable {
        case notRequested
        /// The shutdown waits until each lease has been released by its holder, or has expired.
        case awaitingSessions
        /// The shutdown waits for background writes, such as releases. See ``Nodes/awaitsWrites(until:at:)``.
        case awaitingWrites(until: Instant)
        case awaitingVotes(writesUntil: Instant)
        case done
    }

    package init(_ policy: Policy, reportsSteps: Bool = false) {
        self.policy = policy
        self.reportsSteps = reportsSteps
        nodes = Nodes((0..<policy.nodeCount).map { Node($0, policy: policy) })
    }

    /// Returns the session ID for a new request; nil if the engine already has ``Limits/sessions`` sessions.
    package mutating func newSession() -> SessionID? { sessions.newSession() }

    /// The instant at which the driver must next call the engine with ``Input/timer``. The driver must read this
    /// property after every batch.
    ///
    /// The engine remembers this deadline. If the next batch arrives long after the deadline, the engine concludes that
    /// the process was paused.
    package var nextDeadline: Instant {
        mutating get {
            guard shutdown != .done else { return .distantFuture }
            var next = min(min(sessions.deadline, adminRequests.deadline), nodes.subscriptionsDeadline(policy))
            next = min(next, followers.deadline)
            for node in nodes.all {
                next = min(next, nodes.deadline(of: node, isHolding: sessions.isHolding, policy: policy))
            }
            if case .awaitingWrites(let end) = shutdown { next = min(next, end) }
            pauses.expectCall(at: next)
            return next
        }
    }

    /// Tells the engine that the driver was slow to send: the commands of all batches since `start` were sent only now.
    /// The engine restarts their timeouts, so that this delay is not mistaken for a slow node. The validity of leases
    /// does not change.
    package mutating func recordLateWrite(batchesSince start: Instant, at now: Instant) {
        nodes.recordLateWrite(since: start, at: now, policy: policy)
    }

    /// Handles a batch of inputs in order, with the same effect as handling them one by one. The inputs are removed
    /// from the array, which avoids copying them.
    ///
    /// - Parameter wall: The client's wall clock at this instant, in microseconds since 1970; nil if the driver does
    ///   not read the wall clock.
    package mutating func handle(
        _ inputs: inout [Input], at now: Instant, wall: Int64? = nil, using generator: inout any RandomNumberGenerator,
        into directives: inout [Directive]
    ) {
        pauses.detectPause(at: now)
        var batch = Batch(
            context: Context(now: now, policy: policy, pauses: pauses), reportsSteps: reportsSteps,
            isShuttingDown: shutdown != .notRequested)
        swap(&batch.context.generator, &generator)
        swap(&batch.directives, &directives)
        swap(&batch.finishedParts, &spareParts)
        swap(&batch.nodeEvents, &nodeEvents)
        batch.finishedParts.empty()
        var effects = Effects(nodes: exchange(&nodes, with: Nodes([])), batch: batch)
        // Check whether our monotonic clock may have missed time, as in a paused VM (see ``ClockGain``). Keys may have
        // expired meanwhile. Check before handling the inputs, so that a reply from before the pause cannot confirm an
        // expired lease.
        if let wall, policy.watchesClocks, let gain = clocks.detectGain(wall: wall, at: effects.batch.context) {
            sessions.recordClockGain(gain, effects: &effects)
            finishInput(effects: &effects)
        }
        inputs.reverse()
        while !inputs.isEmpty { handle(inputs.removeLast(), effects: &effects) }
        swap(&effects.nodes, &nodes)
        swap(&effects.batch.nodeEvents, &nodeEvents)
        spareParts = effects.batch.flushParts()
        swap(&effects.batch.context.generator, &generator)
        swap(&effects.batch.directives, &directives)
    }

    package mutating func handle(
        _ input: Input, at now: Instant, wall: Int64? = nil, using generator: inout any RandomNumberGenerator,
        into directives: inout [Directive]
    ) {
        var inputs = [input]
        handle(&inputs, at: now, wall: wall, using: &generator, into: &directives)
    }
}

// MARK: - Routing

extension Engine {
    private mutating func handle(_ input: Input, effects: inout Effects) {
        guard shutdown != .done else { return answerUnserved(input, effects: &effects) }
        switch input {
        case .start:
            effects.nodes.startingSince = effects.now
            for node in effects.nodes.all { update(node, effects: &effects) { $0.start(&$1) } }
        case .acquire(let session, let request): sessions.acquire(session, request: request, effects: &effects)
        case .adopt(let session, let request, let adoption):
            sessions.adopt(session, request: request, adoption: adoption, effects: &effects)
        case .extend(let session, let caller, let ttl):
            if !sessions.change(session, { $0.extend(for: caller, ttl: ttl, effects: &effects) }) {
                answerUnserved(input, effects: &effects)
            }
        case .detach(let session):
            if !sessions.change(session, { $0.detach(effects: &effects) }) { answerUnserved(input, effects: &effects) }
        case .drop(let session): sessions.change(session) { $0.drop(effects: &effects) }
        case .keepMinimumHold(let session): sessions.change(session) { $0.minimumHold.recordWork() }
        case .release(let session): sessions.release(session, effects: &effects)
        case .cancel(let session): sessions.cancel(session, effects: &effects)
        case .adminRequest(let id, let request): adminRequests.begin(request, id: id, effects: &effects)
        case .readLeader, .follow, .unfollow: handleFollowing(input, effects: &effects)
        case .connected(let node, let connection, let handshake):
            update(node, effects: &effects) { $0.handleHandshake(handshake, on: connection, into: &$1) }
        case .handshakeError(let node, let connection, let text):
            update(node, effects: &effects) { node, _ in node.dialer.recordError(text, on: connection) }
        case .disconnected(let node, let connection, let reason, let kind):
            update(node, effects: &effects) {
                $0.handleDisconnect(of: connection, reason: reason, kind: kind, into: &$1)
            }
        case .answers(let node, let connection, let answers):
            for answer in answers {
                route(answer, of: node, connection: connection, effects: &effects)
                finishInput(effects: &effects)
            }
            return
        case .pushed(let node, let connection, let push):
            effects.nodes.handlePush(push, of: node, on: connection, into: &effects.batch)
        case .timer(let receivedUntil): handleTimer(receivedUntil: receivedUntil, effects: &effects)
        case .shutdown: beginShutdown(effects: &effects)
        case .votesEnded: endShutdown(effects: &effects)
        }
        finishInput(effects: &effects)
    }

    private mutating func handleFollowing(_ input: Input, effects: inout Effects) {
        switch (input, shutdown) {
        case (.readLeader(let caller, let key), .notRequested):
            followers.readLeader(of: key, for: caller, effects: &effects)
        case (.follow(let key), .notRequested): followers.follow(key, effects: &effects)
        case (.unfollow(let key), _): followers.unfollow(key, effects: &effects)
        default: answerUnserved(input, effects: &effects)
        }
    }

    /// Whether a command that has not been sent yet is still needed.
    private func wants(_ purpose: Purpose) -> Bool { sessions.table.wants(purpose) && followers.wants(purpose) }

    private func update<Result>(_ node: Int, effects: inout Effects, by input: (inout Node, inout Batch) -> Result)
        -> Result
    {
        effects.nodes.update(node, isWanted: { wants($0) }, in: &effects.batch, by: input)
    }

    private mutating func route(_ answer: Answer, of node: Int, connection: ConnectionID, effects: inout Effects) {
        // Call `nodes.update` directly. The wrapper `Engine.update` would copy the engine for each answer.
        let match = effects.nodes.update(node, isWanted: { wants($0) }, in: &effects.batch) {
            node, batch in
            node.handleAnswer(answer, on: connection, isWanted: { wants($0) }, into: &batch)
        }
        guard let (sent, vote) = match else { return }
        if case .adminRequest(let id) = sent.purpose {
            return adminRequests.record(vote, answer: answer, from: node, id: id, into: &effects.batch)
        }
        if case .follow = sent.purpose {
            return followers.record(answer, isLate: false, from: node, for: sent.purpose, effects: &effects)
        }
        sessions.record(vote, reply: (sent.command.verb, answer), from: node, for: sent.purpose, effects: &effects)
    }

    private mutating func routeNodeEvents(effects: inout Effects) {
        // A node outage can extend the requests' deadlines (``OutageAllowance``). Update the deadlines before the loop
        // below reports failed commands to the sessions.
        if exchange(&effects.batch.hasAvailabilityChanged, with: false) { sessions.updateOutageAllowances(effects) }
        while let (node, event) = effects.batch.nodeEvents.popFirst() {
            if case .failed(.adminRequest(let id), let failure) = event {
                adminRequests.record(.failed(failure), answer: nil, from: node, id: id, into: &effects.batch)
            } else {
                sessions.receive(event, of: node, effects: &effects)
                if !followers.isEmpty { followers.receive(event, of: node, effects: &effects) }
            }
        }
    }

    /// Processes all consequences of the input or answer that was just handled. Doing this before the next input
    /// ensures that a batch has the same effect as the same inputs passed one by one.
    private mutating func finishInput(effects: inout Effects) {
        routeNodeEvents(effects: &effects)
        sessions.settle(effects: &effects)
        if effects.batch.isShuttingDown { advanceShutdown(effects: &effects) }
    }

    private mutating func handleTimer(receivedUntil: Instant, effects: inout Effects) {
        for node in effects.nodes.all {
            // The loop is bounded: each pending command times out at most once.
            for _ in 0..<effects.nodes.waitingCount(of: node) + Limits.callsPerTimer {
                let hasMore = update(node, effects: &effects) { node, batch in
                    node.handleNextDue(
                        isHolding: sessions.isHolding, receivedUntil: min(receivedUntil, batch.now), into: &batch)
                }
                routeNodeEvents(effects: &effects)
                if !hasMore { break }
            }
            sessions.applyChanges(effects: &effects)
        }
        adminRequests.handleTimer(&effects.batch)
        sessions.handleTimer(effects: &effects)
        followers.handleTimer(effects: &effects)
        effects.nodes.handleSubscriptionsTimer(&effects.batch)
    }
}

// MARK: - Shutdown

extension Engine {
    private mutating func beginShutdown(effects: inout Effects) {
        guard shutdown == .notRequested else { return }
        shutdown = .awaitingSessions
        effects.batch.isShuttingDown = true
        sessions.shutDown(effects: &effects)
        followers.shutDown(effects: &effects)
        effects.nodes.hurryProbes(at: effects.batch.context)
    }

    private mutating func advanceShutdown(effects: inout Effects) {
        if shutdown == .awaitingSessions, sessions.table.count == 0 {
            shutdown = .awaitingWrites(until: effects.now + policy.quorumWait)
        }
        guard case .awaitingWrites(let end) = shutdown, !effects.nodes.awaitsWrites(until: end, at: effects.context)
        else { return }
        // Fail the unsent commands, but keep the connections open until the sent commands are answered. A release waits
        // only for a quorum, so closing now could leave the key on a slow node.
        effects.nodes.dropQueued(&effects.batch)
        routeNodeEvents(effects: &effects)
        shutdown = .awaitingVotes(writesUntil: end)
        effects.batch.directives.append(.awaitVotes)
    }

    private mutating func endShutdown(effects: inout Effects) {
        // Check for pending writes again. A release may have failed while the shutdown waited for the last replies, and
        // may need to be resent.
        if case .awaitingVotes(let end) = shutdown, effects.nodes.awaitsWrites(until: end, at: effects.context) {
            shutdown = .awaitingWrites(until: end)
            return
        }
        effects.nodes.close(&effects.batch)
        routeNodeEvents(effects: &effects)
        shutdown = .done
        _ = effects.batch.flushParts()
        effects.batch.directives.append(.closed)
    }

    /// Answers an input that arrives after its session has ended or after the shutdown, so that no caller waits
    /// forever.
    private mutating func answerUnserved(_ input: Input, effects: inout Effects) {
        switch input {
        case .acquire(let session, _), .adopt(let session, _, _):
            sessions.giveBack(session)
            let votes = [Vote](repeating: .failed(.unreachable("shut down")), count: effects.nodes.all.count)
            effects.answer(.refused(session, Refusal(reason: .shutDown, attempts: 0, votes: votes)))
        case .extend(let session, let caller, _):
            let refusal = ExtensionRefusal(reason: .released, votes: [])
            effects.answer(.notExtended(session, refusal, callers: [caller]))
        case .detach(let session):
            effects.answer(.detached(session, wasHeld: false))
        case .adminRequest(let id, _):
            effects.answer(
                .adminAnswered(id, AdminRequests.answersAfterShutdown(nodes: effects.nodes.all.count, at: effects.now)))
        case .readLeader(let caller, let key): effects.answer(.leadership(.unknown, of: key, callers: [caller]))
        case .start, .drop, .release, .keepMinimumHold, .cancel, .follow, .unfollow, .connected, .handshakeError,
            .disconnected, .answers, .pushed, .timer, .shutdown, .votesEnded:
            break
        }
    }
}

// MARK: - What drivers may read

extension Engine {
    package var quorum: Quorum { policy.quorum }

    /// The owner ID of the session's current attempt; nil if the session has ended or has made no attempt yet.
    package func ownerID(of session: SessionID) -> OwnerID? {
        sessions.table.index(of: session).flatMap {
            sessions.table[$0].machine.attempt.number > 0 ? sessions.table[$0].machine.attempt.ownerID : nil
        }
    }

    /// Returns the quarantine that currently keeps the node from granting any lock; nil if there is none.
    package func quarantine(of node: Int, at now: Instant) -> Quarantine? {
        nodes.quarantine(of: node, at: now, policy: policy)
    }

    /// Returns the current state of the nodes and the locks.
    ///
    /// - Parameter trial: The nodes' answers to a test write (``AdminRequest/trialWrite``). Nodes that reject the write
    ///   are left out of ``Health/voting``. To find out which nodes to test, first call this method with nil.
    package func health(at now: Instant, trial: [AdminRequest.Answers]? = nil) -> Health {
        // Count a node as voting if its quarantine ends soon. Requests simply wait until a short quarantine ends, so it
        // is not an outage.
        let soon = policy.quarantines ? now + policy.reaction : now
        var voting = nodes.voting(by: soon, at: Context(now: now, policy: policy))
        if let trial {
            let accepting = voting.filter {
                trial[$0].isSuccess && !nodes.unconfirmed(at: Context(now: trial[$0].at, policy: policy)).contains($0)
            }
            // A node that timed out on the test write may only be slow. Count that node as voting if a quorum accepted
            // the write.
            let late = voting.filter { trial[$0].failure == .timedOut }
            voting = policy.quorum.isMet(by: accepting) ? accepting.union(late) : accepting
        }
        return Health(
            voting: voting, hasQuorum: policy.quorum.isMet(by: voting),
            spare: policy.quorum.spare(among: voting),
            leases: sessions.table.heldCount,
            waiting: sessions.table.used.count { sessions.table[$0].machine.isUndecided },
            commands: nodes.commands, votes: nodes.expectedVotes(at: Context(now: now, policy: policy)))
    }

    /// Names the components whose deadlines have passed, such as `a lock` or `node 2`. The names are used to report an
    /// engine that makes no progress.
    package mutating func dueParts(at now: Instant) -> [String] {
        var parts: [String] = []
        if sessions.deadline <= now { parts.append("a lock") }
        if followers.deadline <= now { parts.append("a follower") }
        if nodes.subscriptionsDeadline(policy) <= now { parts.append("a subscription") }
        for node in nodes.all where nodes.deadline(of: node, isHolding: sessions.isHolding, policy: policy) <= now {
            parts.append("node \(node)")
        }
        return parts
    }
}
