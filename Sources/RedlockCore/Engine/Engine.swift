/// The decisions of Redlock for one process, about lock requests, nodes and all that passes between them.
///
/// It takes inputs with the time, and gives out directives; it has no other effects. The production driver and the
/// simulator carry the directives out. With the same inputs, times and random numbers, both get the same decisions.
///
/// Algorithm/Overview.swift explains the lock. This type routes inputs between ``Nodes`` and ``Sessions``, and orders the shutdown.
package struct Engine: Sendable {
    let policy: Policy
    var nodes: Nodes
    private(set) var sessions = Sessions()
    private var adminRequests = AdminRequests()
    private var pauses = ProcessPauses()
    private var clocks = ClientClocks()
    private var shutdown = Shutdown.notRequested
    /// The finished parts of the last batch, kept for their capacity.
    private var spareParts: [BroadcastPart] = []
    /// Empty between batches, and kept for its capacity.
    var nodeEvents = Deque<(node: Int, Nodes.Event)>()
    /// Whether to report the ordinary steps of locks, besides problems and changes of the nodes. It may change at any time.
    package var reportsSteps: Bool

    private enum Shutdown: Equatable {
        case notRequested
        /// A lease lasts until its holder releases it, or its validity is over.
        case awaitingSessions
        /// See ``Nodes/awaitsWrites(until:at:)``.
        case awaitingWrites(until: Instant)
        case awaitingVotes(writesUntil: Instant)
        case done
    }

    package init(_ policy: Policy, reportsSteps: Bool = false) {
        self.policy = policy
        self.reportsSteps = reportsSteps
        nodes = Nodes((0..<policy.nodeCount).map { Node($0, policy: policy) })
    }

    /// Returns an ID for a request that is about to be made; nil if ``Limits/sessions`` requests are being served.
    package mutating func newSession() -> SessionID? { sessions.newSession() }

    /// When the engine next needs ``Input/timer``.
    ///
    /// Ask after every batch: the engine recognizes a pause of the process by a call that comes much later than this.
    package var nextDeadline: Instant {
        mutating get {
            guard shutdown != .done else { return .distantFuture }
            var next = min(min(sessions.deadline, adminRequests.deadline), nodes.subscriptionsDeadline(policy))
            for node in nodes.all {
                next = min(next, nodes.deadline(of: node, isHolding: sessions.isHolding, policy: policy))
            }
            if case .awaitingWrites(let end) = shutdown { next = min(next, end) }
            pauses.expectCall(at: next)
            return next
        }
    }

    /// Notes that the driver has only now written the commands of the batches since this instant. Their node timeout counts
    /// from now, because a process that is late is not a node that is slow. Validity does not change.
    package mutating func recordLateWrite(batchesSince start: Instant, at now: Instant) {
        nodes.recordLateWrite(since: start, at: now, policy: policy)
    }

    /// Handles a batch: inputs that came together, in order. The effect is the same as one by one. It takes the inputs
    /// out of the array, which saves a copy of each.
    ///
    /// - Parameter wall: The client's wall clock at this instant, in microseconds since 1970; nil if the driver does not
    ///   read it.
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
        // Before the inputs, because they may answer commands from before a gain of the clock. Such answers say nothing
        // about the time after the gain.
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
        case .start: for node in effects.nodes.all { update(node, effects: &effects) { $0.start(&$1) } }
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
        case .beginWork(let session): sessions.change(session) { $0.minimumHold.beginWork() }
        case .release(let session): sessions.release(session, effects: &effects)
        case .cancel(let session): sessions.cancel(session, effects: &effects)
        case .adminRequest(let id, let request): adminRequests.begin(request, id: id, effects: &effects)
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

    private func update<Result>(_ node: Int, effects: inout Effects, by input: (inout Node, inout Batch) -> Result)
        -> Result
    {
        effects.nodes.update(node, isWanted: { sessions.table.wants($0) }, in: &effects.batch, by: input)
    }

    private mutating func route(_ answer: Answer, of node: Int, connection: ConnectionID, effects: inout Effects) {
        // Not through `update`, which would copy the engine for each answer.
        let match = effects.nodes.update(node, isWanted: { sessions.table.wants($0) }, in: &effects.batch) {
            node, batch in
            node.handleAnswer(answer, on: connection, isWanted: { sessions.table.wants($0) }, into: &batch)
        }
        guard let (sent, vote) = match else { return }
        if case .adminRequest(let id) = sent.purpose {
            return adminRequests.record(vote, answer: answer, from: node, id: id, into: &effects.batch)
        }
        sessions.record(vote, reply: (sent.command.verb, answer), from: node, for: sent.purpose, effects: &effects)
    }

    private mutating func routeNodeEvents(effects: inout Effects) {
        // First, so that a request whose vote fails already knows for how long to wait.
        if exchange(&effects.batch.hasAvailabilityChanged, with: false) { sessions.updateOutageAllowances(effects) }
        while let (node, event) = effects.batch.nodeEvents.popFirst() {
            if case .failed(.adminRequest(let id), let failure) = event {
                adminRequests.record(.failed(failure), answer: nil, from: node, id: id, into: &effects.batch)
            } else {
                sessions.receive(event, of: node, effects: &effects)
            }
        }
    }

    /// Follows up one input, or one answer of many, so that a batch has the same effect as its parts one by one.
    private mutating func finishInput(effects: inout Effects) {
        routeNodeEvents(effects: &effects)
        sessions.settle(effects: &effects)
        if effects.batch.isShuttingDown { advanceShutdown(effects: &effects) }
    }

    private mutating func handleTimer(receivedUntil: Instant, effects: inout Effects) {
        for node in effects.nodes.all {
            // Each command times out once.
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
        effects.nodes.hurryProbes(at: effects.batch.context)
    }

    private mutating func advanceShutdown(effects: inout Effects) {
        if shutdown == .awaitingSessions, sessions.table.count == 0 {
            shutdown = .awaitingWrites(until: effects.now + policy.quorumWait)
        }
        guard case .awaitingWrites(let end) = shutdown, !effects.nodes.awaitsWrites(until: end, at: effects.context)
        else { return }
        // A quorum has decided each release, but the slower nodes would keep their keys if the connections were closed now.
        effects.nodes.dropQueued(&effects.batch)
        routeNodeEvents(effects: &effects)
        shutdown = .awaitingVotes(writesUntil: end)
        effects.batch.directives.append(.awaitVotes)
    }

    private mutating func endShutdown(effects: inout Effects) {
        // A release may have failed meanwhile.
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

    /// Answers an input for a request that is over, or after the shutdown, so that no caller waits forever.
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
        case .start, .drop, .release, .beginWork, .cancel, .connected, .handshakeError, .disconnected, .answers,
            .pushed, .timer, .shutdown, .votesEnded:
            break
        }
    }
}

// MARK: - What drivers may read

extension Engine {
    package var quorum: Quorum { policy.quorum }

    /// The owner ID of the request's current attempt; nil if the request is over or has not begun.
    package func ownerID(of session: SessionID) -> OwnerID? {
        sessions.table.index(of: session).flatMap {
            sessions.table[$0].machine.attempt.number > 0 ? sessions.table[$0].machine.attempt.ownerID : nil
        }
    }

    /// Why a node grants no new lock; nil if it does.
    package func quarantine(of node: Int, for workload: Workload = .request, at now: Instant) -> Quarantine? {
        nodes.quarantine(of: node, for: workload, at: now, policy: policy)
    }

    /// - Parameter trial: The answers to an ``AdminRequest/trialWrite``, which takes the same path as an acquire. Without them, the result
    ///   shows the nodes that are worth asking.
    package func health(at now: Instant, trial: [AdminRequest.Answers]? = nil) -> Health {
        // Requests wait until a short quarantine ends, so it is no outage.
        let soon = policy.quarantines ? now + policy.times.reaction : now
        let quorum = nodes.grantQuorum(for: .request, at: soon, policy: policy)
        var voting = nodes.voting(by: soon, at: Context(now: now, policy: policy))
        if let trial {
            let accepting = voting.filter {
                trial[$0].isSuccess && !nodes.unconfirmed(at: Context(now: trial[$0].at, policy: policy)).contains($0)
            }
            // The trial does not wait for a late minority, so it says nothing about those nodes.
            let late = voting.filter { trial[$0].failure == .timedOut }
            voting = policy.quorum.isMet(by: accepting) ? accepting.union(late) : accepting
        }
        return Health(
            voting: voting, hasQuorum: quorum.isMet(byOnly: voting),
            spare: policy.quorum.spare(among: voting),
            leases: sessions.table.heldCount,
            waiting: sessions.table.used.count { sessions.table[$0].machine.isUndecided },
            owedReleases: nodes.all.reduce(0) { $0 + nodes.owedReleases(of: $1) }, commands: nodes.commands)
    }

    /// The parts that are due, for the report of an engine that makes no progress: `a lock`, `node 2`.
    package mutating func dueParts(at now: Instant) -> [String] {
        var parts: [String] = []
        if sessions.deadline <= now { parts.append("a lock") }
        if nodes.subscriptionsDeadline(policy) <= now { parts.append("a subscription") }
        for node in nodes.all where nodes.deadline(of: node, isHolding: sessions.isHolding, policy: policy) <= now {
            parts.append("node \(node)")
        }
        return parts
    }
}
